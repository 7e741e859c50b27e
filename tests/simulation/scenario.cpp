// SPDX-License-Identifier: Apache-2.0
#include "scenario.hpp"

#include "promises.hpp"
#include "runner/orchestrator.hpp"
#include "workload.hpp"
#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <muster/cluster/protocol/settings.hpp>
#include <muster/cluster/sbr/settings.hpp>
#include <numeric>
#include <utility>

namespace muster::sim {
namespace {

using Kind = Fault::Kind;
using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr std::array kind_names = {
    std::pair{Kind::Start, std::string_view("start")},
    std::pair{Kind::Crash, std::string_view("crash")},
    std::pair{Kind::PowerOff, std::string_view("power-off")},
    std::pair{Kind::Leave, std::string_view("leave")},
    std::pair{Kind::Pause, std::string_view("pause")},
    std::pair{Kind::Stutter, std::string_view("stutter")},
    std::pair{Kind::ClockDrift, std::string_view("clock-drift")},
    std::pair{Kind::Partition, std::string_view("partition")},
    std::pair{Kind::OneWay, std::string_view("one-way")},
    std::pair{Kind::FlipFlop, std::string_view("flip-flop")},
    std::pair{Kind::Lossy, std::string_view("lossy")},
    std::pair{Kind::Slow, std::string_view("slow")},
    std::pair{Kind::Narrow, std::string_view("narrow")},
    std::pair{Kind::Corrupt, std::string_view("corrupt")},
    std::pair{Kind::Break, std::string_view("break")},
    std::pair{Kind::Reset, std::string_view("reset")},
    std::pair{Kind::RollingRestart, std::string_view("rolling-restart")},
    std::pair{Kind::Down, std::string_view("down")},
    std::pair{Kind::Stuck, std::string_view("stuck")},
    std::pair{Kind::Overload, std::string_view("overload")},
    std::pair{Kind::Flood, std::string_view("flood")},
    std::pair{Kind::ProxyRestart, std::string_view("proxy-restart")},
    std::pair{Kind::ProxyStall, std::string_view("proxy-stall")},
    std::pair{Kind::Reject, std::string_view("reject")},
    std::pair{Kind::Claimant, std::string_view("claimant")},
    std::pair{Kind::WrongAddress, std::string_view("wrong-address")},
    std::pair{Kind::Expiry, std::string_view("expiry")},
    std::pair{Kind::ClockOff, std::string_view("clock-off")},
    std::pair{Kind::Foreign, std::string_view("foreign")},
    std::pair{Kind::ForgedReset, std::string_view("forged-reset")},
    std::pair{Kind::Saturate, std::string_view("saturate")},
    std::pair{Kind::Busy, std::string_view("busy")},
    std::pair{Kind::Blackout, std::string_view("blackout")},
    std::pair{Kind::Freeze, std::string_view("freeze")},
    std::pair{Kind::StaleDns, std::string_view("stale-dns")},
    std::pair{Kind::Heal, std::string_view("heal")},
    std::pair{Kind::WorkerStall, std::string_view("worker-stall")},
    std::pair{Kind::SlowCpu, std::string_view("slow-cpu")},
    std::pair{Kind::DnsOutage, std::string_view("dns-outage")},
    std::pair{Kind::NoNewConnections, std::string_view("no-new-connections")},
    std::pair{Kind::NoDescriptors, std::string_view("no-descriptors")},
    std::pair{Kind::CompetingFlow, std::string_view("competing-flow")},
    std::pair{Kind::NarrowHost, std::string_view("narrow-host")},
    std::pair{Kind::CrashLoop, std::string_view("crash-loop")},
    std::pair{Kind::Rollout, std::string_view("rollout")},
    std::pair{Kind::ScaleIn, std::string_view("scale-in")},
    std::pair{Kind::Starve, std::string_view("starve")},
};

/// No silence shorter than this leads to a decision. The detectors notice it, and withdraw their records
/// before a resolver acts, unless that is quick or counts changes.
Duration harmless_max(const Scenario& s) {
    const bool is_quick = s.stable_after < seconds(3) || has_down_all_guard(s);
    const milliseconds patient{!is_quick ? 1500 : s.detection == "local" ? 50 : 300};
    return std::min<Duration>(patient, spared_by_early_verdicts(s));
}

/// Silences that every detector takes for death, whatever regular history it has: with samples between
/// nothing and a second their mean is at most 1 s, their deviation at most 0.5 s, and phi reaches 8 after
/// mean + 3 s + 5.6 deviations (protocol.md §12.5).
constexpr Duration outage_min = seconds(10);
/// Up to this many, all nodes monitor each other (protocol.md §12.8).
constexpr std::size_t all_monitored_max = 10;

/// After a longer outage everything that follows from it is over before the absent nodes return: detection by
/// silence (6 s at most), evidence, the resolver's stable time, its tick, the removal.
Duration settled_min(const Scenario& s) { return s.stable_after + seconds(22); }

/// A century, in hours.
constexpr std::int64_t clock_off_max = 876'000;

/// Between two resets a connection has to carry a heartbeat. A node whose links all break so often is silent
/// for most others at times, so half of them have to be spared.
constexpr Duration resets_apart_min = seconds(1);

/// A busy node still has the time for all that it says at rest, and to tell everybody of a change.
constexpr Duration busy_max = milliseconds(50);

/// Whether the fault can never cause a node to be downed, whatever else happens.
bool is_harmless(const Scenario& s, const Fault& m) {
    switch (m.kind) {
    case Kind::Start:
    case Kind::Reset:
    case Kind::Flood:
    case Kind::Saturate:
    case Kind::WorkerStall:
    case Kind::Claimant:
    case Kind::WrongAddress:
    case Kind::Expiry:
    case Kind::ClockOff: return true;
    case Kind::ForgedReset:
        return Duration(m.amount) >= resets_apart_min && !m.others.empty() && 2 * m.others.size() < s.nodes;
    case Kind::Stuck: // dialled anew before anybody but its ends notices (protocol.md §12.8)
        return s.stable_after >= seconds(3) && !has_down_all_guard(s);
    case Kind::ClockDrift: return std::abs(m.amount) <= 1'000'000;
    case Kind::CompetingFlow:
    case Kind::Slow: return m.amount <= 300'000'000;
    case Kind::Overload: return m.amount * static_cast<std::int64_t>(s.nodes) <= Duration(busy_max).count();
    case Kind::Busy: return Duration(m.amount) <= tolerated_handler_cost;
    case Kind::Narrow: return m.amount >= 1'000'000;
    case Kind::NarrowHost: return m.amount >= 1'000'000 * static_cast<std::int64_t>(s.nodes);
    case Kind::Lossy: return m.amount <= 20;
    case Kind::Stutter: return Duration(m.amount) <= harmless_max(s) / 2;
    case Kind::Pause:
    case Kind::Partition:
    case Kind::OneWay: return m.length <= harmless_max(s);
    default: return false;
    }
}

/// Whether its targets are either healthy or gone, in every view alike, when the resolvers decide: between
/// the two a member can be taken for indirectly connected, and takes healthy ones with it (protocol.md
/// §15.4).
bool is_clean(const Scenario& s, const Fault& m) {
    if (is_harmless(s, m)) return true;
    switch (m.kind) {
    case Kind::Crash:
    case Kind::PowerOff:
    case Kind::Leave:
    case Kind::StaleDns:
    case Kind::RollingRestart: return true;
    case Kind::Pause:
    case Kind::Foreign:
    case Kind::ProxyRestart:
    case Kind::ProxyStall: return m.length >= settled_min(s);
    case Kind::Partition:
    case Kind::Reject: return m.others.empty() && m.length >= settled_min(s);
    default: return false;
    }
}

/// Whether the fault cuts the links between two named groups, and no others.
bool is_partial_cut(const Fault& m) {
    return !m.others.empty() && (m.kind == Kind::Partition || m.kind == Kind::Reject ||
                                 m.kind == Kind::OneWay || m.kind == Kind::FlipFlop);
}

/// Whether the fault can cost only nodes that it names. A resolver that spares a quorum gives a returning
/// member the time to reconnect, so with it an outage may end at any time (protocol.md §15.5).
bool costs_only_its_nodes(const Scenario& s, const Fault& m) {
    const bool is_outage = m.kind == Kind::Pause || m.kind == Kind::Partition || m.kind == Kind::Reject ||
                           m.kind == Kind::Blackout || m.kind == Kind::Foreign;
    return is_clean(s, m) || (votes(s) && (is_outage || is_partial_cut(m)));
}

/// At most one death, and otherwise only nodes that leave for good: nothing that Pekko's guard could
/// take for instability (protocol.md §15.5).
bool is_one_death(const Scenario& s) {
    std::size_t deaths = 0;
    for (const Fault& m : s.faults) {
        if (is_harmless(s, m) || (m.kind == Kind::Leave && m.length == Duration::zero())) continue;
        if ((m.kind != Kind::Crash && m.kind != Kind::PowerOff) || m.length != Duration::zero()) return false;
        deaths += m.nodes.size();
    }
    return deaths <= 1;
}

/// In smaller clusters its accusers may be too few to tell it from those that it accuses.
constexpr std::size_t outvoted_min = 8;

/// Whether all that is wrong is one member's connection to the network: it hears little, or is heard by
/// nobody. Its own rows speak against it, so it goes alone (protocol.md §15.4).
bool is_one_sick(const Scenario& s) {
    const bool tells_apart = s.distance == Scenario::Distance::Lan && s.detection == "lan" &&
                             s.strategy == "keep-majority" && s.role.empty() && s.data_centers == 1 &&
                             s.nodes >= outvoted_min;
    const Fault* sick = nullptr;
    for (const Fault& m : s.faults) {
        if (is_harmless(s, m)) continue;
        const bool is_sickness =
            m.kind == Kind::Lossy || m.kind == Kind::FlipFlop || (m.kind == Kind::OneWay && m.others.empty());
        if (!is_sickness || m.nodes.size() != 1 || sick != nullptr) return false;
        sick = &m;
    }
    return tells_apart && sick != nullptr;
}

/// The machines that an uncertain strategy counts, by data center.
struct Side {
    std::size_t all = 0;
    std::size_t well = 0;
};

/// `gone`: who counts no more.
std::vector<Side> count_sides(const Scenario& s, const std::vector<bool>& lost,
                              const std::vector<bool>& gone) {
    std::vector<Side> sides(s.data_centers);
    for (std::size_t i = 0; i < s.nodes; ++i) {
        if ((!s.role.empty() && i % 2 != 0) || gone[i]) continue;
        Side& side = sides[i % s.data_centers];
        ++side.all;
        side.well += lost[i] ? 0 : 1;
    }
    return sides;
}

/// Whether the nodes that are not lost win every possible decision.
bool others_win(const Scenario& s, const std::vector<bool>& lost, const std::vector<bool>& gone) {
    const auto sides = count_sides(s, lost, gone);
    const auto each = [&](auto holds) { return std::ranges::all_of(sides, holds); };
    if (s.strategy == "keep-majority") return each([](const Side& side) { return 2 * side.well > side.all; });
    if (s.strategy == "static-quorum") {
        // The quorum is more than half of the initial nodes.
        const auto full =
            count_sides(s, std::vector<bool>(s.nodes, false), std::vector<bool>(s.nodes, false));
        return std::ranges::equal(sides, full,
                                  [](const Side& side, const Side& all) { return 2 * side.well > all.all; });
    }
    // The oldest and the referee are machine 0, which founds the cluster.
    if (s.strategy == "keep-oldest")
        return s.data_centers == 1 && !lost[0] && !gone[0] &&
               each([](const Side& side) { return side.well >= 2; });
    if (s.strategy == "keep-referee") return s.data_centers == 1 && !lost[0] && !gone[0];
    return false;
}

/// Whether the untouched win. Those that leave for good, and to whom nothing else happens, may still be
/// members or be gone when it is decided: it must hold either way (protocol.md §11.1).
bool untouched_win(const Scenario& s, const std::vector<bool>& touched) {
    std::vector<bool> leaves(s.nodes, false);
    std::vector<bool> lost(s.nodes, false);
    for (const Fault& m : s.faults) {
        const bool for_good = m.kind == Kind::Leave && m.length == Duration::zero();
        for (const std::size_t n : m.nodes) (for_good ? leaves : lost)[n] = true;
        if (is_partial_cut(m))
            for (const std::size_t n : m.others) lost[n] = true;
    }
    for (std::size_t i = 0; i < s.nodes; ++i) {
        lost[i] = lost[i] && touched[i];
        leaves[i] = leaves[i] && !lost[i];
    }
    return others_win(s, lost, std::vector<bool>(s.nodes, false)) && others_win(s, lost, leaves);
}

constexpr std::size_t scenario_io_loops_max = 16;

result<void> validate_io_loops(const Scenario& s) {
    if (s.io_loops > scenario_io_loops_max)
        return Error{
            Errc::invalid_argument, "io_loops", fmt::format("use 0 to {}", scenario_io_loops_max), {}};
    for (std::size_t i = 0; i < s.faults.size(); ++i) {
        const Fault& fault = s.faults[i];
        if (fault.io_loop && (fault.kind != Fault::Kind::Pause || *fault.io_loop >= s.io_loops))
            return Error{Errc::invalid_argument,
                         fmt::format("faults[{}].io_loop", i),
                         "use it with a pause, and a number below the scenario's io_loops",
                         {}};
    }
    return {};
}

} // namespace

std::string_view to_string(Fault::Kind kind) noexcept {
    for (const auto& [value, name] : kind_names)
        if (value == kind) return name;
    return {};
}

std::optional<Fault::Kind> parse_fault_kind(std::string_view text) noexcept {
    for (const auto& [value, name] : kind_names)
        if (name == text) return value;
    return std::nullopt;
}

bool Scenario::corrupts() const {
    return std::ranges::any_of(faults,
                               [](const Fault& m) { return m.kind == Kind::Corrupt && m.amount > 0; });
}

std::vector<std::size_t> Scenario::protected_nodes() const {
    if (orchestrated) return {}; // Excuses decides while it runs
    if (fleet) return spared_nodes(*this);
    if (corrupts() || is_aimed(*this)) return {};
    if (non_voting != 0) return voters_only(*this).protected_nodes();
    if (is_survivable_unrest(*this)) return spared_nodes(*this);
    if (is_one_survivable_outage(*this)) {
        std::vector<std::size_t> all(nodes);
        std::iota(all.begin(), all.end(), std::size_t{0});
        return all;
    }
    if (const Fault* const link = the_broken_link(*this)) {
        std::vector<std::size_t> others;
        for (std::size_t i = 0; i < nodes; ++i)
            if (i != link->nodes[0] && i != link->others[0]) others.push_back(i);
        return others;
    }
    std::vector<bool> touched(nodes, false);
    bool harmless = true;
    bool clean = true;
    // A node that has not started does not count for the majority yet.
    Duration complete = seconds(15);
    for (const Fault& m : faults) {
        harmless = harmless && (is_harmless(*this, m) || m.kind == Kind::Leave);
        clean = clean && costs_only_its_nodes(*this, m);
        if (m.kind == Kind::Flood || m.kind == Kind::Reset || m.kind == Kind::Stuck ||
            m.kind == Kind::Claimant || m.kind == Kind::WrongAddress || m.kind == Kind::Expiry ||
            m.kind == Kind::ClockOff || m.kind == Kind::ForgedReset || m.kind == Kind::Saturate ||
            m.kind == Kind::WorkerStall ||
            ((m.kind == Kind::Overload || m.kind == Kind::Busy) && is_harmless(*this, m)))
            continue;
        const bool first_is_actor = m.kind == Kind::Down;
        for (std::size_t i = first_is_actor ? 1 : 0; i < m.nodes.size(); ++i) touched[m.nodes[i]] = true;
        if (is_partial_cut(m) && !is_harmless(*this, m))
            for (const std::size_t n : m.others) touched[n] = true;
        const bool founder = std::ranges::find(m.nodes, 0U) != m.nodes.end();
        if (m.kind == Kind::Start && founder) complete = std::max<Duration>(complete, m.at + seconds(20));
    }
    const bool is_early = std::ranges::any_of(
        faults, [&](const Fault& m) { return !is_harmless(*this, m) && m.at < complete; });
    if (is_early) clean = false;
    // With discovery any node may be the oldest, and early faults of it delay the cluster without a bound.
    if (discovery && (strategy == "keep-oldest" || discovery->from < complete)) clean = false;

    // Without a resolver nodes are downed only by command and by a new process at their address.
    const bool promised =
        strategy == "none" || harmless || (is_one_sick(*this) && !is_early) ||
        (clean && (!has_down_all_guard(*this) || is_one_death(*this)) && untouched_win(*this, touched));
    std::vector<std::size_t> result;
    if (!promised) return result;
    for (std::size_t i = 0; i < nodes; ++i)
        if (!touched[i]) result.push_back(i);
    return result;
}

bool Scenario::may_split() const {
    if (corrupts()) return true;
    if (non_voting != 0) return voters_only(*this).may_split();
    const bool downs = std::ranges::any_of(faults, [](const Fault& m) { return m.kind == Kind::Down; });
    if ((strategy == "none" || votes(*this)) && !downs) return false;
    return std::ranges::any_of(faults,
                               [&](const Fault& m) { return !is_clean(*this, m) && m.kind != Kind::Down; }) ||
           (downs && !std::ranges::all_of(faults, [&](const Fault& m) {
                return is_harmless(*this, m) || m.kind == Kind::Down || m.kind == Kind::Crash;
            }));
}

bool Scenario::has_regular_heartbeats() const {
    if (nodes > all_monitored_max || fleet) return false;
    return std::ranges::all_of(faults, [](const Fault& m) {
        switch (m.kind) {
        case Kind::Start:
        case Kind::Crash:
        case Kind::PowerOff:
        case Kind::Leave:
        case Kind::RollingRestart:
        case Kind::Down:
        case Kind::WorkerStall:
        case Kind::Claimant:
        case Kind::WrongAddress:
        case Kind::Expiry:
        case Kind::ClockOff: return true;
        case Kind::Pause:
        case Kind::Foreign:
        case Kind::Partition:
        case Kind::Reject:
        case Kind::ProxyRestart:
        case Kind::ProxyStall:
        case Kind::OneWay: return m.length >= outage_min;
        default: return false;
        }
    });
}

result<void> Scenario::validate() const {
    const auto wrong = [](std::string subject, std::string advice) {
        return Error{Errc::invalid_argument, std::move(subject), std::move(advice), {}};
    };
    if (nodes < 1 || nodes > nodes_max) return wrong("nodes", fmt::format("use 1 to {}", nodes_max));
    if (seed_nodes < 1 || seed_nodes > nodes) return wrong("seed_nodes", "use 1 to the number of nodes");
    if (data_centers < 1 || data_centers > nodes)
        return wrong("data_centers", "use 1 to the number of nodes");
    if (non_voting > nodes - std::max({seed_nodes, data_centers, std::min(bootstrap_expect, nodes)}))
        return wrong("non_voting",
                     "leave enough voting nodes for seed_nodes, data_centers and bootstrap_expect");
    const auto known = sbr_strategy_names();
    if (strategy != "none" && std::ranges::find(known, strategy) == known.end())
        return wrong("strategy", fmt::format("unknown strategy '{}'", strategy));
    if (!FailureDetectorSettings::preset(detection)) return wrong("detection", "use local, lan or wan");
    if (socket_buffer_bytes != 0 && socket_buffer_bytes < 4096)
        return wrong("socket_buffer_bytes", "use at least 4096, or 0 for the default");
    if (workers > 16) return wrong("workers", "use 0 to 16");
    if (bootstrap_expect > nodes) return wrong("bootstrap_expect", "use 0 to the number of nodes");
    if (supervisor > Duration::zero() && seed_nodes < 2)
        return wrong("supervisor", "use at least two seed_nodes: a lone seed bootstraps at every start");
    if (discovery && (supervisor == Duration::zero() || (bootstrap_expect == 0 && !bootstrap_expect_all)))
        return wrong("discovery", "it needs a supervisor, and bootstrap_expect or bootstrap_expect_all");
    if (manual_bootstrap && (supervisor == Duration::zero() || bootstrap_expect == 0))
        return wrong("manual_bootstrap", "it needs a supervisor and bootstrap_expect");
    if (discovery && (std::max(discovery->omitted_permille, discovery->failed_permille) > 1000 ||
                      std::min(discovery->delay_max, discovery->stale_max) < Duration::zero() ||
                      std::max(discovery->delay_max, discovery->stale_max) > std::chrono::hours(1)))
        return wrong("discovery", "use probabilities of 0 to 1000 and times of at most one hour");
    if (certificates && !tls) return wrong("certificates", "certificates require tls");
    if (failover_after != Duration{} && !allows_failover_after(*this))
        return wrong("failover_after_ms",
                     "use 100 (wan: 2500) to below stable_after_ms, and a strategy that votes");
    if (crash_after != Duration{} && !allows_crash_after(*this))
        return wrong("crash_after_ms", "use 1000 to below stable_after_ms, and a strategy that votes");
    if (stable_after < Duration::zero() || fault_time < Duration::zero() || quiet < Duration::zero() ||
        idle_timeout < Duration::zero() || exiting_tasks < Duration::zero() || supervisor < Duration::zero())
        return wrong("durations", "use 0 or more milliseconds");
    if (fault_time + quiet > std::chrono::hours(1000))
        return wrong("fault_time and quiet", "use 1000 virtual hours at most");
    for (std::size_t i = 0; i < faults.size(); ++i) {
        const Fault& m = faults[i];
        const auto subject = fmt::format("faults[{}] ({})", i, to_string(m.kind));
        if (m.nodes.empty()) return wrong(subject, "name at least one node");
        for (const auto* list : {&m.nodes, &m.others})
            if (std::ranges::any_of(*list, [&](std::size_t n) { return n >= nodes; }))
                return wrong(subject, "a node number is out of range");
        if (m.at < Duration::zero() || m.length < Duration::zero() || m.at > fault_time ||
            m.length > fault_time)
            return wrong(subject, "the fault must lie within fault_time");
        const bool two = m.kind == Kind::Down || m.kind == Kind::Flood || m.kind == Kind::Stuck;
        if (two && m.nodes.size() != 2) return wrong(subject, "name two nodes: the source and the target");
        const bool periodic = m.kind == Kind::Stutter || m.kind == Kind::FlipFlop ||
                              m.kind == Kind::ForgedReset || m.kind == Kind::CrashLoop ||
                              m.kind == Kind::Starve;
        const bool is_strange = m.kind == Kind::WrongAddress;
        if (is_strange && (m.amount < 1 || m.amount > 64))
            return wrong(subject, "use an amount of 1 to 64 processes");
        if (periodic && m.amount < 1'000'000)
            return wrong(subject, "use an amount of at least a millisecond (in ns)");
        const bool is_signed = m.kind == Kind::ClockDrift || m.kind == Kind::ClockOff;
        if (!is_signed && m.amount < 0) return wrong(subject, "use an amount of 0 or more");
        if (m.kind == Kind::Saturate && (m.amount < 64 || m.amount > 1'048'576))
            return wrong(subject, "use an amount of 64 to 1048576 bytes per tell");
        if (m.kind == Kind::Saturate && m.others.empty() && m.nodes.size() < 2)
            return wrong(subject, "name at least two nodes, or the receivers in others");
        if ((m.kind == Kind::Overload || m.kind == Kind::Busy) &&
            (m.amount < 1'000 || m.amount > 100'000'000))
            return wrong(subject, "use an amount of a microsecond to 100 ms (in ns)");
        if (m.kind == Kind::ClockOff && std::abs(m.amount) > clock_off_max)
            return wrong(subject, fmt::format("use {} hours at most", clock_off_max));
        if (m.kind == Kind::WorkerStall && std::cmp_greater_equal(m.amount, workers))
            return wrong(subject, "use an amount below the scenario's number of workers");
        if (m.kind == Kind::StaleDns && m.amount > 2) return wrong(subject, "use an amount of 0, 1 or 2");
        if (m.kind == Kind::Freeze && Duration(m.amount) > m.length / std::ssize(m.nodes))
            return wrong(subject, "use an amount (in ns) that lets all nodes pause within the length");
        if (m.lead && (m.kind == Kind::Start || m.kind == Kind::Expiry || m.kind == Kind::StaleDns))
            return wrong(subject, "remove lead: this kind of fault does not support it");
        if (m.in_phase && (m.lead || m.after_hand_over))
            return wrong(subject, "use only one of in_phase, lead and after_hand_over");
        if (m.lead && (*m.lead < seconds(-60) || *m.lead > seconds(60)))
            return wrong(subject, "use a lead of at most a minute");
        if (m.kind == Kind::Expiry && !certificates)
            return wrong(subject, "this fault requires certificates");
        if (m.kind == Kind::Foreign && !tls) return wrong(subject, "this fault requires tls");
        if (m.kind == Kind::ClockDrift && std::abs(m.amount) > 100'000'000)
            return wrong(subject, "use 100000000 ppb at most");
    }
    if (auto ok = validate_io_loops(*this); !ok) return ok;
    if (auto ok = validate_orchestration(*this); !ok) return ok;
    return validate_workloads(*this);
}

} // namespace muster::sim
