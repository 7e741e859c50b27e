// SPDX-License-Identifier: Apache-2.0
#pragma once
/// FencingToken: lets a store refuse the writes of a shard's former owner.
#include <muster/language.hpp> // first

#include <compare>
#include <cstdint>

namespace muster {

/// Rises strictly with every begin of a shard. Compared by epoch, then by counter. A takeover raises the
/// epoch. Both parts stay below 2^63, so they fit signed 64-bit columns.
///
/// A lease cannot stop a write that is under way, because a process can freeze after it has checked the
/// lease. Only the store can refuse that write, as the store of Actors does. For a store of your own:
/// - When a shard begins, record its token, unless the store has a higher one.
/// - In the transaction of each write, check that the recorded token is still yours.
/// - At the start, pass the highest stored token as ShardGroupOptions::token_floor.
struct FencingToken {
    std::uint64_t epoch = 0;
    std::uint64_t counter = 0;
    auto operator<=>(const FencingToken&) const = default;
};

} // namespace muster
