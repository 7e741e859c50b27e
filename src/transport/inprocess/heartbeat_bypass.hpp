// SPDX-License-Identifier: Apache-2.0
#pragma once
/// HeartbeatBypass: keeps failure detection going while a backlog of in-process tells occupies a loop.
///
/// Each delivery is a posted task, and programs rely on the order of those tasks and their own. So the tells
/// stay in the loop's queue. A heartbeat is posted too, but any tell ahead of the heartbeat delivers the
/// heartbeat early. A long series of tells also ends the loop's iteration, so that timers can send
/// heartbeats. The nodes of one loop share a HeartbeatBypass, because the backlog of one node delays all of
/// them.
#include "net/send_budget.hpp"
#include <chrono>
#include <deque>
#include <map>
#include <memory>
#include <muster/net/runtime.hpp>
#include <muster/unique_function.hpp>
#include <mutex>
#include <utility>

namespace muster::transport {

class HeartbeatBypass : public std::enable_shared_from_this<HeartbeatBypass> {
public:
    /// How long the first loop iteration of a backlog may last. The time is long, so that timers rarely
    /// overtake tells.
    static constexpr std::chrono::milliseconds first_budget{200};
    static constexpr std::chrono::milliseconds later_budget{10};

    explicit HeartbeatBypass(net::Runtime& runtime) noexcept : runtime_(runtime) {}

    /// Any thread.
    static std::shared_ptr<HeartbeatBypass> of(net::Runtime& runtime) {
        static std::mutex mutex;
        static std::map<const net::Runtime*, std::weak_ptr<HeartbeatBypass>> by_loop;
        const std::scoped_lock lock{mutex};
        if (auto known = by_loop[&runtime].lock()) return known;
        std::erase_if(by_loop, [](const auto& one) { return one.second.expired(); });
        auto made = std::make_shared<HeartbeatBypass>(runtime);
        by_loop[&runtime] = made;
        return made;
    }

    /// Calls `heartbeat` on the loop, in its turn or earlier. Any thread.
    void post(UniqueFunction<void()> heartbeat) {
        auto task = std::make_shared<Task>(std::move(heartbeat));
        {
            const std::scoped_lock lock{mutex_};
            while (!waiting_.empty() && waiting_.front().expired()) waiting_.pop_front();
            waiting_.push_back(task);
        }
        runtime_.post([self = shared_from_this(), task = std::move(task)] { self->run_once(*task); });
    }

    // The Runtime's thread.
    void run_waiting() {
        while (const std::shared_ptr<Task> task = take_first()) run_once(*task);
    }
    void end_long_iteration() {
        if (!has_heartbeats_) return;
        net::SendBudget& iteration = net::SendBudget::of_this_thread();
        const Duration took = iteration.iteration_time();
        if (took < later_budget) return;
        const Instant now = runtime_.monotonic_now();
        if (took < first_budget && now >= backlog_until_) return;

        backlog_until_ = now + first_budget;
        run_waiting();                                                    // the timers judge the peers
        iteration.on_resume(net::SendBudget::Ticket{iteration.number()}); // a new budget ends the iteration
    }

private:
    using Task = UniqueFunction<void()>;

    std::shared_ptr<Task> take_first() {
        const std::scoped_lock lock{mutex_};
        std::shared_ptr<Task> first;
        for (; !first && !waiting_.empty(); waiting_.pop_front()) first = waiting_.front().lock();
        return first;
    }
    void run_once(Task& task) {
        has_heartbeats_ = true;
        if (task) std::exchange(task, Task{})();
    }

    net::Runtime& runtime_;
    std::mutex mutex_;
    std::deque<std::weak_ptr<Task>> waiting_; ///< under mutex_; the Runtime's queue owns the tasks

    // The Runtime's thread.
    bool has_heartbeats_ = false;
    Instant backlog_until_ = Instant::min(); ///< later_budget applies until then
};

} // namespace muster::transport
