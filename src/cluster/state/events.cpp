// SPDX-License-Identifier: Apache-2.0
#include <muster/cluster/state/events.hpp>

#include "base/ensure.hpp"
#include "base/sorted_vector.hpp"
#include "credibility.hpp"
#include "differences.hpp"
#include <algorithm>
#include <array>
#include <iterator>
#include <muster/cluster/state/membership.hpp>
#include <optional>
#include <utility>

namespace muster {
namespace {

/// In the order of ClusterEvent.
constexpr std::array<std::string_view, std::variant_size_v<ClusterEvent>> event_names{
    "MemberJoined",
    "MemberWeaklyUp",
    "MemberUp",
    "MemberLeft",
    "MemberExited",
    "MemberDowned",
    "MemberPreparingForShutdown",
    "MemberReadyForShutdown",
    "MemberRemoved",
    "UnreachableMember",
    "ReachableMember",
    "UnreachableDataCenter",
    "ReachableDataCenter",
    "LeaderChanged",
    "RoleLeaderChanged",
    "Convergence",
    "ClusterShuttingDown",
    "MemberTombstonesChanged",
    "SeenChanged",
    "ReachabilityChanged"};

/// Up to this many roles are looked up one by one; each look-up ends at the role's leader. Beyond it one pass
/// over all members finds all leaders.
constexpr std::size_t roles_looked_up_max = 8;
/// About leaders, reachability and convergence. Room for them saves moving an event for each member.
constexpr std::size_t later_events_expected = 8;

ClusterEvent event_of_status(const Member& m) {
    switch (m.status()) {
    case MemberStatus::Joining: return MemberJoined{m};
    case MemberStatus::WeaklyUp: return MemberWeaklyUp{m};
    case MemberStatus::Up: return MemberUp{m};
    case MemberStatus::Leaving: return MemberLeft{m};
    case MemberStatus::Exiting: return MemberExited{m};
    case MemberStatus::Down: return MemberDowned{m};
    case MemberStatus::PreparingForShutdown: return MemberPreparingForShutdown{m};
    case MemberStatus::ReadyForShutdown: return MemberReadyForShutdown{m};
    case MemberStatus::Removed: break;
    }
    MUSTER_ENSURE(m.status() != MemberStatus::Removed, "a gossip holds no Removed member");
    return MemberRemoved{m, MemberStatus::Removed};
}

void add_reachability_events(const Reachability& old_reach, const Reachability& new_reach,
                             const MembershipState& after, std::vector<ClusterEvent>& events) {
    for (const UniqueAddress& node : new_reach.all_unreachable_or_terminated()) {
        const Member* member = after.latest().find(node);
        if (member != nullptr && node != after.self && old_reach.is_reachable(node))
            events.emplace_back(UnreachableMember{*member});
    }
    for (const UniqueAddress& node : old_reach.all_unreachable()) {
        const Member* member = after.latest().find(node);
        if (member != nullptr && node != after.self && new_reach.is_reachable(node))
            events.emplace_back(ReachableMember{*member});
    }
}

bool believes_all_records(const MembershipState& state) {
    if (!may_have_joiners_record(state.latest().reachability(), state.members())) return true;
    return std::ranges::all_of(
        state.latest().reachability().records(),
        [&](const Reachability::Record& record) { return is_credible(record, state.latest(), state.self); });
}

/// One comparison of two states. Each step appends its group of events; the order of the calls in run() is
/// the order of protocol.md §14.1.
class Diff {
public:
    Diff(const MembershipState& before, const MembershipState& after) : before_(before), after_(after) {}

    std::vector<ClusterEvent> run() && {
        // Most installed states differ in `seen` only; then no other event is possible.
        const bool same_members = before_.members().data() == after_.members().data();
        const bool same_reachability = old().reachability() == now().reachability();
        tombstones();
        if (!same_members) members();
        if (!same_members || !same_reachability) {
            add_reachability_events(before_.dc_reach_no_outside(), after_.dc_reach_no_outside(), after_,
                                    events_);
            data_centers();
            leader();
            role_leaders();
        }
        seen();
        if (!same_reachability) events_.emplace_back(ReachabilityChanged{now().reachability()});
        return std::move(events_);
    }

private:
    const Gossip& old() const noexcept { return before_.latest(); }
    const Gossip& now() const noexcept { return after_.latest(); }

    void tombstones() {
        if (old().tombstones().data() == now().tombstones().data() ||
            std::ranges::equal(old().tombstones(), now().tombstones()))
            return;
        events_.emplace_back(MemberTombstonesChanged{{now().tombstones().begin(), now().tombstones().end()}});
    }

    void members() {
        std::vector<const Member*> changes; // published after all removals
        for_each_difference(old().members(), now().members(), &Member::unique_address,
                            [&](const Member* was, const Member* is) {
                                if (is == nullptr) {
                                    auto removed = was->copy_with_status(MemberStatus::Removed);
                                    MUSTER_ENSURE(removed.has_value(), "every status may become Removed");
                                    events_.emplace_back(MemberRemoved{*std::move(removed), was->status()});
                                } else if (was == nullptr || was->status() != is->status() ||
                                           was->up_number() != is->up_number()) {
                                    changes.push_back(is);
                                }
                            });
        events_.reserve(events_.size() + changes.size() + later_events_expected);
        for (const Member* const member : changes) events_.push_back(event_of_status(*member));
    }

    void data_centers() {
        const auto old_names = before_.unreachable_data_centers();
        const auto new_names = after_.unreachable_data_centers();
        for (const auto& name : new_names) {
            if (!std::ranges::binary_search(old_names, name))
                events_.emplace_back(UnreachableDataCenter{name});
        }
        for (const auto& name : old_names) {
            if (!std::ranges::binary_search(new_names, name)) events_.emplace_back(ReachableDataCenter{name});
        }
    }

