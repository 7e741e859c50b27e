// SPDX-License-Identifier: Apache-2.0
#pragma once
/// MovePlan: the rules of health and pace that all placements share, during one Placement::advise().
///
/// An older build refuses the turns that would lose a newer build's fields. So no shard moves to an older
/// build for a better placement, and one that must move prefers the newest. A release may
/// also have fewer nested fields than the one before it, so a higher app_version never counts as older.
#include "placement.hpp"
#include <limits>

namespace muster::sharding {

class MovePlan {
public:
    struct Seat {
        /// Whether the host is healthy and does not shun the shard.
        bool welcomes(Shard shard) const noexcept;
        bool has_older_build_than(const Seat& other) const noexcept {
            return host->nested_fields < other.host->nested_fields &&
                   host->member.app_version() <= other.host->member.app_version();
        }

        NodeId id{};
        const Placement::Host* host = nullptr;
        std::size_t load = 0;  ///< its shards, once all planned moves are done
        std::size_t moves = 0; ///< from or to it: under way, or advised now
    };

    MovePlan(ShardPlacement policy, std::span<const Placement::Host> hosts,
             std::span<const Placement::Position> shards);

    std::span<Seat> seats() noexcept { return seats_; }
    Seat* find(NodeId id) noexcept;
    Seat* owner(Shard shard) const noexcept { return owners_[shard]; }
    /// Among the hosts that stay.
    bool has_mixed_builds() const noexcept { return oldest_build_ < newest_build_; }
    /// Whether it has no owner, or one that leaves or shuns it.
    bool must_move(Shard shard) const noexcept;
    /// Whether it could move just for a better placement.
    bool may_move(Shard shard) const noexcept;
    /// The healthiest hosts that can take a shard that must move, and of those the ones with the newest build
    /// that has room. None for other shards. Valid until the next call.
    std::span<Seat* const> forced_targets(Shard shard);
    /// Plans the move. It is advised now if it is forced or both hosts have room for it.
    void assign(Shard shard, Seat& target);
    Placement::Advice advice() && { return std::move(advice_); }

private:
    std::uint64_t build_rank_of(const Seat& seat) const noexcept;

    ShardPlacement policy_;
    // Of the hosts that stay.
    std::uint64_t weights_ = 0;
    std::uint64_t oldest_build_ = std::numeric_limits<std::uint64_t>::max();
    std::uint64_t newest_build_ = 0;

    std::span<const Placement::Position> shards_;
    std::vector<Seat> seats_;    ///< by id
    std::vector<Seat*> owners_;  ///< by shard
    std::vector<bool> is_fixed_; ///< by shard: it is moving or planned, or its owner is unknown or accused
    std::vector<Seat*> targets_;
    Placement::Advice advice_;
};

} // namespace muster::sharding
