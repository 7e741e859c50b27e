// SPDX-License-Identifier: Apache-2.0
#pragma once
/// EventPublisher passes the states and events of the core to the node's event bus, in their order and
/// outside the core's input. Callers of async_up learn that the node is Up after the subscribers.
#include "cluster/core/core.hpp"
#include "common/waiters.hpp"
#include "net/runtime_gate.hpp"
#include "net/timer_slot.hpp"
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <muster/net/task_group.hpp>
#include <muster/node/completion.hpp>
#include <muster/node/event_bus.hpp>
#include <vector>

namespace muster {

/// The node's loop, except for bus(). The core and the listener must stay valid until stop().
class EventPublisher final : public std::enable_shared_from_this<EventPublisher> {
public:
    using State = std::shared_ptr<const MembershipState>;
    struct Listener {
        /// Before and after the subscribers have seen a state.
        std::function<void(const MembershipState&)> before_published;
        std::function<void(State)> on_published;
        /// Why a node whose core has stopped was never Up.
        std::function<Error()> never_up;
    };

    EventPublisher(net::Runtime& runtime, const std::shared_ptr<RuntimeGate>& gate, const ClusterCore& core,
                   Listener listener);

    ClusterEventBus& bus() noexcept { return bus_; }

    /// Queues a publication, which is *held* until a call of release_oldest().
    void hold(State state, std::vector<ClusterEvent> events);
    void release_oldest();
    bool holds_any() const noexcept { return held_ != 0; }
    /// As ClusterEventBus::publish_suspected(), with the next delivery.
    void set_suspected(std::vector<UniqueAddress> nodes);
    /// Delivers what is released, until it is cancelled.
    net::Task<void> run();
    /// Delivers what is released now.
    void deliver();
    /// Delivers the held publications too.
    void deliver_all();
    /// After run() has ended.
    void stop() noexcept { timer_.cancel(runtime_); }

    void when_up(Waiters::Waiter waiter);
    /// For a Runtime that is being destroyed.
    void drop_up_waiters() noexcept { up_waiters_.clear(); }

private:
    struct Publication {
        State state;
        std::vector<ClusterEvent> events;
    };

    void complete_up_waiters();

    net::Runtime& runtime_;
    const ClusterCore& core_;
    const Listener listener_;
    ClusterEventBus bus_;
    std::deque<Publication> publications_;
    std::size_t held_ = 0; ///< the last so many of them
    Waiters up_waiters_;
    std::vector<UniqueAddress> suspected_;
    net::Notifier released_;
    net::TimerSlot timer_;
};

} // namespace muster
