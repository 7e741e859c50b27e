// SPDX-License-Identifier: Apache-2.0
#include "fault_injector.hpp"

#include "../promises.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <muster/sim/world/checker.hpp>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;
using Kind = Fault::Kind;

constexpr std::size_t flood_bytes = 4096;

} // namespace

void FaultInjector::schedule() {
    for (const Fault& m : s_.faults) world_.after(m.at, [this, &m] { begin_when_due(m); });
    if (const Fault* const link = the_broken_link(s_))
        world_.after(link->at + broken_link_decided_within(s_), [this, link] { check_decided(*link); });
}

void FaultInjector::calm() {
    is_calm_ = true;
    orchestrator_.calm();
    strangers_.end_all();
    hosts_.calm();
    for (std::size_t n = 0; n < world_.size(); ++n) {
        hosts_.set_wall_clock(n, 0ms);
        end_foreign(n);
    }
    proxies_.calm();
    network_.calm();
    if (!s_.fleet) world_.checker().healed(); // a fleet heals when its traffic is idle again
    // Who was to come, comes now.
    for (const Fault& m : s_.faults)
        if (m.kind == Kind::Start)
            for (const std::size_t n : m.nodes)
                if (world_[n].lives == 0) supervisor_.start(n);
    if (s_.corrupts()) supervisor_.start_all_anew();
}

void FaultInjector::run_faults() {
    const Instant end = world_.now() + s_.fault_time;
    const auto poll = [this] {
        steps_.poll();
        return false;
    };
    if (std::ranges::any_of(s_.faults, [](const Fault& m) { return !m.step.empty(); }))
        world_.run_until(poll, s_.fault_time);
    world_.run_for(end - world_.now());
}

void FaultInjector::begin_when_due(const Fault& m) {
    if (const MoveStep* const step = find_move_step(m.step)) return begin_after_step(m, *step);
    if (m.in_phase) return begin_in_phase(m, *m.in_phase);
    if (!m.after_hand_over) return begin(m);
    for (const auto& workload : workloads_)
        workload->on_next_end([this, &m] { world_.after(*m.after_hand_over, [this, &m] { begin(m); }); });
}

void FaultInjector::begin_after_step(const Fault& m, const MoveStep& step) {
    steps_.on_next(step, [this, &m](std::size_t actor) {
        Fault& aimed = aimed_.emplace_back(m);
        if (m.hits_actor) aimed.nodes = {replicas_.replica_on(actor)};
        world_.after(m.after_hand_over.value_or(0s), [this, &aimed] { begin(aimed); });
    });
}

void FaultInjector::begin_in_phase(const Fault& m, ShutdownPhase phase) {
    World::Node& node = world_[replicas_.machine_of(m.nodes.front())];
    if (!node.running()) return;
    auto task = [this, &m, runtime = node.runtime.get()](UniqueFunction<void()> done) {
        world_.after(0s, [this, &m] { begin(m); });
        runtime->schedule(runtime->monotonic_now() + 1us, std::move(done));
    };
    node.daemon().add_shutdown_task(phase, fmt::format("fault-{}", &m - s_.faults.data()), task);
}

void FaultInjector::check_decided(const Fault& link) {
    const auto has_stopped = [this](std::size_t n) { return !world_[n].running() || world_[n].lives > 1; };
    const bool first = has_stopped(link.nodes[0]);
    if (first == has_stopped(link.others[0]))
        world_.checker().report("link-undecided",
                                fmt::format("nodes {} and {} {}", link.nodes[0], link.others[0],
                                            first ? "have both stopped" : "both still run"));
}

void FaultInjector::begin(const Fault& m) {
    if (is_calm_) return;
    const Fault& placed = begun_.emplace_back(replicas_.on_machines(m));
    for (const auto& workload : workloads_) workload->meet(placed);
    note(placed);
    proxies_.meet(placed);
    if (needs_orchestrator(m))
        orchestrator_.begin(m);
    else
        execute(placed);
}

