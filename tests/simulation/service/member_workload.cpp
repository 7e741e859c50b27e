// SPDX-License-Identifier: Apache-2.0
#include "member_workload.hpp"

#include <fmt/format.h>
#include <muster/cluster/sbr/record.hpp>
#include <muster/sim/world/checker.hpp>

namespace muster::sim {

using namespace std::chrono_literals;

MemberWorkload::MemberWorkload(World& world, const Scenario& scenario, const Replicas& replicas)
    : world_(world), removed_within_(recovery_time(scenario)), excuses_(world, scenario, replicas),
      majority_(world, scenario, replicas), availability_(world) {
    tick();
}

std::shared_ptr<void> MemberWorkload::start(std::size_t node) {
    leavers_.erase(node);
    return {nullptr, [this, node](void* /*null*/) { check_end(node); }};
}

void MemberWorkload::meet(const Fault& fault) {
    excuses_.meet(fault);
    majority_.meet(fault);
    availability_.meet(fault);
}

void MemberWorkload::check_end(std::size_t node) {
    if (is_finished_ || world_[node].end != End::Stopped || leavers_.contains(node)) return;
    const auto decisions = world_[node].daemon().decisions();
    if (!decisions.empty() && decisions.back()->self == world_[node].daemon().unique_address() &&
        decisions.back()->trigger == SbrTrigger::NoQuorum && majority_.reaches_quorum(node))
        world_.checker().report("quorum-missed",
                                fmt::format("node {} reaches a majority, but has decided: {}", node,
                                            decisions.back()->verdict.rule));

    const bool is_excused = excuses_.may_be_downed(node) || excuses_.excuse_as_other_end(node);
    if (is_excused && !majority_.spares(node)) return;
    world_.checker().report(
        is_excused ? "majority-stops" : "healthy-downed",
        fmt::format("node {} stopped ({})", node, to_string(world_[node].reason.value())));
}

void MemberWorkload::tick() {
    if (is_finished_) return;
    check_removals();
    availability_.check();
    world_.after(2s, [this] { tick(); });
}

void MemberWorkload::check_removals() {
    std::map<UniqueAddress, Instant> dead;
    for (const std::size_t node : world_.running()) {
        if (!excuses_.must_serve(node)) continue;
        const DaemonSnapshot snapshot = world_[node].snapshot();
        for (const Member& member : snapshot.members()) {
            World::Node& host = world_[world_.find(member.address()).value()];
            if (excuses_.center_of(host.index) != excuses_.center_of(node)) continue;
            if (host.running() && host.daemon().unique_address() == member.unique_address()) continue;

            const Instant since =
                dead_since_.try_emplace(member.unique_address(), world_.now()).first->second;
            dead.emplace(member.unique_address(), since);
            if (world_.now() - since > removed_within_)
                world_.checker().report("dead-not-removed",
                                        fmt::format("node {} still has node {} as {}, {} s after its end",
                                                    node, host.index, to_string(member.status()),
                                                    (world_.now() - since) / 1s));
        }
    }
    dead_since_ = std::move(dead);
}

} // namespace muster::sim
