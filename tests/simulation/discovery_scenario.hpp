// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Scenarios in which nodes find each other by slow, partial and stale discovery (protocol.md §5.8).
#include "scenario.hpp"
#include <memory>

namespace muster {
class Discovery;
}

namespace muster::sim {

class PodList;
class World;

/// The source that all nodes of `world` share. It lists the running nodes, or with Scenario::pods the pods.
/// It has the faults of `scenario.discovery` until the fault time ends. The arguments must outlive its
/// lookups.
std::shared_ptr<Discovery> simulated_discovery(World& world, const Scenario& scenario, const PodList& pods);

/// The cluster forms and two nodes are replaced in turn, while discovery has all of its faults.
void make_bad_discovery(Scenario& scenario);
/// Replaces the seeds by discovery in half of the drawn scenarios that have a supervisor.
Scenario with_drawn_discovery(Scenario scenario);

} // namespace muster::sim