void FaultInjector::execute(const Fault& m) {
    switch (m.kind) {
    case Kind::Start:
        for (const std::size_t n : m.nodes) {
            supervisor_.start(n);
            if (m.joins_directly) supervisor_.join_directly(n, m.others);
        }
        break;
    case Kind::Crash:
    case Kind::PowerOff: kill(m); break;
    case Kind::Leave:
        for (const std::size_t n : m.nodes) {
            supervisor_.leave(n, m.length);
            if (m.length == 0s) supervisor_.retire(n, false);
            for (const std::size_t by : m.others)
                if (supervisor_.has_joined(by)) world_[by].daemon().leave(world_[n].address);
        }
        break;
    case Kind::Pause: hosts_.pause(m); break;
    case Kind::Stutter:
        for (const std::size_t n : m.nodes) stutter(n, Duration(m.amount), world_.now() + m.length);
        break;
    case Kind::Starve:
        for (const std::size_t n : m.nodes) starve(n, Duration(m.amount), world_.now() + m.length);
        break;
    case Kind::ClockDrift:
        for (const std::size_t n : m.nodes) world_.set_clock(n, {.drift_ppb = m.amount, .wall_offset = {}});
        break;
    case Kind::Freeze:
    case Kind::DnsOutage:
    case Kind::StaleDns: hosts_.begin(m); break;
    case Kind::Heal: network_.heal(m.nodes); break;
    case Kind::Overload: overload(m); break;
    case Kind::Down: down(m.nodes[0], m.nodes[1]); break;
    case Kind::Stuck: world_.links().lengthen_next(world_.host(m.nodes[0]), world_.host(m.nodes[1])); break;
    case Kind::Flood: flood(m.nodes[0], m.nodes[1], m.amount, world_.now() + m.length); break;
    case Kind::Saturate:
    case Kind::WorkerStall:
    case Kind::Busy: load_.begin(m); break;
    case Kind::RollingRestart: roll(m); break;
    case Kind::Reset: network_.reset(m.nodes); break;
    case Kind::ProxyRestart:
    case Kind::ProxyStall: break; // the proxies have met it
    case Kind::Claimant:
    case Kind::WrongAddress: admit_strangers(m); break;
    case Kind::SlowCpu:       // the workload has met it
    case Kind::Expiry: break; // they were made so
    case Kind::ClockOff: put_clocks_off(m); break;
    case Kind::Foreign: make_foreign(m); break;
    case Kind::ForgedReset: network_.forge_resets(m, world_.now() + m.length); break;
    default: network_.begin_link_faults(m);
    }
}

void FaultInjector::note(const Fault& m) {
    switch (m.kind) {
    case Kind::Pause:
    case Kind::Freeze:
    case Kind::StaleDns:
    case Kind::ClockDrift: return;
    // The lanes show which processes begin and end.
    case Kind::Start:
    case Kind::Crash:
    case Kind::PowerOff:
    case Kind::Leave:
    case Kind::Rollout:
    case Kind::RollingRestart: return world_.note_fault({Recorder::everyone}, describe(m));
    default: return world_.note_fault(m.nodes, describe(m), m.length);
    }
}

void FaultInjector::kill(const Fault& m) {
    for (const std::size_t n : m.nodes) {
        supervisor_.kill(n, m.kind == Kind::PowerOff);
        if (m.length > 0s)
            supervisor_.start_after(n, m.length);
        else
            supervisor_.retire(n, m.kind == Kind::PowerOff);
    }
}

void FaultInjector::stutter(std::size_t node, Duration beat, Instant until) {
    if (world_.now() >= until || is_calm_) return;
    world_.pause(node, beat);
    world_.after(2 * beat, [this, node, beat, until] { stutter(node, beat, until); });
}

