// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the rows of feature_costs share: their registration, their meter and a simulated cluster.
#include "../checked_rows.hpp"
#include <cstddef>
#include <functional>
#include <initializer_list>
#include <muster/sim/world.hpp>
#include <string>

namespace muster::bench {

/// Sets up its case at `size`, and returns the CPU seconds of one item.
using Cost = std::function<double(std::size_t size)>;

/// Adds the row `name` for each size.
void add_rows(const std::string& name, std::initializer_list<std::size_t> sizes, const Cost& cost);

/// The CPU seconds of `work` for each of its items. They include all threads, and the children that end.
double cpu_per(std::size_t items, const std::function<void()>& work);

/// The n-th of many distinct keys, which are in no order.
std::string key_of(std::size_t n);

/// Simulated nodes that agree. Without the checker, their CPU time is mostly that of production code.
struct Cluster : sim::World {
    explicit Cluster(std::size_t nodes, sim::WorldOptions options = unchecked());
    static sim::WorldOptions unchecked();

    muster::Node& node(std::size_t index = 0) { return *(*this)[index].node; }
    /// Ends the program unless `done` comes to hold.
    void await(const std::function<bool()>& done);
};

void add_command_rows();
void add_entity_rows();
void add_node_rows();
void add_simulator_rows();
void add_store_rows();
void add_tls_rows();
void add_value_rows();

} // namespace muster::bench
