// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Eager gossip (protocol.md §6.6): a change reaches everybody, and the leader acts on it, within a few round
/// trips. Everything here may be lost; the periodic round alone suffices for correctness.
#include "broadcast_pace.hpp"
#include "cluster/failure/local_health.hpp"
#include "core_state.hpp"
#include "dial_budget.hpp"
#include "gossip_sender.hpp"
#include "leader_links.hpp"
#include "peer_books.hpp"
#include "peer_links.hpp"
#include "settling.hpp"
#include <cstdint>
#include <memory>
#include <muster/cluster/protocol/effects.hpp>
#include <optional>
#include <span>
#include <utility>
#include <vector>

namespace muster {

/// Why a received gossip was taken as it was (protocol.md §6.3); the counters' last word.
enum class GossipOutcome : std::uint8_t { Same, Older, Newer, Merge };

/// Whether so many members are unreachable that the leader, which has not seen this version, may have failed
/// together with all the successors that a repair reaches.
bool may_have_lost_leaders(const MembershipState& state);

/// Acks, forwarding and repair of the installed version. What it answers with is the gossip to install with
/// more of seen; nullopt: nobody else is known to have seen it.
class EagerGossip : public KnownSeen {
public:
    EagerGossip(const CoreState& core, PeerBooks& books, GossipSender& sender, Settling& settling,
                LocalHealth& health) noexcept
        : core_(core), books_(books), sender_(sender), settling_(settling), health_(health) {}

    /// From now on a repair gives missing links time to be made, and a random target without a link needs
    /// the budget. Without that hundreds of members dial each other at random, while the links that would
    /// have told them wait for the CPU.
    void expect_links(const PeerLinks& links, DialBudget& dials) noexcept {
        links_.emplace(Links{links, LeaderLinks{core_, links}, dials});
    }

    /// With the acks and the last Converged of exactly this version.
    Gossip with_known_seen(Gossip g) const override;
    /// The installed state with the acks that have come for it.
    std::optional<Gossip> acknowledged() const;

    // --- the end of every input, in this order
    /// Most inputs are heartbeats, after which there is nothing to do.
    bool is_work_left() const noexcept;
    /// True once for every new state, and after look_again().
    bool begin_look();
    /// `excused`: the members that convergence does not wait for. Read only when self leads.
    void look(std::span<const UniqueAddress> excused, Instant now, Effects& out);
    void send_acks(Effects& out);
    void forward_when_allowed(const Now& now, Effects& out);

    // --- messages
    /// True when the acks that came are to be installed now.
    bool on_ack(const SeenAck& m, Instant now, Effects& out);
    /// Sends, or owes, the reply of §6.3 to the sender of `remote`.
    void reply(const UniqueAddress& to, GossipOutcome outcome, const Gossip& remote, Effects& out);

    /// The leader has settled on another version, and so has time for the news in this one.
    void on_leader_settled_elsewhere() noexcept { ack_again_ = ack_again_ || is_large(); }
    /// The leader has sent a version that this node lacked.
    void on_news_from_leader(Instant now) { heard_leader_ = HeardLeader{*leader(), now}; }
    /// Whether the leader is at work on a change, so that this node's rounds within its data center would
    /// only repeat what the leader sends.
    bool leaves_rounds_to_leader(Instant now) const;

    /// In a large cluster, a leader that has lately sent news is more likely busy than gone. A follower then
    /// neither repairs nor hastens its rounds, which would take the CPU that the leader needs.
    std::optional<Instant> leader_counts_as_busy_until(Instant now) const;
    /// On a follower: whether the installed version may have no other way to spread than its rounds.
    bool awaits_leader() const;

    // --- timers
    void on_forward_timer(Instant now, Effects& out) {
        if (const auto due = std::exchange(forward_at_, std::nullopt)) health_.on_timer(*due, now, out);
    }
    void on_apply_acks_timer() noexcept { acks_timer_ = false; }
    void repair(Instant now, Effects& out);
    /// The senders of acks of versions not held here, with the version. Forgets strangers.
    std::vector<std::pair<UniqueAddress, Hash128>> take_unknown_acks();

    /// As MembershipState::leader(), computed once per version.
    const std::optional<UniqueAddress>& leader() const;
    bool is_leader() const { return leader() == core_.self(); }
    /// The new state says more than further rows about members that were unreachable already.
    void note_news() noexcept { has_news_ = true; }
    /// The new state adds or removes a member, or changes a status.
    void note_member_change() noexcept { change_kind_ = ChangeKind::Members; }
    /// Whether `node` has yet to answer the installed version, which it was sent or is about to be.
    bool tells(const UniqueAddress& node) const {
        // After settling, the ack of another version means news, which slow rounds would be late to bring.
        if (is_large() && settling_.is_settled()) return false;
        return books_.was_sent(node, gossip().version_id()) ||
               ((forward_due_ || pace_.has_batches_left()) && is_leader() &&
                gossip().reachability().is_reachable(node));
    }
    /// The state is the same, but something changed that convergence may have waited for.
    void look_again() noexcept { look_again_ = true; }
    void await_no_more(const UniqueAddress& node) { books_.await_no_more(node); }
    void on_removed(const UniqueAddress& node) {
        books_.forget(node);
        is_announcement_urgent_ = true;
    }
    /// Invariants (ENSURE), at the end of an input.
    void check() const;

private:
    struct Links {
        const PeerLinks& peers;
        LeaderLinks leaders;
        DialBudget& dials;
    };
    struct HeardLeader {
        UniqueAddress leader;
        Instant at;
    };

