// SPDX-License-Identifier: Apache-2.0
// Runs a Scenario: connects its parts, and takes them through the faults, the recovery and the end.
#include "aim.hpp"
#include "promises.hpp"
#include "runner/bootstrap_watch.hpp"
#include "runner/fault_injector.hpp"
#include "runner/iteration_watch.hpp"
#include "runner/operator.hpp"
#include "sim/world/text.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <muster/sim/world/checker.hpp>
#include <muster/sim/world/recorder.hpp>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;
using Kind = Fault::Kind;

/// Of the supervisor and the operator.
constexpr Duration operator_interval = 1s;
/// Nodes that do not agree this long after the quiet period never will.
constexpr Duration patience = 150s;
constexpr Duration stop_patience = 180s;

/// Of tells in parts, where there are any: one in so many.
constexpr std::size_t large_bytes = 300'000;
constexpr std::uint64_t large_every = 20;
/// There applications keep what they are told for so long at most.
constexpr Duration kept_for_max = 3s;

std::string describe(const World::Node& node) {
    std::string text =
        fmt::format("node {} {}, incarnation {}:", node.index, node.address.host_port(), node.lives);
    if (!node.running())
        return text +
               (node.reason ? fmt::format(" stopped, {}\n", to_string(*node.reason)) : " not running\n");
    const auto snapshot = node.snapshot();
    const Gossip& g = snapshot.state->latest();
    text += fmt::format(" uid {}{}{}{}, version {}\n ", snapshot.self().uid().value,
                        node.is_frozen() ? ", paused" : "", snapshot.joined ? "" : ", not joined",
                        snapshot.shutdown_reason ? ", shutting down" : "",
                        g.version_id().to_string().substr(0, 8));
    for (const Member& m : g.members())
        text += fmt::format(" {}#{}={}{}", *m.address().host, m.unique_address().uid().value,
                            to_string(m.status()), g.seen_by(m.unique_address()) ? "" : "(unseen)");
    for (const Reachability::Record& r : g.reachability().records())
        text += fmt::format(" [{} to {} {}]", *r.observer.address().host, *r.subject.address().host,
                            to_string(r.status));
    for (const Tombstone& t : g.tombstones())
        text += fmt::format(" -{}#{}", *t.node.address().host, t.node.uid().value);
    return text + "\n";
}

/// The view of every node, and the end of its log.
std::string describe(World& world) {
    std::string text;
    for (std::size_t n = 0; n < world.size(); ++n) text += describe(world[n]);
    for (std::size_t n = 0; n < world.size(); ++n) {
        if (!world[n].log) continue;
        for (const LogRecord& record : world[n].log->records())
            text += fmt::format("node {}: {}\n", n, record.to_line());
    }
    return text;
}

class Runner {
public:
    Runner(const Scenario& scenario, std::shared_ptr<Recorder> recorder)
        : s_(scenario), random_(scenario.seed ^ 0x72756eULL), replicas_(scenario.nodes), world_(options()) {
        workloads_ = make_workloads(world_, s_, replicas_);
        if (recorder) world_.record(std::move(recorder));
        world_.checker().expect_idle_ends(); // a halt would hide what muster itself leaves running
        world_.checker().slow_exits(s_.exiting_tasks);
        if (s_.large_tells) world_.checker().slow_sinks(kept_for_max);
        world_.checker().protect(s_.protected_nodes());
        world_.checker().regular_heartbeats(s_.has_regular_heartbeats());
        // Its checker does not see a firewall that keeps a session from reconnecting.
        if (std::ranges::count(s_.faults, Kind::NoNewConnections, &Fault::kind) == 0 &&
            std::ranges::count(s_.faults, Kind::NoDescriptors, &Fault::kind) == 0)
            world_.checker().expect_sessions();
        world_.checker().expect_reachable(s_.has_only_load());
        expect_split_brain_promises(voters_only(s_), world_.checker());
        if (s_.corrupts()) world_.checker().corrupted(true);
    }

    void schedule() {
        supervisor_.boot();
        faults_.schedule();
        if (is_survivable_unrest(s_))
            world_.after(s_.fault_time + dead_removed_within, [this] {
                if (operating_) check_dead_are_removed(world_);
            });
        every(operator_interval, [this] { operate(); });
        if (s_.bootstrap_expect_all) every(BootstrapWatch::interval, [this] { bootstrap_.check(); });
        if (s_.tells_per_second > 0) every(1s, [this] { tell_some(); });
    }

    void run() {
        schedule();
        faults_.run_faults();
        faults_.calm();
        world_.run_for(s_.quiet);
        // Scenarios with shards have hardly any quiet time, and no nodes at all would agree, too.
        const auto is_settled = [this] {
            return !faults_.is_orchestrator_busy() && !supervisor_.is_restart_due() &&
                   !supervisor_.is_leave_under_way() && world_.agreed();
        };
        if (s_.shards != 0 || s_.fleet || s_.orchestrated) world_.run_until(is_settled, patience);
        if (!world_.run_until_agreed(patience))
            throw Violation("no-agreement", world_.disagreement(), world_.now());
        for (const auto& workload : workloads_) workload->finish();
        operating_ = false;
        world_.run_for(2s);
        load_.finish();
        world_.checker().at_rest();
        world_.checker().expect_reachable(false);
        for (const auto& workload : workloads_) workload->run_drills();
        lasted_ = world_.elapsed();
        stop_all();
        check_iterations();
        world_.checker().at_end();
    }

