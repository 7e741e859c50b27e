// SPDX-License-Identifier: Apache-2.0
#include "move_plan.hpp"

#include <algorithm>
#include <tuple>

namespace muster::sharding {
namespace {

/// How good a target a host is for one shard; lower is better.
enum class Fitness : std::uint8_t { Healthy, Failing, Shunning, Accused, Leaving };

bool shuns(const Placement::Host& host, Shard shard) noexcept {
    return !host.shunned.empty() && std::ranges::binary_search(host.shunned, shard);
}

Fitness fitness_of(const Placement::Host& host, Shard shard) noexcept {
    if (host.health == Placement::Health::Leaving) return Fitness::Leaving;
    if (host.health == Placement::Health::Accused) return Fitness::Accused;
    if (shuns(host, shard)) return Fitness::Shunning;
    return host.health == Placement::Health::Failing ? Fitness::Failing : Fitness::Healthy;
}

} // namespace

bool MovePlan::Seat::welcomes(Shard shard) const noexcept {
    return fitness_of(*host, shard) == Fitness::Healthy;
}

MovePlan::MovePlan(ShardPlacement policy, std::span<const Placement::Host> hosts,
                   std::span<const Placement::Position> shards)
    : policy_(policy), shards_(shards), owners_(shards.size()), is_fixed_(shards.size()) {
    seats_.reserve(hosts.size());
    for (const Placement::Host& host : hosts) seats_.push_back({id_of(host.member.unique_address()), &host});
    const Placement::Host* latest = nullptr;
    for (const Placement::Host& host : hosts) {
        if (host.health == Placement::Health::Leaving) continue;
        if (!latest || std::tie(host.member.app_version(), host.nested_fields) >
                           std::tie(latest->member.app_version(), latest->nested_fields))
            latest = &host;
        weights_ += host.weight;
        oldest_build_ = std::min(oldest_build_, host.nested_fields);
        newest_build_ = std::max(newest_build_, host.nested_fields);
    }
    if (latest && latest->nested_fields < newest_build_) newest_build_ = oldest_build_;
    std::ranges::sort(seats_, {}, &Seat::id);
    for (std::size_t shard = 0; shard < shards.size(); ++shard) {
        const Placement::Position& position = shards[shard];
        Seat* const owner = owners_[shard] = find(position.owner);
        if (position.target != NodeId::None) {
            is_fixed_[shard] = true;
            if (owner != nullptr) ++owner->moves;
            if (Seat* const target = find(position.target)) {
                ++target->moves;
                ++target->load;
            }
        } else if (owner != nullptr) {
            is_fixed_[shard] = owner->host->health == Placement::Health::Accused;
            ++owner->load;
        } else {
            is_fixed_[shard] = position.owner != NodeId::None;
        }
    }
}

MovePlan::Seat* MovePlan::find(NodeId id) noexcept {
    if (id == NodeId::None) return nullptr;
    const auto at = std::ranges::lower_bound(seats_, id, {}, &Seat::id);
    return at != seats_.end() && at->id == id ? &*at : nullptr;
}

bool MovePlan::must_move(Shard shard) const noexcept {
    const Seat* const from = owners_[shard];
    return !is_fixed_[shard] && (from == nullptr || fitness_of(*from->host, shard) >= Fitness::Shunning);
}

bool MovePlan::may_move(Shard shard) const noexcept {
    return !is_fixed_[shard] && !shards_[shard].is_pinned && !must_move(shard);
}

/// A host that runs twice its share counts as the oldest build. Otherwise a canary, or the last new host of a
/// rollback, would get the shards of all leavers. Sticky shards have no shares.
std::uint64_t MovePlan::build_rank_of(const Seat& seat) const noexcept {
    const bool has_room = seat.load * weights_ < 2 * shards_.size() * seat.host->weight;
    return has_room || policy_ == ShardPlacement::Sticky ? seat.host->nested_fields : oldest_build_;
}

/// A shard that has an owner moves only to a better one. So one that fails everywhere comes to rest.
std::span<MovePlan::Seat* const> MovePlan::forced_targets(Shard shard) {
    targets_.clear();
    if (!must_move(shard)) return targets_;
    const Seat* const from = owners_[shard];
    const Fitness too_bad = from != nullptr ? fitness_of(*from->host, shard) : Fitness::Accused;
    Fitness best = too_bad;
    for (Seat& seat : seats_) {
        const Fitness fitness = fitness_of(*seat.host, shard);
        if (fitness > best || fitness == too_bad) continue;
        if (fitness < best) targets_.clear();
        best = fitness;
        targets_.push_back(&seat);
    }
    if (!has_mixed_builds()) return targets_;

    std::uint64_t newest = 0;
    for (const Seat* const seat : targets_) newest = std::max(newest, build_rank_of(*seat));
    std::erase_if(targets_, [&](const Seat* seat) { return build_rank_of(*seat) < newest; });
    return targets_;
}

void MovePlan::assign(Shard shard, Seat& target) {
    const bool is_forced = must_move(shard);
    is_fixed_[shard] = true;
    ++target.load;
    Seat* const from = owners_[shard];
    if (from == nullptr) return advice_.homes.push_back({shard, target.id});
    --from->load;
    if (!is_forced && std::max(from->moves, target.moves) >= Placement::moves_per_host(shards_.size()))
        return;
    ++from->moves;
    ++target.moves;
    advice_.moves.push_back({shard, target.id});
}

} // namespace muster::sharding
