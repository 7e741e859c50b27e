// SPDX-License-Identifier: Apache-2.0
/// The rows of sim::World as a test uses it, with its checker, and the same without the checker.
#include "rows.hpp"

namespace muster::bench {
namespace {

using namespace std::chrono_literals;

double idle_second(const sim::WorldOptions& options, std::size_t nodes, std::size_t seconds) {
    Cluster cluster{nodes, options};
    cluster.run_for(10s);
    return cpu_per(nodes * seconds, [&] { cluster.run_for(std::chrono::seconds{seconds}); });
}

void add_rows_of(const sim::WorldOptions& options, const std::string& name) {
    add_rows(name + "/start_of_node/by_nodes", {10, 100}, [options](std::size_t nodes) {
        return cpu_per(nodes, [&] { const Cluster cluster{nodes, options}; });
    });
    add_rows(name + "/second_of_node/by_nodes", {10, 100},
             [options](std::size_t nodes) { return idle_second(options, nodes, 20); });
    add_rows(name + "/second_of_node/by_seconds", {60, 1800},
             [options](std::size_t seconds) { return idle_second(options, 3, seconds); });
    add_rows(name + "/partitioned_second_of_node/by_nodes", {10, 100}, [options](std::size_t nodes) {
        Cluster cluster{nodes, options};
        std::vector<std::size_t> minority;
        for (std::size_t node = nodes - nodes / 3; node < nodes; ++node) minority.push_back(node);
        cluster.partition(minority);
        return cpu_per(nodes * 10, [&] { cluster.run_for(10s); });
    });
    add_rows(name + "/restart/by_restarts", {5, 100}, [options](std::size_t restarts) {
        Cluster cluster{3, options};
        return cpu_per(restarts, [&] {
            for (std::size_t n = 0; n < restarts; ++n) {
                cluster.start(2);
                require(cluster.run_until_agreed(2min));
            }
        });
    });
    add_rows(name + "/timer/by_timers", {1000, 100'000}, [options](std::size_t count) {
        Cluster cluster{1, options};
        std::size_t calls = 0;
        std::vector<Registration> timers;
        return cpu_per(count, [&] {
            for (std::size_t n = 0; n < count; ++n)
                timers.push_back(cluster.node().call_after(std::chrono::milliseconds{n * 7919 % 10'000},
                                                           [&] { ++calls; }));
            cluster.await([&] { return calls == count; });
        });
    });
}

} // namespace

void add_simulator_rows() {
    add_rows_of({}, "simulator");
    add_rows_of(Cluster::unchecked(), "unchecked_simulator");
}

} // namespace muster::bench
