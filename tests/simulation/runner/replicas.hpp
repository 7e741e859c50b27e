// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The nodes that a scenario names are replicas. Each begins on the machine with its number, and the
/// orchestrator may move it to a new one.
#include "../scenario.hpp"
#include <muster/sim/world.hpp>
#include <numeric>

namespace muster::sim {

class Replicas {
public:
    explicit Replicas(std::size_t count) : machines_(count) {
        std::iota(machines_.begin(), machines_.end(), std::size_t{0});
        replicas_ = machines_;
    }

    std::size_t machine_of(std::size_t replica) const { return machines_.at(replica); }
    /// Also for a machine that the replica has left.
    std::size_t replica_on(std::size_t machine) const { return replicas_.at(machine); }
    void move_to_new_machine(std::size_t replica, World& world) {
        machines_.at(replica) = world.add_node();
        replicas_.push_back(replica);
    }
    /// The fault with the present machines in place of its replicas.
    Fault on_machines(Fault fault) const {
        for (std::size_t& node : fault.nodes) node = machine_of(node);
        for (std::size_t& node : fault.others) node = machine_of(node);
        return fault;
    }

private:
    std::vector<std::size_t> machines_; ///< by replica
    std::vector<std::size_t> replicas_; ///< by machine
};

} // namespace muster::sim
