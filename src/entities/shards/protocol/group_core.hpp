// SPDX-License-Identifier: Apache-2.0
#pragma once
/// GroupCore: one node's part in the protocol of a shard group (internals/sharding.md). It owns the
/// components of that protocol, and passes each input to them. It has no clock, socket or thread, so that
/// tests can run it in virtual time. Call tend() after any number of inputs, and again at the time that
/// tend() returns.
#include "advisor.hpp"
#include "host.hpp"
#include "recovery.hpp"
#include "route_broadcast.hpp"
#include "route_search.hpp"

namespace muster::sharding {

class GroupCore {
public:
    GroupCore(GroupSettings settings, std::string role, const UniqueAddress& self, Port& port);
    GroupCore(const GroupCore&) = delete;
    GroupCore& operator=(const GroupCore&) = delete;

    /// `members`: those of the own data center.
    void on_members(std::span<const Member> members, Instant now);
    /// The members that a reachable member finds unreachable.
    void on_accused(std::set<NodeId> accused) {
        roster_.set_accused(accused);
        standings_.set_accused(std::move(accused));
    }
    Greeted on_greeting(const UniqueAddress& from, const Profile& theirs) {
        return roster_.on_greeting(from, theirs);
    }
    void on_greeted(const UniqueAddress& by, const Greeted& outcome, Instant now) {
        roster_.on_greeted(by, outcome, now);
    }
    void on_late_reply(const UniqueAddress& by, const SentGreeting& greeting, const Greeted& outcome,
                       Instant now) {
        roster_.on_late_reply(by, greeting, outcome, now);
    }
    void on_segment(const UniqueAddress& from, std::string_view bytes, Instant now);
    /// See GroupSettings::traits.
    void on_prepared(const HostTraits& traits, Instant now) { roster_.on_prepared(traits, now); }
    /// The members must be up to date.
    void on_takeover(Epoch lease_epoch);
    void on_returned(Shard shard, Returned returned, Instant now) {
        holdings_.on_returned(shard, std::move(returned), now);
    }
    void on_overdue(Shard shard, Instant now) { holdings_.on_overdue(shard, now); }
    /// A routed message has asked for a receipt.
    void on_handled(NodeId sender, const Receipt& receipt) { receipts_[sender].receipts.push_back(receipt); }
    /// Null for a node that is no participant. Other threads send and take receipts through it.
    std::shared_ptr<SharedChannel> channel_to(NodeId node) const {
        const Roster::Entry* const entry = roster_.participant(node);
        return entry ? entry->channel : nullptr;
    }
    /// Duration::max() for a node that is no host.
    Duration replies_kept_by(NodeId node) const noexcept;
    /// As Roster::on_channel_due.
    void on_channel_due(NodeId node) { roster_.on_channel_due(node); }
    /// A routed message names a tenure without an open queue. This call may open it.
    void on_stray(NodeId sender, Shard shard, Stamp stamp) { host_.on_stray(sender, shard, stamp); }

    /// As Standings::set_withdrawn.
    void set_withdrawn(bool is_withdrawn) noexcept { standings_.set_withdrawn(is_withdrawn); }
    void set_starts_failing(bool are_failing) noexcept { standings_.set_starts_failing(are_failing); }
    void set_misfit(std::string_view why) { standings_.set_misfit(why); }
    const std::string& misfit_of_all_hosts() const { return standings_.misfit_of_all_hosts(); }
    /// Ends the wait for further hosts, if the shards have never been created.
    void demand_shards() noexcept { joins_.demand(); }
    /// Starts to give this node's shards away.
    void leave();
    /// After leave(): the owners have handled this node's last messages.
    void note_sent_all() noexcept { standings_.note_sent_all(); }
    /// Ends the shards that are still here, then says goodbye.
    void halt();
    /// Says goodbye at once. The caller has ended the shards.
    void quit() { roster_.say_goodbye(); }

    Instant tend(Instant now);