/// The stalls are uneven, as on a shared host, so a node wakes several times within a long stall of its peer.
void FaultInjector::starve(std::size_t node, Duration longest, Instant until) {
    if (world_.now() >= until || is_calm_) return;
    const std::int64_t quarter = longest.count() / 4;
    const Duration drawn{stalls_.chance(1, 5) ? stalls_.between(quarter, longest.count())
                                              : stalls_.between(quarter / 2, quarter)};
    const Duration stall = std::min(drawn, until - world_.now());
    world_.pause(node, stall);

    const Duration runs = 1ms * stalls_.between(20, 200);
    world_.after(stall + runs, [this, node, longest, until] { starve(node, longest, until); });
}

void FaultInjector::overload(const Fault& m) {
    for (const std::size_t n : m.nodes) {
        world_.set_message_cost(n, Duration(m.amount));
        world_.after(m.length, [this, n] { world_.set_message_cost(n, Duration::zero()); });
    }
}

void FaultInjector::down(std::size_t by, std::size_t whom) {
    if (!supervisor_.has_joined(by)) return;
    world_.checker().condemned(whom);
    world_[by].daemon().down(world_[whom].address);
}

void FaultInjector::flood(std::size_t from, std::size_t to, std::int64_t per_second, Instant until) {
    if (world_.now() >= until || is_calm_) return;
    if (supervisor_.has_joined(from) && !world_[from].runtime->paused())
        for (std::int64_t i = 0; i < per_second / 4 + 1; ++i) load_.tell(from, to, flood_bytes);
    world_.after(250ms, [this, from, to, per_second, until] { flood(from, to, per_second, until); });
}

void FaultInjector::roll(const Fault& m) {
    Duration at = 0s;
    for (const std::size_t n : m.nodes) {
        world_.after(at, [this, n] {
            if (!is_calm_) supervisor_.leave(n, 500ms);
        });
        at += std::max<Duration>(m.length, 100ms);
    }
}

void FaultInjector::put_clocks_off(const Fault& m) {
    for (const std::size_t n : m.nodes) hosts_.set_wall_clock(n, std::chrono::hours{m.amount});
    world_.after(m.length, [this, &m] {
        for (const std::size_t n : m.nodes) hosts_.set_wall_clock(n, 0ms);
    });
}

void FaultInjector::make_foreign(const Fault& m) {
    for (const std::size_t n : m.nodes) {
        if (settings_.set_foreign(n, true)) supervisor_.start_anew(n);
        world_.after(m.length, [this, n] { end_foreign(n); });
    }
}

void FaultInjector::end_foreign(std::size_t node) {
    if (settings_.set_foreign(node, false)) supervisor_.start_anew(node);
}

void FaultInjector::admit_strangers(const Fault& m) {
    for (const std::size_t n : m.nodes) {
        const std::int64_t count = m.kind == Kind::Claimant ? 1 : m.amount;
        for (std::int64_t i = 0; i < count; ++i) {
            const auto stranger =
                m.kind == Kind::Claimant ? start_claimant(n, m.amount == 1) : start_lost(n, i);
            if (stranger) world_.after(m.length, [this, id = *stranger] { strangers_.end(id); });
        }
    }
}

std::optional<std::size_t> FaultInjector::start_claimant(std::size_t node, bool by_command) {
    RemoteAdapterConfig config = settings_.stranger_config(node);
    std::vector<Address> others;
    for (std::size_t n = 0; n < s_.nodes && others.size() < 3; ++n)
        if (n != node) others.push_back(world_[n].address);
    if (others.empty()) return std::nullopt;
    std::optional<Address> to;
    if (by_command)
        to = others.front();
    else
        config.daemon.cluster.seed_nodes = others;
    return strangers_.start(world_[node].address, std::move(config), to);
}

std::optional<std::size_t> FaultInjector::start_lost(std::size_t asked, std::int64_t number) {
    Address address = world_[asked].address;
    if (number % 2 == 0)
        address.host = fmt::format("10.200.0.{}", number + 1);
    else
        address.port = static_cast<std::uint16_t>(2600 + number);
    return strangers_.start(address, settings_.stranger_config(asked), world_[asked].address);
}

} // namespace muster::sim
