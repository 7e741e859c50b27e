// SPDX-License-Identifier: Apache-2.0
#pragma once
#include "../workload.hpp"

namespace muster::sim {

/// Each leaver queues tells for a member. Its leave must deliver all of them or fail.
std::unique_ptr<Workload> make_leave_flush_workload(World& world);

} // namespace muster::sim
