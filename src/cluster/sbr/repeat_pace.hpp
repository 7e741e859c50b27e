// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How often the resolver repeats a request that has not been answered (protocol.md §15.12).
#include <algorithm>
#include <cstddef>

namespace muster {

/// When hundreds of answers are missing, they are most likely late and not lost, and each repetition would
/// delay them further. The limit leaves a vote two repetitions before its proposer gives up.
constexpr std::size_t ticks_between_repeats(std::size_t unanswered) noexcept {
    constexpr std::size_t requests_per_tick = 64;
    constexpr std::size_t ticks_max = 4;
    return std::min(1 + unanswered / requests_per_tick, ticks_max);
}

} // namespace muster