    /// After leave(): no shard is here or on its way here, or no host can take them.
    bool has_handed_over(Instant now) const;
    bool is_leaving() const noexcept { return holdings_.is_leaving(); }
    bool is_halted() const noexcept { return is_halted_; }
    bool has_ended() const noexcept { return roster_.has_ended(); }
    /// After leave(): whether messages without an owner are worth waiting for. That is so while a host stays,
    /// and for a while if another member does, since that may be about to leave as well, or if the first
    /// shards are on their way.
    bool expects_owners(Instant now) const;
    bool has_accused_host() const;
    /// HostTraits::database of a ready host, or 0.
    std::uint64_t database() const;
    bool has_shards() const noexcept { return !holdings_.all().empty(); }
    /// Whether another host is not leaving.
    bool has_staying_host() const { return remaining() == Remaining::Hosts; }
    /// After leave(): whether another leaver may still send to the shards that are left here.
    bool expects_messages() const;
    /// Whether a host stays that has all the types which its entities call, or a member has yet to say.
    bool may_have_complete_host() const;
    /// Whether every member has said if it takes part.
    bool knows_participants() const noexcept { return roster_.is_ready(); }
    bool has_host() const { return !roster_.hosts().empty(); }
    /// After halt(): whether every other member was leaving too.
    bool has_stopped_with_cluster() const noexcept { return is_halted_ && !was_cut_short_; }
    /// After halt(), when the node waits no longer: what the leave has lost, if anything.
    std::optional<Error> leave_failure() const;
    const std::optional<Error>& refusal() const noexcept { return roster_.refusal(); }
    bool is_coordinator() const noexcept { return is_coordinator_; }
    bool is_failing() const noexcept { return standings_.is_failing(); }
    std::optional<UniqueAddress> owner(Shard shard) const { return outages_.owner(shard); }
    /// The participants that may run shards, including this node.
    std::vector<UniqueAddress> hosts() const;
    /// The members that are gone for this group. That news may have come from another process at their
    /// address.
    std::vector<UniqueAddress> former_participants() const;
    /// The other hosts that have named this kind and are not leaving, ascending by NodeId.
    std::vector<UniqueAddress> peers(HostKind kind) const;
    /// Rises at least with every change of peers().
    std::uint64_t peers_version() const noexcept { return standings_.version(); }
    Epoch epoch() const noexcept { return standings_.epoch(); }

private:
    struct OpenSurvey {
        NodeId from{};
        Survey survey;
    };

    void handle(Roster::Event& event, Instant now);
    void dispatch(NodeId from, Message& message, Instant now);
    void on_host_gone();
    void on_whereabouts(NodeId from, const Whereabouts& whereabouts, Instant now);
    void on_hints(const Hints& hints, Instant now);
    void on_forward_hints(const ForwardHints& request, Instant now);
    void on_survey(NodeId from, Survey survey);
    void drop_survey();
    void answer_survey();
    void coordinate(Instant now);
    void advance(Instant now);
    void ping(Instant now);
    Remaining remaining() const { return standings_.remaining(); }
    /// Whether a member is joining or Up that has never taken part; with `could_host`, one that has the role.
    bool has_bystander(bool could_host) const;

    const GroupSettings settings_;
    const std::string role_;
    Port& port_;
    Roster roster_;
    Placement placement_;
    Holdings holdings_;
    Standings standings_;
    Outages outages_;
    ShardDirectory directory_;
    RouteBroadcast broadcast_;
    RouteSearch search_;
    JoinWatch joins_;
    Host host_;
    Advisor advisor_;
    Takeover takeover_;
    Recovery recovery_;

    std::map<NodeId, Receipts> receipts_; ///< until the next tend()
    std::optional<OpenSurvey> survey_;    ///< accepted, and not yet answered
    bool is_coordinator_ = false;
    Instant creates_at_ = Instant::max(); ///< while the coordinator waits for further hosts
    std::optional<Instant> successor_deadline_;
    bool was_member_ = false;
    bool is_halted_ = false;
    bool was_cut_short_ = false; ///< halted although the shards had somewhere to go
    bool had_successor_ = false;
    Instant ping_at_{};
};

} // namespace muster::sharding
