// SPDX-License-Identifier: Apache-2.0
#pragma once
/// At every graceful leave, other nodes stream tells to the leaver until it refuses them. The workload
/// compares the accepted tells with the handled ones (muster-sim.md).
#include "workload.hpp"

namespace muster::sim {

std::unique_ptr<Workload> make_leave_intake_workload(World& world);

} // namespace muster::sim
