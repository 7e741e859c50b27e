// SPDX-License-Identifier: Apache-2.0
#pragma once
/// RivalSide searches for the members that this side has removed, and counts those that run on as a second
/// side which has removed this side too (protocol.md §5.7). An operator's Downs can cause such a mutual
/// removal, and the smaller side must then yield.
#include "cluster/protocol/side_report.hpp"
#include "core_state.hpp"
#include <cstddef>
#include <deque>
#include <map>
#include <muster/cluster/state/events.hpp>
#include <optional>
#include <set>
#include <span>
#include <vector>

namespace muster {

/// The two sides have quarantined each other, so they cannot exchange their sizes. Each side counts only
/// those nodes of the other side that it has verified. A side also counts the members that it has just lost,
/// as the other side may, so that the two do not both find themselves smaller.
class RivalSide {
public:
    /// Removed members that are remembered, and nodes that are counted. Further ones are ignored.
    static constexpr std::size_t nodes_max = 4096;

    /// `core` must live as long as this.
    explicit RivalSide(const CoreState& core) noexcept : core_(core) {}

    void on_published(std::span<const ClusterEvent> events, Instant now);
    /// `node`, which this side has removed, was dialled and has quarantined this node.
    void on_refusal(const UniqueAddress& node, Instant now);
    /// `node` is a verified voter of this cluster. It counts if neither it nor this node has the other as a
    /// member. Ignored unless is_met().
    void on_report(const UniqueAddress& node, const SideReport& report, Instant now);
    /// `node` runs at its address, so its predecessors there have ended.
    void on_answered(const UniqueAddress& node);
    void expire(Instant now);
    /// Nodes that are seen before `time` do not count, because their side may yield until then.
    void count_from(Instant time) noexcept { counts_from_ = time; }

    /// Whether a removed member has recently shown that it has removed this node too.
    bool is_met() const noexcept { return met_at_.has_value(); }
    bool has_work() const;
    /// Whether the removed `node` did not vote, and so counts for no side.
    bool was_non_voting(const UniqueAddress& node) const;
    /// Whether this is one of the oldest members, which search for the other side and count it.
    bool is_watcher() const;
    /// True once a second.
    bool begin_round(Instant now) noexcept;
    /// The addresses of removed members to dial in this round.
    std::vector<Address> next_contacts(Instant now);
    /// The removed member to which this side's newer members are to introduce themselves.
    std::optional<UniqueAddress> contact_for_newcomers() const;
    /// A node of the other side, if that is larger, or as large and has the lowest address.
    std::optional<UniqueAddress> winner(Instant now) const;

private:
    struct Former {
        Instant removed_at{};
        Instant contacted_at = Instant::min();
        bool is_sought = false; ///< the removal left at most half of the members, who may be the smaller side
    };
    struct Sighting {
        Instant at{};
        bool is_refusal = false;
    };

    void seek_if_outnumbered(std::size_t promoted, Instant now);
    void note(const UniqueAddress& node, Sighting sighting);
    void note_loss(const Address& member, Instant now);
    std::set<Address> own_addresses() const;

    const CoreState& core_;
    std::map<UniqueAddress, Former> formers_; ///< removed without a graceful leave, and not known to be dead
    std::map<UniqueAddress, Sighting> sightings_;
    std::map<Address, Instant> lost_at_;   ///< voters of this side that were recently downed or removed
    std::deque<UniqueAddress> non_voting_; ///< the latest nodes_max that were removed
    std::optional<Instant> met_at_;
    Instant counts_from_ = Instant::min();
    Instant next_round_{};
};

} // namespace muster
