// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Exponential back-off without jitter. Its user counts the failures.
#include <algorithm>
#include <chrono>
#include <cstdint>

namespace muster {

struct BackOff {
    /// Doubles with each earlier failure, at most 16 times.
    constexpr std::chrono::milliseconds after(std::uint64_t failures) const noexcept {
        return std::min(longest, first * (1 << std::min<std::uint64_t>(failures, 16)));
    }

    std::chrono::milliseconds first;
    std::chrono::milliseconds longest;
};

} // namespace muster
