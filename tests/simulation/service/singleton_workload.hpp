// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Every data center runs one shard, which must have one owner.
#include "../workload.hpp"
#include "excuses.hpp"

namespace muster::sim {

std::unique_ptr<Workload> make_singleton_workload(World& world, const Scenario& scenario,
                                                  const Excuses& excuses);

} // namespace muster::sim
