// SPDX-License-Identifier: Apache-2.0
#pragma once
/// GroupCore: one node's part in the protocol of a shard group (internals/sharding.md). It has no clock,
/// socket or thread. Call tend() after any number of inputs, and again at the time that it returns.
#include "coordinator.hpp"
#include "host.hpp"
#include "outages.hpp"

namespace muster::sharding {

class GroupCore {
public:
    GroupCore(GroupSettings settings, std::string role, const UniqueAddress& self, Port& port);
    GroupCore(const GroupCore&) = delete;
    GroupCore& operator=(const GroupCore&) = delete;

    /// `members`: those of the own data center.
    void on_members(std::span<const Member> members, Instant now);
    Greeted on_greeting(const UniqueAddress& from, const Profile& theirs) {
        return roster_.on_greeting(from, theirs);
    }
    void on_greeted(const UniqueAddress& by, const Greeted& outcome, Instant now) {
        if (roster_.on_greeted(by, outcome, now)) coordinator_.on_unconfirmed_exit();
    }
    void on_segment(const UniqueAddress& from, std::string_view bytes, Instant now) {
        roster_.on_segment(from, bytes, now);
    }
    /// The members must be up to date.
    void on_takeover(Epoch lease_epoch) { coordinator_.on_takeover(lease_epoch); }
    void on_returned(Shard shard, Returned returned, Instant now) {
        host_.on_returned(shard, std::move(returned), now);
    }
    void on_overdue(Shard shard, Instant now) { host_.on_overdue(shard, now); }

    /// Starts to give this node's shards away.
    void leave();
    /// Ends the shards that are still here, then says goodbye.
    void halt();
    /// Says goodbye at once. The caller has ended the shards.
    void quit() { roster_.say_goodbye(); }

    Instant tend(Instant now);

    /// After leave(): no shard is here or on its way here, or no host can take them.
    bool has_handed_over(Instant now) const;
    bool is_halted() const noexcept { return is_halted_; }
    bool has_ended() const noexcept { return roster_.has_ended(); }
    /// Whether a host that is not leaving may still receive this node's messages.
    bool has_remaining_host() const;
    /// After halt(), when the node waits no longer: what the leave has lost, if anything.
    std::optional<Error> leave_failure() const;
    const std::optional<Error>& refusal() const noexcept { return roster_.refusal(); }
    bool is_coordinator() const noexcept { return coordinator_.is_active(); }
    std::optional<UniqueAddress> owner(Shard shard) const { return outages_.owner(shard); }
    Epoch epoch() const noexcept { return epoch_; }

private:
    void dispatch(NodeId from, Message& message, Instant now);
    void on_claim(NodeId from, const Claim& claim);
    void on_plan(const Plan& plan, Instant now);
    void on_routes(const Routes& routes, Instant now);
    void ping(Instant now);
    bool may_have_successor() const;
    /// Whether a member is joining or Up that has never taken part; with `could_host`, one that has the role.
    bool has_bystander(bool could_host) const;

    const GroupSettings settings_;
    const std::string role_;
    Port& port_;
    Roster roster_;
    Coordinator coordinator_;
    Host host_;
    Outages outages_;

    NodeId followed_{}; ///< the coordinator of epoch_
    Epoch epoch_ = 0;
    bool may_get_shards_ = false;        ///< it has reported as a staying host in epoch_
    std::optional<Remaining> remaining_; ///< by the plan of epoch_
    std::vector<NodeId> planned_;        ///< its participants, sorted
    bool is_leaving_ = false;
    std::optional<Instant> successor_deadline_;
    bool was_member_ = false;
    bool is_halted_ = false;
    bool was_cut_short_ = false; ///< halted although the shards had somewhere to go
    Instant ping_at_{};
};

} // namespace muster::sharding
