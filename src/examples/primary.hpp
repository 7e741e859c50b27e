// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Makes the oldest member the primary of a service. No two nodes of a data center are active at once.
#include <muster/muster.hpp>
#include <muster/node/ownership_lease.hpp>

namespace example {

/// One of these runs on each node, on the Runtime's thread.
class Primary {
public:
    explicit Primary(muster::Node& node)
        : node_(node), lease_(node),
          events_(node.events().subscribe(
              muster::EventCategory::Member, [this](const muster::ClusterEvent&) { take_over_if_oldest(); },
              muster::ClusterEventBus::InitialState::Events)) {}

    /// Whether this node may serve at this moment.
    bool is_active() const { return epoch_ && lease_.is_valid(); }
    /// Await this for every request. It waits while the lease has only lapsed.
    boost::asio::awaitable<bool> may_serve() const {
        while (!is_active()) {
            if (!epoch_ || lease_.has_expired()) co_return false;
            auto pause = node_.runtime().sleep_for(std::chrono::milliseconds{5});
            const muster::result<void> slept = co_await std::move(pause);
            if (!slept) co_return false;
        }
        co_return true;
    }
    /// Absent until this node has taken over. Each primary has a higher one than its predecessor.
    std::optional<muster::OwnershipLease::Epoch> epoch() const { return epoch_; }

private:
    void take_over_if_oldest() {
        const auto oldest = node_.snapshot().oldest(); // changes only when that member is removed
        if (take_over_ || !oldest || oldest->unique_address() != node_.unique_address()) return;
        take_over_ = lease_.take_over(0, [this](muster::OwnershipLease::Epoch epoch) { epoch_ = epoch; });
    }

    muster::Node& node_;
    muster::OwnershipLease lease_; // the node renews its lease while this exists
    std::optional<muster::OwnershipLease::Epoch> epoch_;
    std::optional<muster::Registration> take_over_;
    muster::SubscriptionHandle events_;
};

} // namespace example
