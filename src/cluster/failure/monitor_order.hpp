// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The hashes that place members in the MonitorGraph (protocol.md §12.8, §24.3). They are the same in every
/// release.
#include "base/split_mix64.hpp"
#include <cstddef>
#include <cstdint>
#include <muster/address.hpp>

namespace muster {

inline std::uint64_t place_on(std::size_t ring, const UniqueAddress& node) noexcept {
    return SplitMix64::mix(node.key().low + (ring + 1) * 0x9e3779b97f4a7c15U);
}

/// The reachable voters with the highest scores monitor a non-voting member.
inline std::uint64_t monitor_score(const UniqueAddress& voter, const UniqueAddress& non_voting) noexcept {
    return SplitMix64::mix(voter.key().low ^ non_voting.key().high);
}

} // namespace muster
