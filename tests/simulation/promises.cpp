// SPDX-License-Identifier: Apache-2.0
#include "promises.hpp"

#include "node/common/restart_policy.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <muster/cluster/sbr/settings.hpp>
#include <numeric>
#include <utility>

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
    if (!votes(s) || !s.unstable_guard || s.stable_after < SbrSettings{}.stable_after) return false;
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
        case Kind::Reject:
        case Kind::ProxyRestart: return s.orchestrated;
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

/// Whether a single surviving member prevents a bootstrap, as with the settings of the production guide.
bool bootstrap_excludes_survivors(const Scenario& s) {
    return s.manual_bootstrap || s.bootstrap_expect_all ||
           (s.bootstrap_expect == s.nodes && std::ranges::none_of(s.faults, &Fault::new_address));
}

/// Brief outages come one at a time, and together stay below stable-after.
constexpr Duration between_outages_min = 1s;

constexpr Duration all_outages_max = 15s;

bool has_default_resolver(const Scenario& s) {
    return s.strategy == SbrSettings{}.strategy && s.stable_after == SbrSettings{}.stable_after &&
           s.unstable_guard && s.detection == "lan" && s.role.empty() &&
           (s.failover_after == 0s || s.failover_after == RestartPolicy::default_failover_after) &&
           (s.crash_after == 0s || s.crash_after == RestartPolicy::default_crash_after);
}

/// Whether the first members that are spared outnumber all processes that end, joiners included. Node 0 has
/// the lowest address, which wins a tie.
bool spared_are_quorum(const Scenario& s) {
    std::vector<std::size_t> spared = spared_nodes(s);
    std::size_t ended = 0;
    for (const Fault& fault : s.faults) {
        if (ends_process(fault)) ended += fault.nodes.size();
        if (fault.kind == Fault::Kind::Start)
            for (const std::size_t joiner : fault.nodes) std::erase(spared, joiner);
    }
    return spared.size() > ended || (spared.size() == ended && !spared.empty() && spared.front() == 0);
}

} // namespace

bool votes(const Scenario& s) {
    return s.strategy != "none" && s.strategy != "down-all" && s.strategy != "lease-majority";
}

bool has_down_all_guard(const Scenario& s) { return s.unstable_guard && !votes(s); }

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
    if (bootstrap_excludes_survivors(s) || is_rolling_update(s) || restarts_are_too_few(s) ||
        remembers_its_cluster(s))
        checker.expect_one_bootstrap();
}

bool remembers_its_cluster(const Scenario& s) {
    const auto replaces_process = [](const Fault& fault) {
        using enum Fault::Kind;
        return ends_process(fault) || fault.kind == RollingRestart || fault.kind == Down ||
               fault.kind == Foreign || fault.kind == CrashLoop || fault.kind == Rollout ||
               fault.kind == ScaleIn;
    };
    // With discovery, a new process may bootstrap too.
    return s.rejoin && !s.discovery && std::ranges::none_of(s.faults, replaces_process);
}

bool allows_failover_after(const Scenario& s) {
    return votes(s) && s.failover_after < s.stable_after &&
           s.failover_after >= (s.detection == "wan" ? 2500ms : 100ms);
}

bool allows_crash_after(const Scenario& s) {
    return votes(s) && s.crash_after >= 1s && s.crash_after < s.stable_after;
}

Duration crash_after_of(const Scenario& s, std::size_t replica) {
    return s.crash_mixed && replica % 2 == 0 ? Duration{} : s.crash_after;
}

Duration spared_by_early_verdicts(const Scenario& s) {
    if (s.failover_after == 0s) return Duration::max();
    if (s.failover_after < 1s) return s.failover_after / 2;
    return s.failover_after - (s.detection == "local" ? 900ms : 500ms);
}

