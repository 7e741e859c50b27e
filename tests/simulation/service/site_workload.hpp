// SPDX-License-Identifier: Apache-2.0
#pragma once
/// For a run with several data centers and a single fault. Every node watches the members of the other data
/// centers, which sends nothing. A long cut must make them all unreachable, and a pause no member that runs.
#include "../workload.hpp"
#include "excuses.hpp"

namespace muster::sim {

std::unique_ptr<Workload> make_site_workload(World& world, const Excuses& excuses);

} // namespace muster::sim