    /// Until the end of the rest, without the clearing up.
    Duration lasted() const { return lasted_ > 0s ? lasted_ : world_.elapsed(); }
    const Workloads& workloads() const noexcept { return workloads_; }
    World& world() { return world_; }
    std::uint64_t restarts() const noexcept { return supervisor_.restarts(); }

private:
    WorldOptions options() {
        WorldOptions o;
        o.seed = s_.seed;
        o.nodes = s_.nodes;
        o.seed_nodes = s_.seed_nodes;
        o.links = links_at(s_.distance);
        o.network.hash_payloads = !s_.tls;
        if (s_.socket_buffer_bytes != 0) o.network.window_bytes = s_.socket_buffer_bytes;
        o.host_names = std::ranges::any_of(
            s_.faults, [](const Fault& m) { return m.kind == Kind::StaleDns || m.kind == Kind::DnsOutage; });
        o.keep_events = false;
        o.log_level = LogLevel::Info; // the checker reads who was asked for membership
        o.log_lines_max = 200;
        o.configure = [this](std::size_t node, RemoteAdapterConfig& config) {
            settings_.configure(node, config);
        };
        o.make_sink = [this](std::size_t node) { return load_.make_sink(node); };
        o.application = [this](std::size_t node, ClusterRemoteAdapter&) {
            auto programs = std::make_shared<std::vector<std::shared_ptr<void>>>();
            for (const auto& workload : workloads_) programs->push_back(workload->start(node));
            return programs;
        };
        return o;
    }

    template <class Action>
    void every(Duration interval, Action action) {
        world_.after(interval, [this, interval, action] {
            action();
            if (operating_) every(interval, action);
        });
    }

    void check_iterations() {
        if (auto detail = iterations_.violation())
            throw Violation("loop-blocked", *std::move(detail), world_.now());
    }

    void operate() {
        check_iterations();
        if (!operating_) return;
        if (s_.manual_bootstrap) operator_.control_bootstrap();
        supervisor_.plan_restarts();
        supervisor_.start_planned();
        // Unlike a restart of all voters, a forced bootstrap is safe during the faults.
        if (faults_.is_calm() || s_.forced_bootstrap) operator_.end_wait_for_the_gone();
        if (faults_.is_calm()) operator_.repair();
    }

    void tell_some() {
        if (!operating_) return;
        for (const std::size_t from : world_.running()) {
            if (!supervisor_.has_joined(from) || world_[from].runtime->paused()) continue;
            for (std::uint32_t i = 0; i < s_.tells_per_second; ++i) {
                const auto to = replicas_.machine_of(random_.below(s_.nodes));
                const bool large = s_.large_tells && random_.chance(1, large_every);
                if (to != from) load_.tell(from, to, large ? large_bytes : 64);
            }
        }
    }

    /// Half of the worlds leave in order, all at once; the others are killed.
    void stop_all() {
        const bool orderly = s_.seed % 2 == 0;
        for (const std::size_t n : world_.running()) {
            world_.checker().condemned(n);
            if (orderly)
                world_[n].daemon().shutdown();
            else
                world_.crash(n);
        }
        if (!world_.run_until([this] { return world_.running().empty(); }, stop_patience))
            throw Violation("no-stop",
                            fmt::format("nodes {} are still running", join(world_.running(), ", ")),
                            world_.now());
    }

    const Scenario& s_;
    IterationWatch iterations_;
    Random random_;
    Replicas replicas_;
    Workloads workloads_;   // before the World, whose processes refer to them
    Load load_{world_, s_}; // likewise
    World world_;
    HostFaults hosts_{world_};
    PodList pods_{world_};
    BootstrapWatch bootstrap_{world_, s_, pods_};
    NodeSettings settings_{world_, s_, replicas_, pods_, random_};
    Supervisor supervisor_{world_, s_, settings_, hosts_, pods_, workloads_};
    Operator operator_{world_, s_, settings_, supervisor_, pods_};
    FaultInjector faults_{world_, s_, replicas_, settings_, hosts_, supervisor_, load_, workloads_};
    bool operating_ = true;
    Duration lasted_{};
};

} // namespace

Scenario with_aims_resolved(Scenario scenario) {
    return resolve_aims(std::move(scenario), [](const Scenario& rehearsal, Duration from) {
        Runner runner(rehearsal, nullptr);
        runner.schedule();
        return run_to_decision(runner.world(), from, rehearsal.fault_time);
    });
}

Outcome run(const Scenario& scenario, std::shared_ptr<Recorder> recorder) {
    const Scenario timed = with_aims_resolved(scenario);
    Outcome outcome;
    outcome.seed = scenario.seed;
    {
        Runner runner(timed, std::move(recorder));
        try {
            runner.run();
        } catch (const Violation& violation) {
            outcome.broken = violation.invariant;
            outcome.detail = violation.detail;
            outcome.scene = describe(runner.world());
        }
        outcome.virtual_time = runner.lasted();
        outcome.trace_hash = runner.world().trace_hash();
        outcome.events = runner.world().network().trace_count();
        outcome.checks = runner.world().checker().checks();
        outcome.tells = runner.world().checker().tells_delivered();
        outcome.restarts = runner.restarts();
        for (const auto& workload : runner.workloads()) workload->report_to(outcome);
    }
    return outcome;
}

} // namespace muster::sim
