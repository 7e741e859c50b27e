// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Who monitors whom inside a data center (protocol.md §12.8).
#include <cstddef>
#include <cstdint>
#include <muster/address.hpp>
#include <muster/cluster/state/member.hpp>
#include <span>
#include <string_view>
#include <vector>

namespace muster {

/// A node that monitors another one and is monitored by it.
struct Neighbour {
    UniqueAddress node;
    bool is_on_ring = false; ///< both vote
    bool operator==(const Neighbour&) const = default;
};

/// The neighbours of one member, and how far from it they are.
struct Neighbourhood {
    /// On one ring, whose places go round from the largest number to 0.
    struct OnRing {
        std::uint64_t place = 0;  ///< the member's own
        std::uint64_t after = 0;  ///< the distance to the next reachable member
        std::uint64_t before = 0; ///< the same to the one before, the long way round
        bool contains(std::uint64_t other) const noexcept {
            return other - place <= after || other - place >= before;
        }
    };
    /// False: whether `node` comes, goes or is reachable changes nothing here, as long as more than
    /// `monitored_by` others are left.
    bool concerns(const UniqueAddress& node) const noexcept;

    std::vector<Neighbour> nodes; ///< in UniqueAddress order
    std::vector<OnRing> rings;
    std::size_t others = 0;      ///< members of the data center
    bool everybody = false;      ///< all of them are neighbours
    bool has_non_voting = false; ///< some members do not vote, so any change may move a link
};

/// The members of a data center on several rings, each with an order of its own. A node's neighbours are the
/// next ones in both directions on each ring: on such a graph no group of members has few neighbours outside,
/// so deaths side by side are noticed by many. All nodes with the same members come to the same graph, and a
/// member that comes or goes moves its own links only.
class MonitorGraph {
public:
    /// Each ring gives a member two monitors. An odd `monitored_by` counts as the next even number. > 0.
    explicit MonitorGraph(std::size_t monitored_by) noexcept;

    struct Members {
        std::span<const Member> all;
        std::string_view data_center;                 ///< of the others nobody counts
        std::span<const UniqueAddress> unreachable{}; ///< for anybody; sorted
    };
    /// Up to `monitored_by` others are all neighbours. An unreachable member ends no
    /// search for the next one, and is a neighbour of whoever passes it: so after a mass crash every dead
    /// member has living monitors, and every living one, too.
    /// Only voting members are on the rings. A non-voting one has three voting neighbours (protocol.md
    /// §24.3).
    Neighbourhood around(const UniqueAddress& of, const Members& members) const;
    /// The non-voting members that have `voter` as a neighbour, in UniqueAddress order.
    static std::vector<UniqueAddress> non_voting_around(const UniqueAddress& voter, const Members& members);

private:
    Neighbourhood on_rings(const UniqueAddress& of, const Members& members) const;

    std::size_t monitored_by_;
    std::size_t rings_;
};

} // namespace muster
