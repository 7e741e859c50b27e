// SPDX-License-Identifier: Apache-2.0
// Why the cluster is not converged, and what its leader waits for.
#include <muster/cluster/core/report.hpp>

#include "data_center_outage.hpp"
#include "leadership.hpp"
#include "listed.hpp"
#include <algorithm>
#include <map>

namespace muster {
namespace {

std::string short_name(const UniqueAddress& node) { return node.address().host_port(); }

std::string numbered(std::size_t n, std::string_view what) {
    return std::to_string(n) + " " + std::string(what) + (n == 1 ? "" : "s");
}

} // namespace

std::string ConvergenceReport::to_string() const {
    std::string out = converged ? "converged" : "not converged";
    out += leader ? ", leader " + short_name(*leader) : ", no leader";
    if (!not_seen.empty()) out += "; not seen by " + listed(not_seen, short_name);
    if (!unreachable.empty())
        out += "; unreachable " + listed(unreachable, [](const UnreachableReport& u) {
                   return short_name(u.node) + " (" + std::string(muster::to_string(u.status)) +
                          ", reported by " + listed(u.observers, short_name) +
                          (u.others.empty() ? "" : ", not " + listed(u.others, short_name)) +
                          (u.blocks ? ", blocks)" : ")");
               });
    for (const std::string& reason : leader_waits_for) out += "; " + reason;
    if (!resolver_waits_for.empty()) out += "; " + resolver_waits_for;
    if (!bootstrap_waits_for.empty()) out += "; the bootstrap waits: " + bootstrap_waits_for;
    if (!bootstrap_holds.empty())
        out += "; the bootstrap is held by " + listed(bootstrap_holds, [](const BootstrapHold& hold) {
                   return hold.node.host_port() + " (" + hold.reason + (hold.advice.empty() ? "" : ": ") +
                          hold.advice + ')';
               });
    return out;
}

namespace {

std::vector<UnreachableReport> unreachable_members(const MembershipState& state,
                                                   std::span<const UniqueAddress> not_waited_for) {
    const Gossip& gossip = state.latest();
    const std::vector<UniqueAddress> blocking = state.convergence_blocking_unreachable(not_waited_for);
    std::map<UniqueAddress, std::vector<UniqueAddress>> observers;
    for (const Reachability::Record& row : gossip.reachability().records())
        if (row.status != ReachabilityStatus::Reachable) observers[row.subject].push_back(row.observer);
    std::vector<UnreachableReport> all;
    for (const UniqueAddress& node : gossip.reachability().all_unreachable_or_terminated()) {
        const Member* m = gossip.find(node);
        if (m == nullptr) continue;
        all.push_back({node,
                       m->status(),
                       gossip.reachability().status(node),
                       std::move(observers[node]),
                       {},
                       std::ranges::binary_search(blocking, node)});
    }
    return all;
}

/// Of the own data center's voters that are or have been Up, and are not on their way out.
struct VoterCounts {
    std::size_t all = 0;
    std::size_t reachable = 0;
    std::size_t confirming = 0; ///< have seen this state
};

VoterCounts count_voters(const MembershipState& state, std::span<const UnreachableReport> unreachable) {
    const Gossip& gossip = state.latest();
    const auto is_counted = [&state](const Member& m) {
        return state.is_own_dc(m) && m.is_voting() && m.status() != MemberStatus::Joining &&
               m.status() != MemberStatus::WeaklyUp && !skip_unreachable.contains(m.status());
    };
    const auto is_on_this_side = [&](const UniqueAddress& node) {
        return node == state.self || gossip.reachability().is_reachable(node);
    };
    VoterCounts voters;
    for (const Member& m : gossip.members()) {
        if (!is_counted(m)) continue;
        ++voters.all;
        if (gossip.seen_by(m.unique_address())) ++voters.confirming;
    }
    voters.reachable = voters.all;
    for (const UnreachableReport& u : unreachable)
        if (u.blocks && u.node != state.self && is_counted(*gossip.find(u.node)) &&
            std::ranges::any_of(u.observers, is_on_this_side))
            --voters.reachable;
    return voters;
}

/// An operator who downs the unreachable members from the smaller side of a split makes a second cluster.
void advise_on_unreachable(ConvergenceReport& r, const MembershipState& state) {
    if (std::ranges::none_of(r.unreachable, &UnreachableReport::blocks)) return;
    const VoterCounts voters = count_voters(state, r.unreachable);
    const std::string caution =
        "down a member only if its process is known to be off, or two clusters can result";
    if (voters.all != 0 && 2 * voters.reachable <= voters.all) {
        r.leader_waits_for.push_back("no majority: this side has " + std::to_string(voters.reachable) +
                                     " of " + numbered(voters.all, "voting member") +
                                     ", and the others may still run; " + caution);
        return;
    }
    // A small side of a large cluster monitors only some of the members that it has lost.
    if (voters.all != 0 && 2 * voters.confirming <= voters.all)
        r.leader_waits_for.push_back("most voting members have yet to confirm this view; until then, " +
                                     caution);
    std::vector<UniqueAddress> blocking;
    for (const UnreachableReport& u : r.unreachable)
        if (u.blocks) blocking.push_back(u.node);
    r.leader_waits_for.push_back(listed(blocking, short_name) + " must be downed or become reachable");
}

} // namespace

ConvergenceReport Leadership::report(std::span<const UniqueAddress> excused,
                                     std::vector<UniqueAddress> expired, bool is_leave_held) const {
    const MembershipState& state = *core_.membership();
    ConvergenceReport r;
    r.converged = state.convergence(excused);
    r.leader = state.leader();
    r.self_is_leader = r.leader == core_.self();
    r.not_converged_ticks = not_converged_ticks_;
    r.not_seen = state.convergence_unseen(excused);
    r.unreachable = unreachable_members(state, excused);
    explain_waiting(r, std::move(expired), is_leave_held);
    return r;
}

void Leadership::explain_waiting(ConvergenceReport& r, std::vector<UniqueAddress> expired,
                                 bool is_leave_held) const {
    const ClusterSettings& settings = core_.settings();
    std::size_t joins = 0;
    std::size_t leavers = 0;
    std::size_t exiting = 0;
    std::size_t downed = 0;
    for (const Member& m : own_dc_members(*core_.membership())) {
        joins += m.status() == MemberStatus::Joining || m.status() == MemberStatus::WeaklyUp ? 1 : 0;
        leavers += m.status() == MemberStatus::Leaving ? 1 : 0;
        exiting += m.status() == MemberStatus::Exiting ? 1 : 0;
        downed += m.status() == MemberStatus::Down ? 1 : 0;
    }
    const LeaderActions actions = core_.membership()->leader_actions(inputs(std::move(expired)));
    const bool would_admit =
        std::ranges::any_of(actions.changed, [](const Member& m) { return m.status() == MemberStatus::Up; });
    const std::string until_converged = r.converged ? "" : " for convergence";
    const auto say = [&](std::string text) { r.leader_waits_for.push_back(std::move(text)); };
    if (const auto outage = outage_of_joiner(*core_.membership())) return say(outage->advice());
    // management/problems.cpp looks for "cannot be admitted" and "waiting for min-members".
    if (joins != 0 && core_.is_preparing_for_shutdown()) {
        say(numbered(joins, "joining member") + " cannot be admitted: the cluster is preparing for shutdown");
    } else if (joins != 0 && !would_admit) {
        say(numbered(joins, "joining member") + " waiting for min-members " +
            std::to_string(settings.min_nr_of_members) +
            (settings.role_min_nr_of_members.empty() ? "" : " and the minimum of each role"));
    } else if (joins != 0 && !r.converged) {
        say(numbered(joins, "joining member") + " waiting" + until_converged);
    }
    if (leavers != 0 && !r.converged) say(numbered(leavers, "leaving member") + " waiting" + until_converged);
    if (is_leave_held) say("this node cannot leave while a member is unreachable");
    if (exiting != 0)
        say(numbered(exiting, "exiting member") + " waiting for exit confirmation or to become unreachable");
    if (downed != 0)
        say(numbered(downed, "downed member") + " waiting to become unreachable" + until_converged);
    advise_on_unreachable(r, *core_.membership());
}

} // namespace muster
