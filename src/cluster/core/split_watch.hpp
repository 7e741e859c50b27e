// SPDX-License-Identifier: Apache-2.0
#pragma once
/// SplitWatch finds a second cluster of this deployment, which gossip alone would never reach (protocol.md
/// §5.7). The class probes the seeds that are not members, which also invites those seeds to join. SplitWatch
/// keeps the split alarm, and decides whether this cluster yields to an older cluster, or to a larger side
/// after the two sides have removed each other.
#include "cluster_identity.hpp"
#include "core_state.hpp"
#include "data_center_reunion.hpp"
#include "peer_links.hpp"
#include "rival_side.hpp"
#include "seed_backoff.hpp"
#include "seed_list.hpp"
#include <cstddef>
#include <cstdint>
#include <map>
#include <muster/cluster/protocol/effects.hpp>
#include <optional>
#include <set>
#include <span>
#include <vector>

namespace muster {

/// A claim counts only in a reply with the nonce that this node sent to the claimant's address.
class SplitWatch {
public:
    /// Between two probes of a seed, unless they back off.
    static constexpr Duration contact_interval = SeedBackoff::pause_min;
    /// Members per data center that probe seeds.
    static constexpr std::size_t watchers = 3;
    /// Non-seed addresses being verified at a time. Further claims are dropped and counted.
    static constexpr std::size_t claims_max = 16;

    /// The older cluster that this one yields to, or with this cluster's `id` the larger side.
    struct Winner {
        UniqueAddress witness;
        ClusterId id;
    };

    /// All arguments must live as long as this.
    SplitWatch(const CoreState& core, const SeedList& seeds, const PeerLinks& links,
               ClusterIdentity& identity)
        : core_(core), seeds_(seeds), links_(links), identity_(identity), rival_(core), reunion_(core),
          backoff_(core.self().address()) {}

    void begin() noexcept { is_on_ = true; }
    bool is_on() const noexcept { return is_on_; }
    /// At the end of every input: sets the SeedContact timer if there is work.
    void look(Effects& out);
    void on_seeds_changed() noexcept { idle_at_.reset(); }
    void on_timer(Instant now, Effects& out);

    void on_probe(const ClusterProbe& m, Instant now, Effects& out);
    void on_info(const ClusterInfo& m, Instant now, Effects& out);
    void on_other_address(const Address& dialled, const Address& advertised, Instant now, Effects& out);

    /// A member that sends NotMember may be in another cluster, if this one has admitted its delayed Join.
    /// A repeated Join would then merge the two. So this probes the member, if there is room for a contact.
    /// Returns false if the Join may be repeated at once, because this node does not vote or has no identity.
    bool asks_for_identity(const UniqueAddress& member, Instant now, Effects& out);
    /// Whether `m` is the reply to that probe, and names no other cluster. To be called before on_info().
    bool allows_repeated_join(const ClusterInfo& m) const;

    void on_published(std::span<const ClusterEvent> events, Instant now);
    /// `node`, which is no member, was dialled and has quarantined this node.
    void on_quarantined_by(const UniqueAddress& node, Instant now, Effects& out);
    /// `report` has come in the handshake of this node's dial, where a quarantine lets no probe pass.
    void on_side_report(const UniqueAddress& node, const SideReport& report, Instant now);
    /// Somebody claims that `node` runs. If it was removed, it is probed.
    void on_removed_seen(const UniqueAddress& node, Instant now, Effects& out);

    /// Whether `remote` comes from another data center that has lost touch with this one, and is to be
    /// merged.
    bool is_reunion(const UniqueAddress& from, const Gossip& remote, Instant now) const {
        return !rival_.is_met() && reunion_.accepts(from, remote, now);
    }

    /// Whether this node has met a rival: a side that has removed this side, and that this side has removed.
    bool counts_rival() const noexcept { return rival_.is_met(); }
    /// This node has taken part in a census, on which another side may yield (protocol.md §5.14).
    void on_census(Instant now) noexcept;

    /// `next` says what follows, and what the operator can do.
    void raise_alarm(const Address& node, const std::optional<ClusterId>& theirs, const char* next,
                     Instant now, Effects& out);
    bool is_alarmed() const noexcept { return alarm_logged_at_.has_value(); }
    /// Set when an older cluster or a larger side is verified and every reachable member has agreed to yield.
    std::optional<Winner> winner() const;

private:
    struct Contact {
        std::uint64_t nonce = 0;
        Instant asked_at{};
        Instant heard_at{};                    ///< the last reply, or the first probe
        std::optional<UniqueAddress> claimant; ///< whose claim waits for the reply
        std::optional<Address> found_at;       ///< the seed at whose address it has replied
        std::optional<UniqueAddress> doubted;  ///< a member that has sent NotMember, until it replies
    };
    struct Sighting {
        Instant first{};
        Instant last{};
    };
    /// A member that has replied at a seed's address under its own.
    struct Alias {
        Address seed;
        Address member;
    };
    struct Poll {
        Winner winner;
        Instant seen_at{};
        Instant next_round{};
        std::set<UniqueAddress> agreed;
    };

    bool is_present(const Member& member) const;
    /// Whether this node is one of the `watchers` of its data center.
    bool is_watcher() const;
    std::vector<Address> seeds_to_contact() const;
    bool admits_joiners(const Address& node) const;
    /// Whether a node that starts with these seeds finds this cluster by itself.
    bool do_seeds_lead_here() const;
    bool has_work() const;
    bool has_place_for(const Address& node) const;
    /// Finds or adds the contact, for a probe that is sent now.
    Contact& contact_at(const Address& node, Instant now);
    Contact& probe(const Address& node, Instant now, Effects& out);
    void contact_seeds(Instant now, Effects& out);
    void contact_seed(const Address& seed, Instant now, Effects& out);
    void expire(Instant now, Effects& out);
    bool names_other_cluster(const ClusterClaim& claim) const;
    bool is_foreign(const UniqueAddress& node, const ClusterClaim& claim) const;
    /// Whether this node is Up, and became so before the member `node`.
    bool was_up_before(const UniqueAddress& node) const;
    void on_member_elsewhere(const ClusterInfo& m, Instant now, Effects& out);
    void on_foreign(const UniqueAddress& node, const ClusterClaim& claim, Instant now, Effects& out);
    void on_undecided(const Address& node, Instant now, Effects& out);
    bool is_of_rival(const ClusterClaim& claim) const;
    void tend_reunion(Instant now, Effects& out);
    void tend_rival(Instant now, Effects& out);
    void propose_yield(Winner winner, Instant now, Effects& out);
    bool must_agree(const Member& member) const;
    void poll_members(Instant now, Effects& out);

    const CoreState& core_;
    const SeedList& seeds_;
    const PeerLinks& links_;
    ClusterIdentity& identity_;
    RivalSide rival_;
    DataCenterReunion reunion_;
    SeedBackoff backoff_;
    std::optional<Alias> alias_; ///< the latest
    bool is_on_ = false;
    bool is_timer_set_ = false;
    std::optional<Hash128> idle_at_; ///< the gossip version that gave no work
    std::map<Address, Contact> contacts_;
    std::map<Address, Sighting> undecided_; ///< of addresses in contacts_
    std::optional<Poll> poll_;
    std::optional<Instant> alarm_logged_at_;
    Instant alarm_until_{};
};

} // namespace muster
