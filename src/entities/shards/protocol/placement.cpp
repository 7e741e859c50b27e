// SPDX-License-Identifier: Apache-2.0
#include "placement.hpp"

#include "balance.hpp"
#include "move_plan.hpp"
#include <algorithm>
#include <muster/cluster/state/questions.hpp>
#include <muster/hash.hpp>
#include <utility>

#include <cstring>
#define XXH_INLINE_ALL
#include <xxhash.h>

namespace muster::sharding {

std::size_t shard_of_key(std::string_view key, std::size_t count) noexcept {
    // What the Hasher would write ahead of the key's length. Every message pays for this function.
    constexpr std::string_view front{"t\x0c\0\0\0\0\0\0\0muster.shardt", 22};
    const std::uint64_t size = key.size();
    constexpr std::size_t key_at = front.size() + sizeof size;
    std::array<char, 128> text;
    if (size > text.size() - key_at) return Hasher{"muster.shard"}.add(key).finish().low % count;
    front.copy(text.data(), front.size());
    std::memcpy(text.data() + front.size(), &size, sizeof size);
    key.copy(text.data() + key_at, size);
    return XXH3_128bits(text.data(), key_at + size).low64 % count;
}

namespace {

std::vector<Shard> shuffled_shards(std::string_view salt, std::size_t count) {
    std::vector<std::pair<std::uint64_t, Shard>> keyed;
    keyed.reserve(count);
    for (Shard shard = 0; shard < count; ++shard)
        keyed.emplace_back(Hasher{"muster.order"}.add(salt).add(std::uint64_t{shard}).finish().low, shard);
    std::ranges::sort(keyed);
    std::vector<Shard> order;
    order.reserve(count);
    for (const auto& [key, shard] : keyed) order.push_back(shard);
    return order;
}

void plan_sticky(MovePlan& plan, std::size_t count) {
    for (Shard shard = 0; shard < count; ++shard) {
        const auto targets = plan.forced_targets(shard);
        if (targets.empty()) continue;
        plan.assign(shard, **std::ranges::min_element(targets, [](const auto* a, const auto* b) {
                        return a->host->member.is_older_than(b->host->member);
                    }));
    }
}

/// Returns the first shard that it has not planned, if it has stopped early.
std::optional<Shard> plan_spread(MovePlan& plan, RendezvousCache& owners, const std::string& key_front,
                                 std::span<const Placement::Position> shards) {
    std::vector<Member> members;
    for (const MovePlan::Seat& seat : plan.seats())
        if (seat.host->health != Placement::Health::Leaving) members.push_back(seat.host->member);
    if (members.empty()) return std::nullopt;
    owners.update(members);
    std::size_t hashes = 0;
    for (Shard shard = 0; shard < shards.size(); ++shard) {
        if (!shards[shard].needs_advice || (!plan.must_move(shard) && !plan.may_move(shard))) continue;
        // Only hashes that are cached count, so each call gets further than the one before.
        const std::size_t cost = owners.cost(shard);
        if (hashes != 0 && hashes + cost > Placement::hashes_per_batch) return shard;
        hashes += cost;

        MovePlan::Seat* wanted = plan.find(owners.owner(shard));
        if (wanted->welcomes(shard) && !(plan.must_move(shard) && plan.has_mixed_builds())) {
            const MovePlan::Seat* const owner = plan.owner(shard);
            if (plan.must_move(shard) || (owner != wanted && !wanted->has_older_build_than(*owner)))
                plan.assign(shard, *wanted);
            continue;
        }
        members.clear();
        for (const auto* const seat : plan.forced_targets(shard)) members.push_back(seat->host->member);
        if (const Member* const next = owner_of(key_front + std::to_string(shard), members))
            plan.assign(shard, *plan.find(id_of(next->unique_address())));
    }
    return std::nullopt;
}

} // namespace

Placement::Placement(const std::string& group, std::uint32_t count)
    : key_front_("/shards/" + group + '/'), owners_(key_front_, count) {}

Placement::Advice Placement::advise(ShardPlacement policy, std::span<const Host> hosts,
                                    std::span<const Position> shards) {
    MovePlan plan{policy, hosts, shards};
    std::optional<Shard> stopped_at;
    switch (policy) {
    case ShardPlacement::Spread: stopped_at = plan_spread(plan, owners_, key_front_, shards); break;
    case ShardPlacement::Sticky: plan_sticky(plan, shards.size()); break;
    case ShardPlacement::Balanced:
        if (order_.empty()) order_ = shuffled_shards(key_front_, shards.size());
        plan_balanced(plan, key_front_, order_);
        break;
    }
    Advice advice = std::move(plan).advice();
    advice.stopped_at = stopped_at;
    return advice;
}

} // namespace muster::sharding
