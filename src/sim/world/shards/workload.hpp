// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Drives the entities of a running scenario, and feeds their checker.
#include <functional>
#include <memory>
#include <muster/sim/world.hpp>
#include <muster/sim/world/scenario.hpp>

namespace muster::sim {

/// It must outlive the World, which must not run afterwards.
class ShardWorkload {
public:
    ShardWorkload(World& world, const Scenario& scenario);
    ~ShardWorkload();

    /// For WorldOptions::application.
    std::shared_ptr<void> start(std::size_t node);
    /// The node was told to leave. The result of its leave is checked.
    void leaves(std::size_t node);
    /// The fault is about to begin. The message rate rises for some round trips, so that it meets messages.
    void meet(const Fault& fault);
    /// Calls back once, inside the process that next ends a shard.
    void on_next_end(std::function<void()> callback);
    /// Stops the traffic, and runs the World until every entity has answered every node. Throws Violation.
    void finish();

private:
    class Impl;
    std::unique_ptr<Impl> impl_;
};

} // namespace muster::sim
