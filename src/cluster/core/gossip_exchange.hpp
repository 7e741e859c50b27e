// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Gossip exchange (protocol.md §6.1 to §6.5, §7): what a received gossip means for the installed one, and
/// the periodic rounds.
#include "core_state.hpp"
#include "eager_gossip.hpp"
#include "gossip_sender.hpp"
#include "leader_links.hpp"
#include "peer_links.hpp"
#include "round_pace.hpp"
#include <cstdint>
#include <muster/cluster/protocol/effects.hpp>
#include <muster/error.hpp>
#include <optional>

namespace muster {

/// Judges; what it answers with is installed by the wiring.
class GossipExchange {
public:
    GossipExchange(const CoreState& core, const PeerLinks& links, GossipSender& sender)
        : core_(core), links_(links), leader_links_(core, links), sender_(sender) {}

    /// False when no honest node can have sent it (gossip_check.hpp), which is counted and logged.
    bool is_possible(const UniqueAddress& from, const Gossip& remote, Effects& out) const;
    /// What §6.3 makes of a gossip that is possible.
    struct Verdict {
        GossipOutcome outcome{};
        std::optional<Gossip> gossip; ///< to be installed; nullopt: the installed one stays
        bool is_local_change = false; ///< by the local change rule (§2)
        bool wants_answer = false;    ///< its sender does not know that self has seen it
        bool is_forged = false;       ///< with words that only this node may say; they are stepped over
        Origin origin = Origin::Unchanged;
    };
    Verdict judge(const UniqueAddress& from, const GossipPtr& remote, Effects& out) const;
    /// For a joiner, which has said nothing yet: the installed gossip without the words that a Welcome
    /// ascribes to it. nullopt: there are none.
    std::optional<Gossip> without_words_before_joining(const UniqueAddress& from, Effects& out) const;

    /// How a status is answered (§6.4).
    enum class Answer : std::uint8_t { None, Settled, Status, Gossip };
    /// Settled: as Gossip, unless the version is known to be settled.
    Answer judge(const GossipStatus& m) const;

    // --- rounds
    /// What becomes of a round that picks a target in the own data center.
    enum class Reach : std::uint8_t {
        All,            ///< it runs
        AwaitingLeader, ///< as Paced, but this node holds news that no leader has spread
        Paced,          ///< it runs as often as RoundPace allows
        OtherDcs,       ///< it sends nothing
    };
    /// `lag`: as LocalHealth::lag().
    void tick(Effects& out, Reach reach = Reach::All, Duration lag = {});
    void round(Effects& out, Reach reach = Reach::All);
    const LeaderLinks& leader_links() const noexcept { return leader_links_; }
    /// Whether extra rounds are due (§6.5).
    bool is_speedup_needed() const;

    /// True once, when own counters passed incarnation_counter_max: the node comes back as another
    /// incarnation.
    bool retires(Effects& out);
    /// Invariants (ENSURE), at the end of an input.
    void check() const;

private:
    result<void> check_own(const Gossip& remote) const;
    Verdict step_over(const UniqueAddress& from, const Gossip& forged, Effects& out) const;
    void warn_of_own_words(const UniqueAddress& from, const Gossip& forged, const Gossip& local,
                           Effects& out) const;
    bool is_beyond_its_counters() const;
    std::optional<UniqueAddress> choose_target() const;
    void send_to_a_voter(Effects& out);
    void refresh_leader_links(Effects& out) const;

    const CoreState& core_;
    const PeerLinks& links_;
    LeaderLinks leader_links_;
    GossipSender& sender_;
    RoundPace pace_{core_.settings(), static_cast<std::uint32_t>(core_.self().key().low)};
    Hash128 counters_read_at_; ///< a version of the gossip
    bool is_spent_ = false;    ///< coordinated shutdown runs
};

} // namespace muster
