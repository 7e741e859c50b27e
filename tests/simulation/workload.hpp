// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A workload runs on every process of a scenario, and checks what an application observes. A run may have
/// several. Each one decides which faults excuse which of its guarantees.
#include "scenario.hpp"
#include <functional>
#include <memory>
#include <muster/sim/world.hpp>
#include <vector>

namespace muster::sim {

class Replicas;

/// It must outlive the World, which must not run afterwards.
class Workload {
public:
    Workload() = default;
    Workload(const Workload&) = delete;
    Workload& operator=(const Workload&) = delete;
    virtual ~Workload() = default;

    /// A process has started on `node`. It owns the result until it ends.
    virtual std::shared_ptr<void> start(std::size_t node) = 0;
    /// The node was told to leave.
    virtual void leaves(std::size_t /*node*/) {}
    /// The fault is about to begin.
    virtual void meet(const Fault& /*fault*/) {}
    /// A workload that sees its shards end calls back once, inside the process that next ends one.
    virtual void on_next_end(std::function<void()> /*callback*/) {}
    /// The faults have ended and the nodes agree. Stops the traffic, and runs the World until everything
    /// works again. Throws Violation.
    virtual void finish() = 0;
    /// After the checks at rest. It may stop nodes. Throws Violation.
    virtual void run_drills() {}
    /// After the run, also a failed one.
    virtual void report_to(Outcome& /*outcome*/) const {}
};
using Workloads = std::vector<std::unique_ptr<Workload>>;

/// Those that the scenario asks for.
Workloads make_workloads(World& world, const Scenario& scenario, const Replicas& replicas);
result<void> validate_workloads(const Scenario& scenario);

} // namespace muster::sim
