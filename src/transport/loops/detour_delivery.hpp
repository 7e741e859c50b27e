// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The end of the detours: gives their tells to the sink on the node's loop (io-loops.md, Delivery).
#include "tell_parcel.hpp"
#include "transport/common/context.hpp"
#include "transport/io_loop_user.hpp"
#include "transport/receiving/receive_budget.hpp"
#include <atomic>
#include <deque>
#include <list>

namespace muster::transport {

/// What both ends of one lane's detour share. Thread-safe.
struct DetourLane {
    explicit DetourLane(const std::shared_ptr<ReceiveAccount>& of) noexcept : account(*of), gate(of) {}

    ReceiveAccount& account;
    const std::shared_ptr<DeliveryGate> gate; ///< the same object
    std::atomic<std::size_t> bytes{0};        ///< added, and not yet delivered and published
};

/// What an I/O loop has added to one detour in one of its iterations.
struct DetourBatch {
    std::shared_ptr<DetourLane> lane;
    TellParcel tells;
    std::shared_ptr<void> pause; ///< of the lane, if it has to wait for these tells
};

/// The sender already has its confirmation for these tells, so none is dropped before the transport has
/// stopped. Lanes take turns for a bounded time per loop iteration, and a lane that the sink holds waits. The
/// node's loop.
class DetourDelivery {
public:
    explicit DetourDelivery(Context& node);

    /// `user` may be null.
    void start(std::shared_ptr<RemoteMessageSink> sink, IoLoopUser* user) noexcept;
    void add(DetourBatch batch);
    /// The sink has released a lane.
    void retry() { schedule(); }

    enum class HeldLanes : std::uint8_t { Wait, AreDelivered };
    /// Delivers what has come from `peer`, without a limit of time.
    void finish(const Address& peer, HeldLanes held);
    /// The same for all peers and lanes.
    void finish_all();
    /// Drops and counts what is left, and what comes later.
    void stop();

private:
    struct Queue {
        std::shared_ptr<DetourLane> lane;
        std::deque<DetourBatch> batches;
    };

    void schedule();
    void run();
    void serve(Queue& queue, Instant deadline, HeldLanes held);
    void deliver(std::span<const ReceivedTell> tells);
    template <class Selects>
    void finish_those(const Selects& selects, HeldLanes held);

    Context& node_;
    std::shared_ptr<RemoteMessageSink> sink_;
    IoLoopUser* user_ = nullptr;
    std::list<Queue> queues_; ///< none is empty, and each lane has at most one
    DeadlineTimer next_iteration_;
    bool is_serving_ = false;
    bool is_stopped_ = false;
};

} // namespace muster::transport
