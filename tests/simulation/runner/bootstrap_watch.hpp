// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Checks that pods with bootstrap-expect=all form a cluster by themselves, whenever none is a member and all
/// listed ones run and are connected.
#include "../scenario.hpp"
#include "pod_list.hpp"

namespace muster::sim {

class BootstrapWatch {
public:
    BootstrapWatch(World& world, const Scenario& scenario, const PodList& pods)
        : world_(world), s_(scenario), pods_(pods) {}

    static constexpr Duration interval = std::chrono::milliseconds(100);

    /// Call it at that interval. It reports no-bootstrap.
    void check();

private:
    bool is_bootstrap_due() const;
    bool may_dial_fail() const;
    Duration time_allowed() const;

    World& world_;
    const Scenario& s_;
    const PodList& pods_;
    std::uint64_t starts_ = 0; ///< of all nodes, at the last check
    Instant due_since_ = world_.now();
};

} // namespace muster::sim
