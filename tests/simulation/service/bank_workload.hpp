// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Scenario::bank. Clients repeat each payment through any node until it is acknowledged. No fault excuses a
/// lost or repeated payment. Each shard has one owner, and none only for as long as the faults explain.
#include "../workload.hpp"
#include "excuses.hpp"

namespace muster::sim {

std::unique_ptr<Workload> make_bank_workload(World& world, const Scenario& scenario, const Excuses& excuses);
result<void> validate_bank(const Scenario& scenario);

} // namespace muster::sim
