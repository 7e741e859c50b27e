// SPDX-License-Identifier: Apache-2.0
#pragma once
/// LatePosts: destroys the work that is posted to halted loops, so that its futures fail and its coroutines
/// end.
///
/// The poster waits until its work is destroyed, so whoever joins that thread knows that the work is gone. It
/// does not destroy the work itself, because it may hold a lock that a destructor needs. A thread of this
/// object does, one task at a time, as the loop would.
#include "loop_context.hpp"
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

namespace muster::net {

/// Thread-safe.
class LatePosts : public std::enable_shared_from_this<LatePosts> {
public:
    /// Posters stop waiting once a single task has taken this long: it may be waiting for one of them.
    static constexpr std::chrono::seconds patience{2};

    /// Takes the posts of `loop`, also those in its inbox. Call it after LoopContext::discard_work(), and for
    /// the same loop again only after stop().
    void serve(LoopContext& loop);
    /// Waits for the tasks that it has taken. Later posts stay in the loops' inboxes. Call it before those
    /// loops are closed.
    void stop() noexcept;
    /// False between stop() and serve().
    bool destroy(LoopContext& loop, LoopTask* task);

private:
    using Clock = std::chrono::steady_clock;
    struct Post {
        LoopContext* loop;
        LoopTask* task;
    };

    void add(std::uint64_t ticket, Post post);
    void await(std::uint64_t ticket, std::unique_lock<std::mutex>& lock);
    void run();

    std::mutex mutex_;
    std::condition_variable changed_;
    std::vector<LoopContext*> loops_;
    /// By ticket; the first is being destroyed. What its destructors post gets its ticket. Each other thread
    /// has one task here, unless `patience` has run out.
    std::multimap<std::uint64_t, Post> posts_;
    std::uint64_t last_ticket_ = 0;
    Clock::time_point task_began_at_;
    bool is_stopped_ = false;
    std::thread thread_; ///< started by the first post
};

} // namespace muster::net
