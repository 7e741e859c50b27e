// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Scenario::watches. Each process has a handler on up to three other nodes, and watches it. The handlers
/// outlive their watcher by some seconds, so their notices meet its successor.
#include "../workload.hpp"
#include "excuses.hpp"

namespace muster::sim {

std::unique_ptr<Workload> make_watch_workload(World& world, const Excuses& excuses);

} // namespace muster::sim
