// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The state of a cluster of any size in which all are Up and agree, and a core that holds it.
#include "cluster/core/core.hpp"
#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace muster::bench {

inline UniqueAddress node(std::size_t i) {
    const std::string five_digits = std::to_string(100'000 + i).substr(1); // so that addresses sort by `i`
    return {Address::remote("akka.tcp", "bench", "node-" + five_digits + ".cluster.example", 2551),
            Uid{static_cast<std::int64_t>(i * 0x9e3779b97f4a7c15ULL)}};
}

/// Built anew each time, so that two of them share nothing, as after decoding.
inline std::vector<Member> members(std::size_t count) {
    std::vector<Member> all;
    for (std::size_t i = 0; i < count; ++i) {
        all.emplace_back(node(i), MemberStatus::Up,
                         std::vector<std::string>{"web", "shard-" + std::to_string(i % 8)},
                         static_cast<std::int32_t>(i + 1));
    }
    return all;
}

inline std::vector<UniqueAddress> addresses(const std::vector<Member>& all) {
    std::vector<UniqueAddress> nodes;
    nodes.reserve(all.size());
    for (const auto& m : all) nodes.push_back(m.unique_address());
    return nodes;
}

inline VectorClock clock(std::size_t count) {
    std::vector<VectorClock::Entry> entries;
    for (std::size_t i = 0; i < count; ++i) entries.push_back({node(i).key(), i + 1});
    return VectorClock::from_entries(std::move(entries));
}

inline Gossip gossip(std::size_t count) {
    auto all = members(count);
    const auto seen = addresses(all);
    return Gossip::from_parts(std::move(all), seen, {}, clock(count), {}).value();
}

inline RandomSource random_source() {
    return [x = std::uint64_t{1}]() mutable { return x = x * 6364136223846793005ULL + 1; };
}

inline Now at(std::chrono::milliseconds elapsed = {}) {
    return {Instant{} + std::chrono::hours{1} + elapsed, WallTime{1}};
}

/// Member `self` in this state. Member 0 leads.
inline ClusterCore core_in(const Gossip& g, ClusterSettings settings = {}, std::size_t self = 0) {
    ClusterCore core = ClusterCore::with_state(node(self), std::move(settings), random_source(),
                                               {.gossip = std::make_shared<const Gossip>(g)}, at());
    core.check_invariants(false);
    return core;
}

inline bool has_count(const Effects& effects, std::string_view counter) {
    return std::ranges::any_of(effects, [&](const Effect& effect) {
        const auto* const count = std::get_if<effect::Count>(&effect);
        return count != nullptr && count->id == counter;
    });
}

} // namespace muster::bench
