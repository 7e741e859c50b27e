// SPDX-License-Identifier: Apache-2.0
#include "aim.hpp"

#include <algorithm>
#include <muster/sim/world/checker.hpp>
#include <set>
#include <utility>

namespace muster::sim {
namespace {

bool has_lead(const Fault& fault) { return fault.lead.has_value(); }

/// Collects the members that any running node has marked Down.
class DownWatch {
public:
    explicit DownWatch(const World& world) : world_(world), turns_(world.size()) {}

    /// Whether a member was added since the last call.
    bool poll() {
        const std::size_t before = downed_.size();
        for (std::size_t i = 0; i < turns_.size(); ++i) {
            const World::Node& node = world_[i];
            if (!node.running() || std::exchange(turns_[i], node.turns) == node.turns) continue;
            const auto snapshot = node.snapshot();
            for (const Member& member : snapshot.members())
                if (member.status() == MemberStatus::Down) downed_.insert(member.unique_address());
        }
        return downed_.size() > before;
    }

private:
    const World& world_;
    std::vector<std::uint64_t> turns_;
    std::set<UniqueAddress> downed_;
};

} // namespace

Scenario resolve_aims(Scenario scenario, const Rehearse& rehearse) {
    auto& faults = scenario.faults;
    while (std::ranges::any_of(faults, has_lead)) {
        const Duration from = std::ranges::find_if(faults, has_lead)->at;
        Scenario rehearsal = scenario;
        std::erase_if(rehearsal.faults, has_lead);
        const std::optional<Duration> decision = rehearse(rehearsal, from);
        const auto is_due = [from](const Fault& fault) { return fault.lead && fault.at == from; };
        if (!decision) {
            std::erase_if(faults, is_due);
            continue;
        }
        for (Fault& fault : faults) {
            if (!is_due(fault)) continue;
            fault.at = std::clamp(*decision - fault.lead.value_or(Duration{}), from, scenario.fault_time);
            fault.length = std::min(fault.length, scenario.fault_time - fault.at);
            fault.lead.reset();
        }
        std::ranges::stable_sort(faults, {}, &Fault::at);
    }
    return scenario;
}

std::optional<Duration> run_to_decision(World& world, Duration from, Duration until) {
    try {
        world.run_for(from);
        DownWatch watch(world);
        watch.poll();
        if (!world.run_until([&watch] { return watch.poll(); }, until - from)) return std::nullopt;
        return world.elapsed();
    } catch (const Violation&) {
        return std::nullopt; // the real run then equals this one, and reports the violation
    }
}

} // namespace muster::sim
