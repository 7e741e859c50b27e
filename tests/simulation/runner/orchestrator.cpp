// SPDX-License-Identifier: Apache-2.0
#include "orchestrator.hpp"

#include "../promises.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <muster/sharding/shard_group.hpp>
#include <muster/sim/world/checker.hpp>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;
using Kind = Fault::Kind;

constexpr Duration readiness_probe_interval = 250ms;
constexpr Duration rollout_ready_within = 150s;
constexpr Duration termination_grace = 30s;

/// The conditions of /ready, but for the lost quorum, which only a management server tracks.
bool passes_readiness_probe(World::Node& node) {
    if (!node.running() || node.is_frozen()) return false;
    const DaemonSnapshot snapshot = node.snapshot();
    const MemberStatus status = snapshot.self_status();
    if (snapshot.shutdown_reason || (status != MemberStatus::Up && status != MemberStatus::WeaklyUp))
        return false;
    return std::ranges::none_of(ShardGroup::statuses(node.daemon()), [](const ShardGroupStatus& group) {
        return group.refusal || group.obstacle;
    });
}

} // namespace

bool needs_orchestrator(const Fault& fault) {
    return fault.new_address || fault.kind == Kind::CrashLoop || fault.kind == Kind::Rollout ||
           fault.kind == Kind::ScaleIn;
}

result<void> validate_orchestration(const Scenario& s) {
    if (s.orchestrated &&
        (s.supervisor == 0s || s.strategy == "none" || s.non_voting != 0 || s.fleet || s.corrupts()))
        return Error{Errc::invalid_argument, "orchestrated",
                     "use a supervisor and a resolver, and no non_voting, fleet or corrupted bytes"};
    if (s.rejoin && !s.orchestrated) return Error{Errc::invalid_argument, "rejoin", "it needs orchestrated"};
    if (s.pods && (!s.orchestrated || !s.discovery))
        return Error{Errc::invalid_argument, "pods", "it needs orchestrated and discovery"};
    if (s.bootstrap_expect_all && (!s.pods || s.bootstrap_expect != 0 || s.discovery->stale_max != 0s ||
                                   s.discovery->omitted_permille != 0))
        return Error{Errc::invalid_argument, "bootstrap_expect_all",
                     "use pods, no bootstrap_expect, and a discovery that is not stale and omits no node"};
    for (std::size_t i = 0; i < s.faults.size(); ++i) {
        const Fault& fault = s.faults[i];
        const auto wrong = [&](const char* advice) {
            return Error{Errc::invalid_argument, fmt::format("faults[{}] ({})", i, to_string(fault.kind)),
                         advice};
        };
        const bool restarts = fault.kind == Kind::CrashLoop || fault.kind == Kind::Rollout ||
                              (ends_process(fault) && fault.length > 0s);
        if (needs_orchestrator(fault) && !s.orchestrated) return wrong("this fault requires orchestrated");
        if (fault.new_address && !restarts)
            return wrong(
                "use new_address with crash-loop, rollout, or a crash, power-off or leave with a length");
        if (fault.joins_directly && (!s.orchestrated || (fault.kind != Kind::Start && !fault.new_address)))
            return wrong("use joins_directly with orchestrated, and with a start or new_address");
        if (fault.joins_directly &&
            std::ranges::find_first_of(fault.others, fault.nodes) != fault.others.end())
            return wrong("a node cannot join through itself: name another one in others");
        if (fault.kind == Kind::Rollout && fault.amount > 2) return wrong("use an amount of 0, 1 or 2");
    }
    return {};
}

void Orchestrator::begin(const Fault& fault) {
    if (fault.kind == Kind::Rollout) return roll(fault, 0);
    const Instant until = world_.now() + fault.length;
    Duration offset{};
    for (const std::size_t replica : fault.nodes) {
        if (fault.kind == Kind::CrashLoop) {
            after(offset, [this, &fault, replica, until] { crash_again(fault, replica, until); });
            offset += (Duration{fault.amount} + s_.supervisor) / std::ssize(fault.nodes);
        } else if (fault.kind == Kind::ScaleIn) {
            scale_in(fault, replica);
        } else {
            replace(fault, replica);
        }
    }
}

void Orchestrator::after(Duration delay, UniqueFunction<void()> step) {
    ++pending_steps_;
    world_.after(delay, [this, step = std::move(step)]() mutable {
        --pending_steps_;
        step();
    });
}

