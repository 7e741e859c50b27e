// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Faults of whole machines: pauses, freezes, blackouts and stale DNS entries.
#include "scenario.hpp"
#include <map>
#include <muster/sim/world.hpp>

namespace muster::sim {

class HostFaults {
public:
    explicit HostFaults(World& world) : world_(world) {}

    /// Begins a Freeze, a StaleDns or a DnsOutage. `fault` must outlive the run.
    void begin(const Fault& fault);
    /// Pauses the nodes of a Pause, or the I/O loop that it names.
    void pause(const Fault& fault);
    /// Cuts every link of these nodes.
    void isolate(const std::vector<std::size_t>& nodes);
    void set_wall_clock(std::size_t node, std::chrono::milliseconds off);
    /// Call it before each start of a process.
    void starting(std::size_t node);
    /// Corrects all DNS entries for good.
    void calm();

private:
    void freeze(const Fault& fault);
    std::vector<net::Endpoint> stale_addresses(std::int64_t amount);
    void point_name(std::size_t node, const Fault& fault, std::vector<net::Endpoint> addresses);
    void correct_name(std::size_t node);
    void set_name(std::size_t node, std::vector<net::Endpoint> addresses);

    World& world_;
    std::map<std::size_t, const Fault*> moving_; ///< nodes whose next start changes their IP address
    std::map<std::size_t, const Fault*> stale_;
    std::map<std::int64_t, HostId> old_hosts_; ///< by Fault::amount
};

} // namespace muster::sim
