// SPDX-License-Identifier: Apache-2.0
#include "membership_watch.hpp"

#include <algorithm>
#include <muster/cluster/state/membership.hpp>

namespace muster::histories {
namespace {

bool is_up(const DaemonSnapshot& view) {
    const MemberStatus status = view.self_status();
    return status == MemberStatus::Up || status == MemberStatus::Leaving;
}

bool has_disjoint_pair(const std::vector<DaemonSnapshot>& views) {
    for (auto a = views.begin(); a != views.end(); ++a)
        for (auto b = views.begin(); b != a; ++b)
            if (!a->state->latest().has_member(b->self()) && !b->state->latest().has_member(a->self()))
                return true;
    return false;
}

/// Whether some Up node runs of which this leader has never heard.
bool leads_beside_another_side(sim::World& world, const DaemonSnapshot& view) {
    const Gossip& gossip = view.state->latest();
    return view.state->leader() == view.self() &&
           std::ranges::any_of(world.running(), [&](std::size_t machine) {
               const DaemonSnapshot other = world[machine].snapshot();
               return is_up(other) && !gossip.has_member(other.self()) && !gossip.is_tombstoned(other.self());
           });
}

} // namespace

SubscriptionHandle MembershipWatch::follow(sim::World::Node& node) {
    started_at_[*node.identity] = world_.now();
    return node.daemon().events().subscribe(
        EventCategory::Domain, [this, &node](const ClusterEvent& event) { on_event(node, event); });
}

void MembershipWatch::on_event(const sim::World::Node& observer, const ClusterEvent& event) {
    if (!is_up(observer.snapshot())) return;
    if (const auto* removed = std::get_if<MemberRemoved>(&event);
        removed && removed->previous != MemberStatus::Exiting)
        removed_at_.try_emplace(removed->member.unique_address(), world_.now());

    const auto* up = std::get_if<MemberUp>(&event);
    if (up && leads_beside_another_side(world_, observer.snapshot())) outcome_.had_two_sides = true;
    const auto removal = removed_at_.find(*observer.identity);
    if (up && removal != removed_at_.end() && started_at_[up->member.unique_address()] > removal->second) {
        outcome_.had_revival = true;
        journal_.note(name_of(observer) + " is revived:" + views());
    }
}

void MembershipWatch::sample() {
    for (std::size_t machine = 0; machine < world_.size(); ++machine)
        if (world_[machine].running() && is_up(world_[machine].snapshot())) return;
    if (!std::exchange(outcome_.had_no_member, true)) journal_.note("no member is left");
}

bool MembershipWatch::is_split() const {
    std::vector<DaemonSnapshot> members;
    for (const std::size_t machine : world_.running())
        if (DaemonSnapshot view = world_[machine].snapshot(); is_up(view)) members.push_back(std::move(view));
    return has_disjoint_pair(members);
}

std::string MembershipWatch::views() const {
    std::string text;
    for (const std::size_t machine : world_.running()) {
        const DaemonSnapshot view = world_[machine].snapshot();
        text += ' ' + name_of(world_[machine]) + '[';
        for (const Member& member : view.members()) {
            text += ' ' + std::to_string(world_.find(member.address()).value()) + ':';
            text += to_string(member.status());
            if (!view.state->latest().reachability().is_reachable(member.unique_address())) text += '?';
        }
        text += " ]";
    }
    return text;
}

} // namespace muster::histories