void Orchestrator::start(const Fault& fault, std::size_t replica) {
    if (fault.new_address) {
        replicas_.move_to_new_machine(replica, world_);
        network_.apply_links(); // a partition from all others includes the new machine
    }
    const std::size_t machine = replicas_.machine_of(replica);
    supervisor_.bring_back(machine);
    if (fault.joins_directly) supervisor_.join_directly(machine, replicas_.on_machines(fault).others);
}

void Orchestrator::kill(const Fault& fault, std::size_t machine, bool is_silent) {
    supervisor_.kill(machine, is_silent);
    if (fault.new_address || fault.kind == Kind::ScaleIn) supervisor_.retire(machine, is_silent);
}

void Orchestrator::ask_to_leave(const Fault& fault, std::size_t machine) {
    supervisor_.leave(machine, 0s);
    if (fault.new_address || fault.kind == Kind::ScaleIn) supervisor_.retire(machine, false);
}

void Orchestrator::replace(const Fault& fault, std::size_t replica) {
    const std::size_t machine = replicas_.machine_of(replica);
    if (fault.kind == Kind::Leave) {
        ask_to_leave(fault, machine);
        when_stopped(machine, world_.now() + termination_grace, [] {});
    } else {
        kill(fault, machine, fault.kind == Kind::PowerOff);
    }
    after(fault.length, [this, &fault, replica] { start(fault, replica); });
}

void Orchestrator::crash_again(const Fault& fault, std::size_t replica, Instant until) {
    if (is_calm_ || world_.now() >= until) return;
    kill(fault, replicas_.machine_of(replica), false);
    after(s_.supervisor, [this, &fault, replica, until] {
        start(fault, replica);
        after(Duration{fault.amount}, [this, &fault, replica, until] { crash_again(fault, replica, until); });
    });
}

void Orchestrator::roll(const Fault& fault, std::size_t position) {
    if (position == fault.nodes.size()) return;
    const std::size_t replica = fault.nodes[position];
    const std::size_t old = replicas_.machine_of(replica);
    const auto next = [this, &fault, position] {
        after(fault.length, [this, &fault, position] { roll(fault, position + 1); });
    };
    const auto launch = [this, &fault, replica](UniqueFunction<void()> then) {
        start(fault, replica);
        when_ready(replica, world_.now() + rollout_ready_within, std::move(then));
    };
    if (fault.new_address)
        launch([this, &fault, old, next] { retire(fault, old, next); });
    else
        retire(fault, old, [launch, next] { launch(next); });
}

void Orchestrator::retire(const Fault& rollout, std::size_t machine, UniqueFunction<void()> then) {
    if (rollout.amount == 0)
        ask_to_leave(rollout, machine);
    else
        kill(rollout, machine, rollout.amount == 2);
    when_stopped(machine, world_.now() + termination_grace, std::move(then));
}

void Orchestrator::when_stopped(std::size_t machine, Instant deadline, UniqueFunction<void()> then) {
    if (!world_[machine].running() || world_.now() >= deadline) {
        supervisor_.kill(machine, world_[machine].running()); // this also cancels a planned restart
        return then();
    }
    after(readiness_probe_interval, [this, machine, deadline, then = std::move(then)]() mutable {
        when_stopped(machine, deadline, std::move(then));
    });
}

void Orchestrator::when_ready(std::size_t replica, Instant deadline, UniqueFunction<void()> then) {
    const std::size_t machine = replicas_.machine_of(replica);
    if (passes_readiness_probe(world_[machine])) return then();
    if (world_.now() >= deadline)
        return world_.checker().report("rollout-stuck",
                                       fmt::format("node {} does not become ready", machine));
    after(readiness_probe_interval, [this, replica, deadline, then = std::move(then)]() mutable {
        when_ready(replica, deadline, std::move(then));
    });
}

void Orchestrator::scale_in(const Fault& fault, std::size_t replica) {
    const std::size_t machine = replicas_.machine_of(replica);
    if (std::ranges::count(fault.others, replica) != 0) return kill(fault, machine, true);
    const auto stop = [this, &fault, machine] {
        ask_to_leave(fault, machine);
        when_stopped(machine, world_.now() + fault.length, [] {});
    };
    if (!s_.pods || fault.amount == 0) return stop();
    supervisor_.evict(machine);
    after(Duration{fault.amount}, stop);
}

} // namespace muster::sim
