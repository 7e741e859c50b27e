// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The drills in which one slow or frozen party takes all it can of a shared limit, and healthy traffic
/// beside it must not fail (internals/shares.md).
#include "drill_ground.hpp"

namespace muster::sim::drills {

/// The frame limit of a run with drills. The memory for fragmented tells is 16 times as much, which is cheap
/// to fill.
inline constexpr std::size_t drill_frame_bytes_max = std::size_t{1} << 20;

/// Runs one of them, chosen by `seed`. Needs the type "desks" of the overload drill.
void run_share_drill(Ground& ground, std::uint64_t seed);

} // namespace muster::sim::drills
