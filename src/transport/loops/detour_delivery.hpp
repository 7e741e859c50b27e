// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The end of the detours: gives their tells to the sink on the node's loop (io-loops.md, Delivery).
#include "tell_parcel.hpp"
#include "transport/common/context.hpp"
#include "transport/node_interface.hpp"
#include "transport/receiving/receive_budget.hpp"
#include <atomic>
#include <deque>
#include <list>

namespace muster::transport {

/// What both ends of one lane's detour share. Thread-safe.
struct DetourLane {
    DetourLane(std::size_t on, const std::shared_ptr<ReceiveAccount>& of) noexcept
        : loop(on), account(*of), gate(of) {}

    const std::size_t loop; ///< the index of its I/O loop
    ReceiveAccount& account;
    const std::shared_ptr<DeliveryGate> gate; ///< the same object
    std::atomic<std::size_t> bytes{0};        ///< added, and not yet delivered and published
};

/// What an I/O loop has added to one detour in one of its iterations.
struct DetourBatch {
    std::shared_ptr<DetourLane> lane;
    TellParcel tells;
    std::shared_ptr<void> pause;                     ///< of the lane, if it has to wait for these tells
    std::uint64_t end = 0;                           ///< ReceiveAccount::detoured() after the last of them
    std::vector<UniqueFunction<void()>> followers{}; ///< the actions of DetourDelivery::after_replies()
};

/// Lanes take turns for a bounded time per loop iteration, and a lane that the sink holds waits. A tell is
/// confirmed only once the sink has had it, so its sender counts one that is dropped here. The node's loop.
class DetourDelivery {
public:
    /// Called at most once per iteration for each I/O loop that can now confirm more tells.
    using OnProgress = UniqueFunction<void(std::size_t loop)>;

    DetourDelivery(Context& node, OnProgress on_progress);

    void start(std::shared_ptr<RemoteMessageSink> sink, NodeHooks& hooks) noexcept;
    void add(DetourBatch batch);
    /// The sink has released a lane.
    void retry() { schedule(); }

    /// As TransportControl::after_replies().
    void after_replies(const Address& peer, UniqueFunction<void()> action);
    /// Drops and counts the tells of a quarantined peer, but not its replies. Its sessions must have ended.
    void drop_tells_of(const UniqueAddress& peer);
    /// Drops and counts what is left, and what comes later.
    void stop();

private:
    struct Queue {
        std::shared_ptr<DetourLane> lane;
        std::deque<DetourBatch> batches;
    };

    void schedule();
    void run();
    bool is_ready(const Queue& queue) const noexcept;
    void serve(Queue& queue, Instant deadline);
    void finish_batch(Queue& queue);
    void deliver(std::span<const ReceivedTell> tells);

    Context& node_;
    OnProgress on_progress_;
    std::shared_ptr<RemoteMessageSink> sink_;
    NodeHooks* hooks_ = nullptr; ///< from start() on
    std::list<Queue> queues_;    ///< none is empty, and each lane has at most one
    DeadlineTimer next_iteration_;
    bool is_serving_ = false;
    bool is_stopped_ = false;
};

} // namespace muster::transport
