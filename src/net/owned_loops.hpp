// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The workers and the I/O loops of a Runtime with real threads. owned_loop.hpp defines the terms.
///
/// The owner's destructor calls stop_workers(), stops its own thread, calls stop_io_loops(), closes its own
/// loop, and calls terminate(). Workers stop first, because their running handlers may wait for the others.
/// If stay_held() is true, it releases the I/O of its loop and calls keep() in place of the last two steps.
#include "owned_loop.hpp"
#include <functional>
#include <memory>
#include <mutex>
#include <vector>

namespace muster::net {

class OwnedLoops {
public:
    using MakeIoLoop = std::function<result<std::unique_ptr<OwnedLoop>>(LoopRole role)>;

    OwnedLoops(Runtime& owner, const RuntimeOptions& options, MakeIoLoop make_io_loop);
    ~OwnedLoops();
    OwnedLoops(const OwnedLoops&) = delete;
    OwnedLoops& operator=(const OwnedLoops&) = delete;

    /// As Runtime::worker(). Workers use epoll with either back end, since they have no sockets of a node.
    result<Runtime*> worker(std::size_t index);
    /// As IoLoopOwner::io_loop().
    result<Runtime*> io_loop(std::size_t index);

    /// Each joins the threads after their running handlers. From the first call on no loop starts.
    void stop_workers() noexcept { stop(workers_); }
    void stop_io_loops() noexcept { stop(io_loops_); }
    /// Destroys the coroutines and queued work of the workers, then those of the I/O loops, and then what the
    /// destructors have posted to any closed loop. `owners_loop` is closed already.
    void terminate(LoopContext& owners_loop) noexcept;
    /// The same for Haltable::halt(), which keeps the Asio services. It begins with `owners_loop`.
    void discard_work(LoopContext& owners_loop) noexcept;
    /// As Haltable::discard_late_posts(), until the next stop_workers().
    void discard_late_posts(LoopContext& owners_loop);
    /// Whether any loop has a hold (loop_holds.hpp) that outlasts discard_work(), which it calls if need be.
    /// If so, it closes the lifetime gates, so that no handle reaches the Runtime any more.
    bool stay_held(LoopContext& owners_loop) noexcept;
    /// Hands all loops to HeldLoops.
    void keep(std::unique_ptr<LoopContext> owners_loop) noexcept;

private:
    /// By index; null where none was started. Constant once stopped.
    using Loops = std::vector<std::unique_ptr<OwnedLoop>>;

    result<Runtime*> launch(Loops& loops, result<std::unique_ptr<OwnedLoop>> made);
    void note_workers();
    template <class Visit>
    void for_each_loop(const Visit& visit);
    void end_each(void (OwnedLoop::*end)() noexcept, LoopContext& owners_loop) noexcept;
    void stop(const Loops& loops) noexcept;

    Runtime& owner_;
    const IdlePolicy idle_;
    const std::size_t resolve_queue_max_;
    const MakeIoLoop make_io_loop_;
    std::mutex mutex_;
    Loops workers_;
    Loops io_loops_;
    std::shared_ptr<LatePosts> late_posts_;
    bool is_stopped_ = false;
};

} // namespace muster::net
