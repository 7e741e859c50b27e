// SPDX-License-Identifier: Apache-2.0
#pragma once
#include "../workload.hpp"

namespace muster::sim {

/// Asks wait in mailboxes, half of them beyond their timeout. No handler may start on those.
std::unique_ptr<Workload> make_ask_expiry_workload(World& world, const Scenario& scenario);

} // namespace muster::sim
