// SPDX-License-Identifier: Apache-2.0
#include "membership_watch.hpp"

#include <algorithm>
#include <muster/cluster/state/membership.hpp>

namespace muster::histories {
namespace {

/// A node that has just been cut off, or has just woken, needs some seconds to miss its members.
constexpr std::chrono::seconds calm_sides_max{6};

bool is_up(const DaemonSnapshot& view) {
    const MemberStatus status = view.self_status();
    return status == MemberStatus::Up || status == MemberStatus::Leaving;
}

bool share_data_center(const DaemonSnapshot& a, const DaemonSnapshot& b) {
    return a.state->self_data_center == b.state->self_data_center;
}

bool misses_nobody(const DaemonSnapshot& view) {
    return std::ranges::all_of(view.members(), [&](const Member& member) {
        return !view.state->is_own_dc(member) ||
               view.state->latest().reachability().is_reachable(member.unique_address());
    });
}

bool has_disjoint_pair(const std::vector<DaemonSnapshot>& views) {
    for (auto a = views.begin(); a != views.end(); ++a)
        for (auto b = views.begin(); b != a; ++b)
            if (share_data_center(*a, *b) && !a->state->latest().has_member(b->self()) &&
                !b->state->latest().has_member(a->self()))
                return true;
    return false;
}

/// Whether some Up node runs of which this leader has never heard.
bool leads_beside_another_side(sim::World& world, const DaemonSnapshot& view) {
    const Gossip& gossip = view.state->latest();
    return view.state->leader() == view.self() &&
           std::ranges::any_of(world.running(), [&](std::size_t machine) {
               const DaemonSnapshot other = world[machine].snapshot();
               return is_up(other) && share_data_center(view, other) && !gossip.has_member(other.self()) &&
                      !gossip.is_tombstoned(other.self());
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
    const auto removal = removed_at_.find(observer.snapshot().self());
    if (up && removal != removed_at_.end() && started_at_[up->member.unique_address()] > removal->second) {
        outcome_.had_revival = true;
        journal_.note(name_of(observer) + " is revived:" + views());
    }
}

void MembershipWatch::sample() {
    bool has_member = false;
    std::vector<DaemonSnapshot> calm;
    for (const std::size_t machine : world_.running()) {
        DaemonSnapshot view = world_[machine].snapshot();
        if (!is_up(view)) continue;
        has_member = has_member || !has_machine(east_, machine);
        if (!world_[machine].is_frozen() && misses_nobody(view)) calm.push_back(std::move(view));
    }
    if (!has_member && !std::exchange(outcome_.had_no_member, true)) journal_.note("no member is left");

    calm_sides_for_ = has_disjoint_pair(calm) ? calm_sides_for_ + sample_interval : Millis{};
    if (calm_sides_for_ > calm_sides_max && !std::exchange(outcome_.had_calm_sides, true))
        journal_.note("two sides are calm:" + views());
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
            const std::optional<std::size_t> host = world_.find(member.address());
            text += ' ' + (host ? std::to_string(*host) : member.address().to_string()) + ':';
            text += to_string(member.status());
            if (!view.state->latest().reachability().is_reachable(member.unique_address())) text += '?';
        }
        text += " ]";
    }
    return text;
}

} // namespace muster::histories
