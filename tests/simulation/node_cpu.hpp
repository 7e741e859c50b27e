// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Puts a whole node on cores that it shares with others (muster-sim.md, Fleets).
#include "sim/shared_cpu.hpp"
#include <muster/node/remote_adapter.hpp>

namespace muster::sim {

/// As run_on(). While the result lives, `node` also pays for each membership state that it publishes.
[[nodiscard]] inline SubscriptionHandle run_node_on(SharedCpu& cpu, Runtime& process,
                                                    ClusterRemoteAdapter& node) {
    run_on(cpu, process);
    const auto pay = [&cpu, &process, &node, paid = GossipPtr{}](const ClusterEvent& /*event*/) mutable {
        GossipPtr gossip = node.snapshot().state->gossip;
        if (gossip == paid) return;
        charge_cpu(process,
                   cpu.cost_of_state(gossip->members().size() + gossip->reachability().records().size()));
        paid = std::move(gossip);
    };
    return node.events().subscribe(EventCategory::All, pay);
}

} // namespace muster::sim
