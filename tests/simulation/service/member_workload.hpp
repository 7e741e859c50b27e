// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The workload of every orchestrated run: its processes are members. No healthy one may be downed or stay
/// unavailable, and the dead ones must be removed.
#include "../workload.hpp"
#include "availability_watch.hpp"
#include "excuses.hpp"
#include "healthy_majority.hpp"

namespace muster::sim {

class MemberWorkload final : public Workload {
public:
    MemberWorkload(World& world, const Scenario& scenario, const Replicas& replicas);

    const Excuses& excuses() const noexcept { return excuses_; }

    std::shared_ptr<void> start(std::size_t node) override;
    void leaves(std::size_t node) override { leavers_.insert(node); }
    void meet(const Fault& fault) override;
    void finish() override { is_finished_ = true; }
    void report_to(Outcome& outcome) const override { outcome.is_excused = excuses_.has_excused_center(); }

private:
    /// Runs when the process ends.
    void check_end(std::size_t node);
    void tick();
    void check_removals();

    World& world_;
    const Duration removed_within_;
    Excuses excuses_;
    HealthyMajority majority_;
    AvailabilityWatch availability_;
    std::set<std::size_t> leavers_;
    std::map<UniqueAddress, Instant> dead_since_; ///< those that a healthy node has as members
    bool is_finished_ = false;
};

} // namespace muster::sim