    void leader() {
        auto from = before_.leader();
        auto to = after_.leader();
        if (from != to) events_.emplace_back(LeaderChanged{std::move(from), std::move(to)});
    }

    /// A role's leader depends only on the members that have the role and on whether they are reachable.
    /// Returns the sorted roles for which either has changed, or nullopt when any role may be affected.
    std::optional<std::vector<std::string_view>> affected_roles() const {
        if (before_.self != after_.self || before_.self_data_center != after_.self_data_center)
            return std::nullopt;
        std::vector<std::string_view> roles;
        const auto add_roles_of = [&](const Member* m) {
            if (m == nullptr || !after_.is_own_dc(*m)) return true;
            for (const std::string& role : m->borrowed_roles()) sorted_insert(roles, std::string_view{role});
            return roles.size() <= roles_looked_up_max;
        };
        const auto add_changed = [&](const Member* was, const Member* is) {
            return (was != nullptr && is != nullptr && was->same_content(*is)) ||
                   (add_roles_of(was) && add_roles_of(is));
        };
        if (!all_differences(old().members(), now().members(), &Member::unique_address, add_changed))
            return std::nullopt;
        std::vector<UniqueAddress> flipped;
        std::ranges::set_symmetric_difference(before_.dc_reach().all_unreachable_or_terminated(),
                                              after_.dc_reach().all_unreachable_or_terminated(),
                                              std::back_inserter(flipped));
        for (const UniqueAddress& node : flipped)
            if (!add_roles_of(now().find(node))) return std::nullopt;
        return roles;
    }

    void role_leaders() {
        const auto roles = affected_roles();
        if (!roles) return all_role_leaders();
        for (const std::string_view role : *roles) {
            auto leader = after_.role_leader(role);
            if (leader != before_.role_leader(role))
                events_.emplace_back(RoleLeaderChanged{std::string{role}, std::move(leader)});
        }
    }

    void all_role_leaders() {
        const auto old_leaders = before_.role_leaders();
        const auto new_leaders = after_.role_leaders();
        auto left = old_leaders.begin();
        auto right = new_leaders.begin();
        while (left != old_leaders.end() || right != new_leaders.end()) {
            if (right == new_leaders.end() || (left != old_leaders.end() && left->first < right->first)) {
                if (left->second) events_.emplace_back(RoleLeaderChanged{left->first, std::nullopt});
                ++left;
                continue;
            }
            const bool known = left != old_leaders.end() && left->first == right->first;
            if (right->second != (known ? left->second : std::nullopt))
                events_.emplace_back(RoleLeaderChanged{right->first, right->second});
            if (known) ++left;
            ++right;
        }
    }

    void seen() {
        const bool was_converged = before_.convergence();
        const bool converged = after_.convergence();
        const bool same_members = before_.members().data() == after_.members().data();
        const bool same_seen = same_members ? old().overview().seen == now().overview().seen
                                            : old().seen_digest() == now().seen_digest() &&
                                                  old().seen_nodes() == now().seen_nodes();
        if (!same_seen || was_converged != converged)
            events_.emplace_back(SeenChanged{converged, now().seen_nodes()});
        if (was_converged != converged) events_.emplace_back(Convergence{converged});
    }

    const MembershipState& before_;
    const MembershipState& after_;
    std::vector<ClusterEvent> events_;
};

} // namespace

std::string_view name_of(const ClusterEvent& event) noexcept {
    return event.valueless_by_exception() ? std::string_view{"?"} : event_names[event.index()];
}

const Member* member_of(const ClusterEvent& event) noexcept {
    return std::visit(
        [](const auto& e) -> const Member* {
            if constexpr (requires { e.member; })
                return &e.member;
            else
                return nullptr;
        },
        event);
}

std::vector<ClusterEvent> diff_events(const MembershipState* before, const MembershipState* after) {
    if (before == after) return {};
    // The empty state takes self and data center from the other one.
    const auto empty_like = [](const MembershipState& s) {
        return MembershipState{s.self, s.self_data_center, std::make_shared<const Gossip>(),
                               s.cross_dc_connections};
    };
    if (before == nullptr) return Diff{empty_like(*after), *after}.run();
    if (after == nullptr) return Diff{*before, empty_like(*before)}.run();
    return Diff{*before, *after}.run();
}

std::vector<ClusterEvent> credible_events(const MembershipState* before, const MembershipState& after,
                                          std::vector<ClusterEvent> events) {
    const bool is_unchanged = before != nullptr && before->members().data() == after.members().data() &&
                              before->latest().reachability() == after.latest().reachability();
    if (is_unchanged || (believes_all_records(after) && (before == nullptr || believes_all_records(*before))))
        return events;

    const auto believed = [](const MembershipState& state) {
        return credible_records(state, state.dc_reach_no_outside());
    };
    std::vector<ClusterEvent> changes;
    add_reachability_events(before != nullptr ? believed(*before) : Reachability{}, believed(after), after,
                            changes);

    std::erase_if(events, [](const ClusterEvent& event) {
        return std::holds_alternative<UnreachableMember>(event) ||
               std::holds_alternative<ReachableMember>(event);
    });
    const auto place = std::ranges::find_if(events, [](const ClusterEvent& event) {
        return member_of(event) == nullptr && !std::holds_alternative<MemberTombstonesChanged>(event);
    });
    events.insert(place, changes.begin(), changes.end());
    return events;
}

} // namespace muster
