// SPDX-License-Identifier: Apache-2.0
#pragma once
/// blame() and verdict_of() with a choice of how joiners count. Those two count them against.
#include "blame.hpp"
#include <cstdint>

namespace muster {

/// How the Joining and WeaklyUp members that are not lost count for Blame::leaves_majority.
enum class SbrJoiners : std::uint8_t {
    Against, ///< another side may have moved them to Up, and count them as its own
    Neutral, ///< for neither side, because a vote makes the decision safe (protocol.md §15.10)
};

Blame blame_counting(SbrJoiners joiners, const SbrModel& model, std::vector<UniqueAddress> lost,
                     std::span<const Suspicion> explain, std::span<const Suspicion> also,
                     std::span<const Suspicion> before);

DowningVerdict verdict_counting(SbrJoiners joiners, const DowningStrategy& strategy, const SbrModel& model,
                                SbrIndirect indirect, std::span<const Suspicion> withdrawn,
                                std::span<const Suspicion> before);

} // namespace muster
