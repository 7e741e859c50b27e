// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Scenario::watches. Each process has a handler on up to three other nodes, and watches it. The handlers end
/// once the watcher's successor has watches of its own, which their notices must not reach.
#include "../workload.hpp"
#include "excuses.hpp"

namespace muster::sim {

std::unique_ptr<Workload> make_watch_workload(World& world, const Excuses& excuses);

} // namespace muster::sim
