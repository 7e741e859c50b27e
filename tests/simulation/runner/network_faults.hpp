// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Faults of links and connections. The condition of a link combines all faults that have begun and not
/// ended. Each fault must outlive the run.
#include "../host_faults.hpp"

namespace muster::sim {

/// The healthy network.
LinkFaults links_at(Scenario::Distance distance);

class NetworkFaults {
public:
    NetworkFaults(World& world, const Scenario& scenario, HostFaults& hosts)
        : world_(world), s_(scenario), hosts_(hosts) {}

    /// Ends all faults for good.
    void calm();
    void begin_link_faults(const Fault& m);
    void heal(const std::vector<std::size_t>& nodes);
    void reset(const std::vector<std::size_t>& nodes);
    /// Somebody on the path, who does not refuse new connections.
    void forge_resets(const Fault& m, Instant until);
    void apply_links();

private:
    void apply_firewalls();
    /// Until one side is gone: the stable time, silence, evidence, a tick, the removal, the patience with a
    /// lease. A node that is alone finds that out by asking nine others at a time (protocol.md §12.8), and
    /// then waits twice as long.
    Duration split_max() const;
    /// The fault that cuts the network in two, if nothing else is wrong with it but links between two nodes:
    /// these cost their ends, and no side more (protocol.md §15.4).
    const Fault* the_split() const;
    void flip(const Fault& m, Instant until, bool on);
    std::vector<HostId> hosts(const std::vector<std::size_t>& nodes) const;
    std::vector<HostId> others_of(const Fault& m) const;
    std::optional<LinkFaults> host_faults(const Fault& m) const;

    World& world_;
    const Scenario& s_;
    HostFaults& hosts_;
    std::vector<const Fault*> active_;
    std::map<const Fault*, bool> flipped_on_; // looked up only
    std::vector<HostId> firewalled_;
    std::vector<HostId> without_descriptors_;
    bool is_calm_ = false;
};

} // namespace muster::sim