const Fault* the_broken_link(const Scenario& s) {
    if (s.faults.size() != 2 || s.nodes < 3 || s.data_centers != 1 || !s.role.empty() ||
        s.strategy != "keep-majority" || s.distance != Scenario::Distance::Lan)
        return nullptr;
    const Fault& tells = s.faults[0];
    const Fault& cut = s.faults[1];
    const bool is_link = (cut.kind == Fault::Kind::Partition || cut.kind == Fault::Kind::OneWay) &&
                         cut.nodes.size() == 1 && cut.others.size() == 1 && cut.nodes != cut.others;
    if (!is_link || tells.kind != Fault::Kind::Flood) return nullptr;
    const Duration decided = cut.at + broken_link_decided_within(s);
    const bool is_used = tells.nodes == std::vector{cut.nodes[0], cut.others[0]} && tells.at <= cut.at &&
                         tells.at + tells.length >= decided;
    return is_used && cut.at >= 20s && cut.at + cut.length >= decided ? &cut : nullptr;
}

/// The stall, the slowest detector, stable-after at the worst local health, the vote and the shutdown.
Duration broken_link_decided_within(const Scenario& s) { return s.stable_after * 5 / 4 + 30s; }

bool ends_process(const Fault& fault) {
    using enum Fault::Kind;
    return fault.kind == Crash || fault.kind == PowerOff || fault.kind == Leave;
}

bool names_two_nodes(const Fault& fault) {
    using enum Fault::Kind;
    return fault.kind == Down || fault.kind == Flood || fault.kind == Stuck;
}

Scenario voters_only(Scenario s) {
    if (s.non_voting == 0) return s;
    s.nodes -= std::exchange(s.non_voting, 0);
    const auto is_gateway = [&s](std::size_t node) { return node >= s.nodes; };
    std::vector<Fault> faults;
    for (Fault& fault : s.faults) {
        const bool had_others = !fault.others.empty() && fault.kind != Fault::Kind::Leave;
        std::erase_if(fault.nodes, is_gateway);
        std::erase_if(fault.others, is_gateway);
        if (fault.nodes.size() < (names_two_nodes(fault) ? 2U : 1U) || (had_others && fault.others.empty()))
            continue;
        const bool is_cut = fault.kind == Fault::Kind::Partition || fault.kind == Fault::Kind::Reject ||
                            fault.kind == Fault::Kind::OneWay;
        if (is_cut && fault.nodes.size() + fault.others.size() == s.nodes) fault.others.clear();
        faults.push_back(std::move(fault));
    }
    s.faults = std::move(faults);
    return s;
}

bool is_survivable_unrest(const Scenario& s) {
    const bool is_plain = s.data_centers == 1 && s.non_voting == 0 && s.distance == Scenario::Distance::Lan &&
                          s.supervisor == 0s && s.shards == 0 && !s.fleet && !is_aimed(s);
    if (!is_plain || !has_default_resolver(s)) return false;
    Duration next_outage{};
    Duration all_outages{};
    for (const Fault& fault : s.faults) {
        if (fault.at < formed_by) return false;
        if (ends_process(fault)) continue;
        if (fault.kind == Fault::Kind::Start) {
            if (std::ranges::min(fault.nodes) < s.seed_nodes) return false;
            continue;
        }
        if (!is_brief_outage(fault) || fault.length > spared_by_early_verdicts(s) || fault.at < next_outage)
            return false;
        next_outage = fault.at + fault.length + between_outages_min;
        all_outages += fault.length;
    }
    return all_outages <= all_outages_max && spared_are_quorum(s);
}

std::vector<std::size_t> spared_nodes(const Scenario& s) {
    std::vector<std::size_t> nodes(s.nodes);
    std::iota(nodes.begin(), nodes.end(), std::size_t{0});
    for (const Fault& fault : s.faults)
        if (ends_process(fault))
            for (const std::size_t node : fault.nodes) std::erase(nodes, node);
    return nodes;
}

void check_dead_are_removed(World& world) {
    for (const std::size_t node : world.running()) {
        const auto snapshot = world[node].snapshot();
        for (const Member& member : snapshot.members()) {
            const auto machine = world.find(member.address());
            if (machine && world[*machine].running() &&
                world[*machine].daemon().unique_address() == member.unique_address())
                continue;
            world.checker().report("dead-not-removed",
                                   fmt::format("node {} still has {} as {}, although its process has ended",
                                               node, member.unique_address().to_string(),
                                               to_string(member.status())));
        }
    }
}

} // namespace muster::sim
