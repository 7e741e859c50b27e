// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Which guarantees of shards apply to a scenario.
#include "../scenario.hpp"

namespace muster::sim {

struct ShardExpectations {
    /// Nodes only join, leave and lose connections: no state and no message may be lost.
    bool is_graceful = false;
    /// The only fault is a stall of up to 2 s or one death, with the default settings: no lease may expire.
    bool is_uninterrupted = false;
    /// Nodes join and leave while at most one fails, and enough remain for a quorum. Nothing waits for that
    /// one.
    bool is_available = false;

    static ShardExpectations of(const Scenario& scenario);
};

/// The part of Scenario::validate() that concerns shards.
result<void> validate_shards(const Scenario& scenario);

/// Whether it takes one node away from all others.
bool is_failure(const Fault& fault);

} // namespace muster::sim
