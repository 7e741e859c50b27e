// SPDX-License-Identifier: Apache-2.0
#include "availability_watch.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <muster/sim/world/checker.hpp>

namespace muster::sim {
namespace {

/// Whether the fault impairs one of `machines`, or a link between two of them.
bool impairs_any_of(const Fault& fault, const std::set<std::size_t>& machines) {
    const auto is_among = [&](std::size_t node) { return machines.contains(node); };
    const auto hit = std::ranges::count_if(fault.nodes, is_among);

    using enum Fault::Kind;
    switch (fault.kind) {
    case Start:
    case Crash:
    case PowerOff:
    case Leave:
    case CrashLoop:
    case Rollout:
    case ScaleIn: return false; // the World shows which processes run
    case Partition:
    case OneWay:
    case Reject:
        if (fault.others.empty()) return hit != 0 && hit != std::ssize(machines);
        return hit != 0 && std::ranges::any_of(fault.others, is_among);
    default: return hit != 0;
    }
}

/// These faults do their harm at some later time, which their length does not tell.
bool has_open_end(const Fault& fault) {
    using enum Fault::Kind;
    return fault.kind == StaleDns || fault.kind == Expiry || fault.kind == Stuck || fault.kind == ClockDrift;
}

} // namespace

void AvailabilityWatch::meet(const Fault& fault) {
    faults_.emplace(has_open_end(fault) ? Instant::max() : world_.now() + fault.length, fault);
}

void AvailabilityWatch::check() {
    std::map<UniqueAddress, Instant> resolved;
    for (const std::size_t node : world_.running()) {
        const DaemonSnapshot view = world_[node].snapshot();
        if (view.self_status() != MemberStatus::Up || !is_resolved_for(view)) continue;
        const Instant since = resolved_at_.try_emplace(view.self(), world_.now()).first->second;
        resolved.emplace(view.self(), since);
        if (world_.now() - since >= available_within) check_view(node, view, since);
    }
    resolved_at_ = std::move(resolved);
    faults_.erase(faults_.begin(), faults_.upper_bound(world_.now()));
}

bool AvailabilityWatch::is_resolved_for(const DaemonSnapshot& view) const {
    std::set<std::size_t> machines;
    for (const Member& member : view.members()) {
        if (member.data_center() != view.state->self_data_center) continue;
        if (member.up_number() == Member::never_up) continue;
        World::Node& host = world_[world_.find(member.address()).value()];
        if (!host.running() || host.is_frozen() || host.daemon().unique_address() != member.unique_address())
            return false;
        machines.insert(host.index);
    }
    return std::ranges::none_of(faults_,
                                [&](const auto& entry) { return impairs_any_of(entry.second, machines); });
}

void AvailabilityWatch::check_view(std::size_t node, const DaemonSnapshot& view, Instant resolved_at) {
    const std::vector<Member> available = view.available_members();
    for (const Member& member : view.up_members()) {
        if (member.status() != MemberStatus::Up ||
            std::ranges::count(available, member.unique_address(), &Member::unique_address) != 0)
            continue;
        world_.checker().report(
            "member-unavailable",
            fmt::format("node {} counts node {} as unavailable, although all established members have run "
                        "and been connected for {} s",
                        node, world_.find(member.address()).value(),
                        (world_.now() - resolved_at) / std::chrono::seconds(1)));
    }
}

} // namespace muster::sim
