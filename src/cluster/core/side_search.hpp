// SPDX-License-Identifier: Apache-2.0
#pragma once
/// SideSearch looks for a newer side of the cluster before this node proposes a decree without a quorum
/// (protocol.md §5.14, Before rule 5).
///
/// The electors that have ended may have admitted other nodes, and removed this node while it was cut off. A
/// unanimous decree would then make a second cluster. So the proposer first probes the seeds that are not
/// members, in a *round*, and stops if a seed belongs to a newer side. A silent seed delays the decree only
/// briefly, because a machine may be off for good.
#include "cluster/protocol/own_side.hpp"
#include "cluster_identity.hpp"
#include "core_state.hpp"
#include "seed_list.hpp"
#include <map>
#include <muster/cluster/state/events.hpp>
#include <optional>
#include <span>
#include <utility>
#include <vector>

namespace muster {

class SideSearch {
public:
    static constexpr Duration tick_interval = std::chrono::milliseconds{200};
    /// How long a round waits for silent nodes. The time is counted in ticks, so that a pause of this node is
    /// not mistaken for silence of the probed nodes.
    static constexpr unsigned ticks_max = 15;
    /// The most probes per tick. Further nodes wait for a later tick.
    static constexpr std::size_t probes_max = 64;
    /// The most nodes that a round probes beside the seeds and their other addresses. Further nodes are only
    /// counted.
    static constexpr std::size_t named_max = 16;

    /// All arguments must live as long as this.
    SideSearch(const CoreState& core, const SeedList& seeds, const ClusterIdentity& identity) noexcept
        : core_(core), seeds_(seeds), identity_(identity) {}

    /// Begins a round if the mandate has a unanimous vote that waits for a search.
    void follow(const LeaderMandate& mandate, Effects& out);
    void on_published(const Gossip& before, std::span<const ClusterEvent> events);
    /// This node has taken an operator's command to down the members at `node`.
    void on_down_command(const Address& node);
    void tick(Instant now, Effects& out);
    /// A lookup has succeeded, and has replaced the seeds.
    void on_discovered(Effects& out);
    /// Adds a node that may be no seed to the present round.
    void include(const Address& node, Effects& out);

    /// False if `m` is no reply to a probe of this round.
    bool on_info(const ClusterInfo& m, const OwnSide& own, Effects& out);
    /// `report` has come in the handshake of this node's dial.
    void on_report(const UniqueAddress& from, const SideReport& report, const OwnSide& own, Effects& out);
    /// After on_report(), if the refusal had a report.
    void on_quarantined_by(const UniqueAddress& node);
    void on_other_address(const Address& dialled, const Address& advertised, Effects& out);

    bool needs_ticks() const noexcept { return round_.has_value(); }
    /// The discovered nodes may date from before a cut, so each round needs a lookup.
    bool awaits_lookup() const noexcept {
        return round_ && round_->lacks_lookup && round_->ticks < ticks_max;
    }
    /// Whether the vote of the latest mandate may begin.
    bool is_clear() const;
    /// True once per round, as soon as is_clear() is true.
    bool take_clearance();
    /// The nodes that hold the vote back.
    std::vector<Address> awaited() const;
    /// A voter of a newer side, for which this node has to stop.
    std::optional<UniqueAddress> superseded_by() const;
    /// A node that may belong to another side. Returned once per round, when the vote may begin.
    std::optional<Address> take_suspect();

private:
    enum class Finding : std::uint8_t {
        Silent,
        Harmless,  ///< in no side of this data center
        Undecided, ///< in a side, with nothing to show that it is newer
        Suspect,   ///< in a newer side that is not ahead, or unable to say
        Inviting,  ///< in a newer side that is ahead, and still has this node as a member
        Ahead,     ///< in a newer side that is ahead
    };
    struct Target {
        std::uint64_t nonce = 0;
        Finding finding = Finding::Silent;
        std::optional<UniqueAddress> node{}; ///< that has replied
        /// For a host name that resolves to nodes with other addresses: the tick at which the name last led
        /// to a new node.
        std::optional<unsigned> resolved_at{};
    };
    struct Round {
        ElectorateId electorate;
        std::vector<Address> remaining{}; ///< of the members that will vote; sorted
        std::map<Address, Target> targets{};
        std::optional<Address> probed_last{};
        unsigned ticks = 0;
        unsigned ticks_unwanted = 0;
        std::optional<Instant> ticked_at{};
        bool lacks_lookup = false;
        bool follows_operator = false;
        bool has_reported_clearance = false;
        bool has_reported_suspect = false;
    };

    void add_target(Round& round, const Address& node) const;
    void probe_targets(Round& round, Effects& out) const;
    Finding judge(const UniqueAddress& from, const SideReport& report, const OwnSide& own) const;
    bool has_operator_downed(const SbrElectorate& electorate) const;
    bool has_downed(const UniqueAddress& node) const;
    bool may_go_on(const Round& round) const;

    const CoreState& core_;
    const SeedList& seeds_;
    const ClusterIdentity& identity_;
    std::optional<Round> round_;
    bool is_wanted_ = false;
    bool has_discovery_ = false;
    /// Members that an operator has downed by a command to this node; sorted.
    std::vector<UniqueAddress> downed_by_command_;
    /// Members that became Down while they were unreachable, as after a command to another node; sorted.
    std::vector<UniqueAddress> downed_in_absence_;
};

} // namespace muster
