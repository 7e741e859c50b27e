// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Proxies that restart or stall, and the check that nobody else is blamed for them.
#include "supervisor.hpp"

namespace muster::sim {

class ProxyFaults {
public:
    /// Each machine whose proxy will restart has that proxy from the beginning.
    ProxyFaults(World& world, const Scenario& scenario, const Supervisor& supervisor);

    /// Takes every fault that begins, because any other one excuses the blame.
    void meet(const Fault& m);
    void calm();

private:
    void break_proxies(const Fault& m, Duration since_disturbed);
    void set_proxy(std::size_t node);
    /// A node whose own proxy restarts blames nobody for it, and a proxy that accepts but cannot forward
    /// proves no death (protocol.md §12.7).
    void expect_no_blame(const Fault& m);

    World& world_;
    const Scenario& s_;
    const Supervisor& supervisor_;
    std::map<std::size_t, std::vector<const Fault*>> proxies_; ///< that are broken, by node
    Instant disturbed_at_{};
    std::uint64_t begun_ = 0; ///< faults
    bool is_calm_ = false;
};

} // namespace muster::sim
