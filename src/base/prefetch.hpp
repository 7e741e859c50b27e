// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A prefetch that the optimiser keeps.

namespace muster {

/// Starts to load the cache line at `address`, which need not be valid.
[[gnu::always_inline]] inline void prefetch_line(const void* address) noexcept {
    __builtin_prefetch(address);
    // g++ finds no side effect in a function that only prefetches, and removes the calls to it.
    asm volatile("");
}

} // namespace muster