    const MembershipState& state() const noexcept { return *core_.membership(); }
    const Gossip& gossip() const noexcept { return core_.gossip(); }
    void follow_version(std::span<const UniqueAddress> excused, Instant now, Effects& out);
    bool may_withhold_announcement() const;
    /// For the leader under convergence: sends Converged, or sets the timer for it.
    void announce_when_due(Instant now, Effects& out);
    std::vector<UniqueAddress> ack_targets() const;
    std::vector<UniqueAddress> forward_targets(Instant now, Effects& out);
    /// Up to `n` of `nodes` at random. One without a link is replaced by one with, or needs the budget.
    std::vector<UniqueAddress> sample(std::vector<UniqueAddress> nodes, std::size_t n, Instant now,
                                      Effects& out);
    bool is_large() const noexcept;
    bool is_repair_needed() const;
    /// Who would lead if so many leaders failed in turn.
    std::optional<UniqueAddress> leader_after(std::size_t failures) const;
    std::optional<UniqueAddress> successor() const { return leader_after(1); }
    /// The member on which the accusations of all authors meet if the first in line have failed together.
    std::optional<UniqueAddress> common_repair_target() const;
    void share_news_after_mass_failure(Instant now);
    /// Whether the next repair is the successor's broadcast in place of a leader that hangs.
    bool is_stand_in_due() const;
    std::vector<UniqueAddress> repair_targets(Instant now, Effects& out);
    Duration interval(Instant now) const;
    bool may_run_ahead() const noexcept;
    Instant forward_allowed_at(Instant now) const;
    void set_forward_timer(Instant due, Instant now, Effects& out);
    /// Sends the batch of the leader's broadcast that is due, if any, and sets the timer for the next one.
    void continue_broadcast(Instant now, Effects& out);
    bool is_short_of_cpu() const noexcept { return health_.score() > 0; }
    /// Whether convergence may wait for others to have this version, or they for what it says.
    bool is_urgent(std::span<const UniqueAddress> excused);
    Duration repair_patience(Instant now) const;
    bool is_link_missing() const;

    const CoreState& core_;
    PeerBooks& books_;
    GossipSender& sender_;
    Settling& settling_;
    LocalHealth& health_;
    std::optional<Links> links_; ///< empty: a link is made in no time
    BroadcastPace pace_{core_.settings().gossip_interval};

    std::shared_ptr<const MembershipState> looked_at_; ///< by look()
    bool look_again_ = false;
    Hash128 version_;                             ///< which forwarding and repair below are about
    mutable std::optional<UniqueAddress> leader_; ///< of the own data center, in
    mutable Hash128 leader_of_version_;           ///< this version
    std::optional<HeardLeader> heard_leader_;

    std::shared_ptr<const MembershipState> acks_done_for_;
    Hash128
        acked_for_duplicate_; ///< the last version whose ack a peer other than the leader has caused again
    bool ack_again_ = false;  ///< a duplicate came: the ack may be lost
    bool acks_timer_ = false; ///< acks that came are installed when it fires
    bool forward_due_ = false;
    bool has_news_ = false;             ///< since version_
    bool hurries_ = true;               ///< with version_, or one before it that was not forwarded
    std::optional<Instant> forward_at_; ///< when the forward timer is due
    std::optional<Instant> last_forward_;
    /// A token bucket, from which every forwarding takes one. It gains one per interval().
    Instant next_token_at_ = Instant::min();
    ChangeKind change_kind_ = ChangeKind::Records; ///< of what has not been forwarded
    bool is_author_ = false;                       ///< of a change that the leader is not known to have
    /// An own change, such as the first record about a member, has been sent only to the leader.
    bool has_unshared_news_ = false;
    unsigned repairs_ = 0;
    std::optional<Instant> last_awaited_ack_; ///< of this version

    /// Followers may not have seen a removal converge, and count the removed member's lease from then
    /// (protocol.md §23). A new leader assumes so, because it does not know what the last one has announced.
    bool is_announcement_urgent_ = true;
    /// A member whose own change arrives until then may have made it before the last urgent Converged, and so
    /// have ignored that.
    Instant urgency_returns_until_ = Instant::min();
    /// Set by the first Converged that is withheld after an announcement, whatever versions follow.
    std::optional<Instant> withheld_until_;
};

} // namespace muster
