// SPDX-License-Identifier: Apache-2.0
#pragma once
/// For a test about a crashed node that stays a member until failover-after or crash-after.
#include <muster/sim/world.hpp>

namespace muster::test {

/// The others see resets and refusals, but no exit (protocol.md §15.13). The machine keeps its proxy, so that
/// also holds for its later crashes.
inline void crash_behind_proxy(sim::World& world, std::size_t node) {
    world.network().set_proxy(world.host(node), sim::Proxy::Transparent);
    world.crash(node);
}

} // namespace muster::test
