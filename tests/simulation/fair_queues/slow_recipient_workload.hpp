// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Floods mailboxes that hang again and again (muster-sim.md, Fair queues).
#include "../workload.hpp"

namespace muster::sim {

/// The first nodes take part. Each sends to all of them, itself included.
inline constexpr std::size_t slow_recipient_nodes = 2;

std::unique_ptr<Workload> make_slow_recipient_workload(World& world, const Scenario& scenario);

} // namespace muster::sim
