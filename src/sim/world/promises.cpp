// SPDX-License-Identifier: Apache-2.0
#include "promises.hpp"

#include "failover_scenario.hpp"
#include <algorithm>
#include <muster/cluster/sbr/settings.hpp>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;
using Kind = Fault::Kind;

/// The time that a node needs to leave, restart and join, if its name resolves.
constexpr Duration replaced_within = 25s;

bool has_kind(const Scenario& s, Kind kind) { return std::ranges::count(s.faults, kind, &Fault::kind) != 0; }

/// Both sides of a clean partition notice it at about the same time, if each node monitors all others.
/// Brief stalls before it raise the local health score, which must not extend a loser's life.
bool losers_stop_in_time(const Scenario& s) {
    if (!votes(s) || s.nodes > 10 || s.stable_after < SbrSettings::recommended_stable_after(s.nodes))
        return false;
    if (s.faults.empty()) return false;
    const Fault& cut = s.faults.back();
    const bool is_clean_cut = cut.kind == Kind::Partition && cut.others.empty() && cut.at >= formed_by &&
                              cut.length >= 3 * s.stable_after + 10s;
    return is_clean_cut && std::all_of(s.faults.begin(), s.faults.end() - 1, [&](const Fault& fault) {
               return fault.kind == Kind::Stutter && Duration(fault.amount) <= 1s &&
                      fault.at + fault.length <= cut.at;
           });
}

bool ends_before_all_cuts(const Scenario& s, const Fault& pause) {
    return std::ranges::all_of(s.faults, [&](const Fault& other) {
        return other.kind == Kind::Pause || other.at >= pause.at + pause.length;
    });
}

/// With the guard, a removed node stops in time whatever the links do. It must notice a failure within a
/// quarter of stable-after, which the default allows for, and its process must run.
bool guard_stops_losers_in_time(const Scenario& s) {
    if (!spares_quorum(s) || !s.unstable_guard || s.stable_after < SbrSettings{}.stable_after) return false;
    return std::ranges::all_of(s.faults, [&](const Fault& fault) {
        switch (fault.kind) {
        case Kind::Start:
        case Kind::Crash:
        case Kind::PowerOff:
        case Kind::Leave:
        case Kind::Reset:
        case Kind::Partition:
        case Kind::OneWay:
        case Kind::FlipFlop:
        case Kind::Blackout:
        case Kind::Heal: return true;
        // A process that resumes before the first cut has missed nothing that it must stop for.
        case Kind::Pause:
            return is_brief_outage(fault) ||
                   (fault.length < s.stable_after && ends_before_all_cuts(s, fault));
        default: return false;
        }
    });
}

/// Whether nodes only start, or are replaced one at a time. Another seed then always answers.
bool is_rolling_update(const Scenario& s) {
    Duration stale{};
    for (const Fault& fault : s.faults)
        if (fault.kind == Kind::StaleDns) stale = std::max(stale, fault.length);
    Duration replaced = formed_by;
    for (const Fault& fault : s.faults) {
        if (fault.kind == Kind::StaleDns || (fault.kind == Kind::Start && !has_kind(s, Kind::Leave)))
            continue;
        if (fault.kind != Kind::Leave || fault.nodes.size() != 1 || fault.length == 0s || fault.at < replaced)
            return false;
        replaced = fault.at + fault.length + stale + replaced_within;
    }
    return true;
}

/// Whether too few nodes can restart to form a cluster of their own.
bool restarts_are_too_few(const Scenario& s) {
    const std::size_t safe = s.protected_nodes().size();
    return safe != 0 && s.nodes - safe < s.bootstrap_expect && 2 * s.bootstrap_expect > s.nodes;
}

} // namespace

bool votes(const Scenario& s) {
    return s.strategy != "none" && s.strategy != "down-all" && s.strategy != "lease-majority";
}

bool spares_quorum(const Scenario& s) { return votes(s) && !s.classic; }

bool has_down_all_guard(const Scenario& s) { return s.unstable_guard && !spares_quorum(s); }

bool is_brief_outage(const Fault& fault) {
    return (fault.kind == Kind::Pause || fault.kind == Kind::Partition) && fault.nodes.size() == 1 &&
           fault.others.empty() && fault.length <= brief_outage_max;
}

bool is_aimed(const Scenario& s) {
    return std::ranges::any_of(
        s.faults, [](const Fault& fault) { return fault.lead || fault.after_hand_over || fault.in_phase; });
}

bool is_one_survivable_outage(const Scenario& s) {
    if (s.faults.size() != 1 || s.faults[0].at < formed_by) return false;
    const Fault& fault = s.faults[0];
    switch (fault.kind) {
    case Kind::Partition:
    case Kind::OneWay:
    case Kind::Blackout: {
        const bool leaves_no_majority =
            fault.kind == Kind::Blackout && 2 * fault.nodes.size() >= s.nodes && s.data_centers == 1;
        return fault.length + outage_headroom <= s.stable_after &&
               (leaves_no_majority || fault.length <= spared_by_early_verdicts(s));
    }
    case Kind::Freeze: {
        for (std::size_t node = 0; node < s.nodes; ++node)
            if (std::ranges::count(fault.nodes, node) == 0) return false;
        // For the nodes that run, the staggered ends are an outage of the others.
        const auto steps = std::ssize(fault.nodes) - 1 + std::ssize(fault.others);
        // A node that resumes waits half of stable-after for the others, and a probe takes up to a second.
        const Duration resuming = std::ssize(fault.others) * Duration(fault.amount);
        return steps * Duration(fault.amount) + outage_headroom <= s.stable_after &&
               resuming + 1s <= s.stable_after / 2 &&
               std::ssize(fault.nodes) / 2 * Duration(fault.amount) <= spared_by_early_verdicts(s);
    }
    default: return false;
    }
}

void expect_split_brain_promises(const Scenario& s, Checker& checker) {
    if (s.corrupts()) return;
    if (votes(s) && !has_kind(s, Kind::Down)) checker.expect_one_survivor();
    if (losers_stop_in_time(s) || guard_stops_losers_in_time(s)) checker.expect_removal_margin();
    if (s.supervisor == 0s) return;
    checker.expect_merge();
    if (is_rolling_update(s) || restarts_are_too_few(s)) checker.expect_one_bootstrap();
}

} // namespace muster::sim
