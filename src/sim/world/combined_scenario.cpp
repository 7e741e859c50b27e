// SPDX-License-Identifier: Apache-2.0
#include "combined_scenario.hpp"

#include "promises.hpp"
#include "service/excuses.hpp"
#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <muster/cluster/sbr/settings.hpp>
#include <muster/sim/random.hpp>
#include <numeric>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;
using Kind = Fault::Kind;

constexpr std::uint64_t combined_salt = 0x636f6d62696e6564ULL;
constexpr std::size_t conditions_max = 3;
constexpr std::size_t newcomers_max = 4;
constexpr Duration service_crash_after = 4s; ///< the default of run_service

/// Adds the faults of one condition, from the present end of the scenario's faults on.
class ConditionDrawing {
public:
    ConditionDrawing(Scenario& scenario, Random& random)
        : s_(scenario), random_(random), at_(scenario.fault_time) {}

    void crash() { add(Kind::Crash, minority(0), {100ms, 40s}); }
    void reboot() { add(Kind::PowerOff, pick(1), {30s, 60s}); }
    void replacement() {
        const Kind kind = death();
        add(kind, minority(first_movable()), {1s, 30s}).new_address = true;
    }
    void partition() { add_lasting(Kind::Partition, minority(0)); }
    void pause() {
        Fault& fault = add(Kind::Pause, minority(0), {100ms, 40s});
        if (s_.io_loops != 0 && random_.chance(1, 2)) fault.io_loop = random_.below(s_.io_loops);
    }
    /// Live nodes look crashed, behind a firewall that rejects or a proxy that restarts.
    void forged_refusals() {
        const Kind kind = random_.chance(1, 2) ? Kind::Reject : Kind::ProxyRestart;
        const Times length = random_.chance(1, 2) ? Times{100ms, 6s} : Times{6s, 1min};
        add(kind, minority(0), length);
    }
    void broken_link() {
        const Nodes ends = pick(2);
        add_lasting(Kind::Partition, {ends[0]}).others = {ends[1]};
    }
    void degraded_link() {
        const bool is_lossy = random_.chance(1, 2);
        Fault& fault = add_lasting(is_lossy ? Kind::Lossy : Kind::Slow, pick(1));
        fault.amount = is_lossy ? random_.between(10, 500) : time({10ms, 800ms}).count();
    }

    void rolling_restart() { add_rollout(0); }
    void rollout() { add_rollout(first_movable()).new_address = true; }
    void rollout_without_leaves() {
        rollout();
        s_.faults.back().amount = random_.between(1, 2);
    }
    void scale_out() { add(Kind::Start, newcomers(), {}); }
    /// The seeds stay.
    void scale_in() {
        const std::size_t count = s_.nodes - s_.seed_nodes;
        add(Kind::ScaleIn, pick(random_.chance(1, 2) ? count : 1 + random_.below(count), s_.seed_nodes),
            {60s, 60s});
    }
    void scale_in_frozen() {
        scale_in();
        Fault& fault = s_.faults.back();
        fault.others = fault.nodes;
        fault.others.resize(
            std::min(fault.nodes.size(), random_.chance(1, 2) ? (s_.nodes - 1) / 2 : minority_size()));
    }

    void crash_loop() { add_crash_loop(pick(1), {500ms, 4s}); }
    void crash_loop_new_address() { add_crash_loop(pick(1, first_movable()), {4s, 15s}).new_address = true; }
    void two_crash_loops() { add_crash_loop(pick(2, first_movable()), {4s, 15s}).new_address = true; }

    void dns_outage() {
        s_.certificates = false; // the simulated CA certifies only IP addresses
        add_dial_failure(Kind::DnsOutage);
    }
    void no_new_connections() { add_dial_failure(Kind::NoNewConnections); }
    /// The newcomers reach only the seeds and each other.
    void firewalled_joiners() {
        const Nodes closed = pick(s_.nodes, s_.seed_nodes);
        const Nodes joiners = newcomers();
        add_lasting(Kind::Partition, joiners).others = closed;
        add(Kind::Start, joiners, {});
    }
    /// The operator clears the dead members when the faults end.
    void site_rebuilt() {
        s_.data_centers = 2;
        Nodes site = pick(s_.nodes);
        std::erase_if(site, [](std::size_t node) { return node % 2 == 0; });
        if (random_.chance(1, 2)) site.resize(site.size() / 2 + 1);
        add(Kind::PowerOff, site, {30s, 60s}).new_address = true;
        s_.fault_time += 50s;
    }

    void majority_restart() { add(Kind::Crash, pick(s_.nodes / 2 + 1), {100ms, 3s}); }
    /// While the first node restarts, the half of the others that wins a tie is cut off.
    void restart_in_gap() {
        add(Kind::Leave, {0}, {2s, 3s});
        at_ += 1s;
        Nodes half((s_.nodes - 1) / 2);
        std::iota(half.begin(), half.end(), std::size_t{1});
        add(Kind::Partition, half, {60s, 100s});
    }
    void watcher_restart() {
        s_.watches = true;
        add(Kind::Leave, pick(1), {100ms, 2s});
        s_.fault_time += 10s;
    }
    /// The second node, often the leader, dies just after it has accused the first.
    void dead_accuser() {
        const Nodes victims = random_.chance(1, 2) ? pick(2) : Nodes{pick(1, 1).front(), 0};
        add(Kind::Crash, {victims[0]}, {25s, 30s});
        at_ += time({200ms, 1s});
        add(Kind::PowerOff, {victims[1]}, {25s, 30s});
    }
    /// Faults that overlap, whatever they leave of the cluster.
    void storm() {
        constexpr std::array kinds{Kind::Crash,     Kind::PowerOff, Kind::Leave, Kind::Pause,
                                   Kind::Partition, Kind::OneWay,   Kind::Reset};
        for (auto count = random_.between(2, 6); count > 0; --count) {
            const Kind kind = kinds.at(random_.below(kinds.size()));
            add(kind, pick(1), {100ms, 30s});
            at_ += time({0s, 8s});
        }
    }

private:
    using Nodes = std::vector<std::size_t>;
    struct Times {
        Duration low;
        Duration high;
    };

    Duration time(Times range) { return 1ms * random_.between(range.low / 1ms, range.high / 1ms); }
    Kind death() { return random_.chance(1, 2) ? Kind::Crash : Kind::PowerOff; }
    /// Seeds keep their addresses.
    std::size_t first_movable() const { return s_.discovery ? 0 : s_.seed_nodes; }
    std::size_t minority_size() { return 1 + random_.below((s_.nodes - 1) / 2); }
    Nodes minority(std::size_t first) { return pick(minority_size(), first); }

    /// Up to `count` nodes from `first` on, in random order.
    Nodes pick(std::size_t count, std::size_t first = 0) {
        Nodes nodes(s_.nodes - first);
        std::iota(nodes.begin(), nodes.end(), first);
        for (std::size_t i = nodes.size(); i > 1; --i) std::swap(nodes[i - 1], nodes[random_.below(i)]);
        nodes.resize(std::min(count, nodes.size()));
        return nodes;
    }

    Nodes newcomers() {
        Nodes nodes(1 + random_.below(std::min<std::size_t>(s_.nodes - 1, newcomers_max)));
        for (std::size_t& node : nodes) node = s_.nodes++;
        return nodes;
    }

    Fault& add(Kind kind, Nodes nodes, Times length) {
        s_.faults.push_back({at_, kind, std::move(nodes), {}, time(length), 0});
        s_.fault_time = std::max(s_.fault_time, at_ + s_.faults.back().length);
        return s_.faults.back();
    }

    Fault& add_lasting(Kind kind, Nodes nodes) {
        const std::uint64_t percent = random_.below(100);
        const Times length = percent < 1    ? Times{10min, 10min}
                             : percent < 30 ? Times{1min, 2min}
                                            : Times{1s, 1min};
        return add(kind, std::move(nodes), length);
    }

    Fault& add_rollout(std::size_t first) {
        Fault& fault = add(Kind::Rollout, pick(s_.nodes, first), {0s, 5s});
        s_.fault_time += (fault.length + 2s) * std::ssize(fault.nodes);
        return fault;
    }

    Fault& add_crash_loop(Nodes nodes, Times life) {
        Fault& fault = add_lasting(Kind::CrashLoop, std::move(nodes));
        fault.amount = time(life).count();
        return fault;
    }

    /// Only tells make a node dial members that it does not monitor.
    void add_dial_failure(Kind kind) {
        s_.tells_per_second = 1;
        add_lasting(kind, pick(s_.nodes));
    }

    Scenario& s_;
    Random& random_;
    Duration at_;
};

struct Condition {
    std::string_view name;
    void (ConditionDrawing::*draw)();
    std::size_t nodes_min = 3;
    bool is_last = false; ///< it takes nodes or seeds away, so no other condition follows
};

constexpr std::array all_conditions{
    Condition{"crash", &ConditionDrawing::crash},
    Condition{"replacement", &ConditionDrawing::replacement, 4},
    Condition{"partition", &ConditionDrawing::partition},
    Condition{"pause", &ConditionDrawing::pause},
    Condition{"forged-refusals", &ConditionDrawing::forged_refusals},
    Condition{"broken-link", &ConditionDrawing::broken_link},
    Condition{"degraded-link", &ConditionDrawing::degraded_link},
    Condition{"rolling-restart", &ConditionDrawing::rolling_restart},
    Condition{"rollout", &ConditionDrawing::rollout, 4},
    Condition{"scale-out", &ConditionDrawing::scale_out},
    Condition{"scale-in", &ConditionDrawing::scale_in, 4, true},
    Condition{"majority-restart", &ConditionDrawing::majority_restart},
    Condition{"storm", &ConditionDrawing::storm},
    Condition{"crash-loop-new-address", &ConditionDrawing::crash_loop_new_address, 4},
    Condition{"two-crash-loops", &ConditionDrawing::two_crash_loops, 5},
    Condition{"rollout-without-leaves", &ConditionDrawing::rollout_without_leaves, 8},
    Condition{"scale-in-frozen", &ConditionDrawing::scale_in_frozen, 9, true},
    Condition{"dns-outage", &ConditionDrawing::dns_outage, 16},
    Condition{"no-new-connections", &ConditionDrawing::no_new_connections, 16},
    Condition{"firewalled-joiners", &ConditionDrawing::firewalled_joiners, 4},
    Condition{"site-rebuilt", &ConditionDrawing::site_rebuilt, 6, true},
    Condition{"crash-loop", &ConditionDrawing::crash_loop},
    Condition{"restart-in-gap", &ConditionDrawing::restart_in_gap},
    Condition{"watcher-restart", &ConditionDrawing::watcher_restart},
    Condition{"reboot", &ConditionDrawing::reboot},
    Condition{"dead-accuser", &ConditionDrawing::dead_accuser, 5},
};

void use_default_settings(Scenario& s) {
    s.orchestrated = true;
    s.supervisor = 2s;
    s.seed_nodes = 3;
    s.stable_after = SbrSettings{}.stable_after;
    s.unstable_guard = true;
}

void use_production_guide(Scenario& s) {
    s.tls = true;
    s.failover_after = 1500ms;
    s.crash_after = service_crash_after;
    s.workers = 2;
}

/// As in the production guide: a bootstrap needs all nodes, and also an operator unless the machines are
/// fixed.
void use_guide_bootstrap(Scenario& s, std::size_t first_nodes) {
    s.bootstrap_expect = first_nodes;
    s.manual_bootstrap =
        s.discovery || std::ranges::any_of(s.faults, [](const Fault& fault) {
            return fault.new_address || fault.kind == Kind::Start || fault.kind == Kind::ScaleIn;
        });
}

void draw_other_settings(Scenario& s, Random& random) {
    s.supervisor = 1s * random.between(1, 5);
    s.stable_after = 1s * random.between(10, 20);
    if (random.chance(1, 6)) s.strategy = "keep-oldest";
    if (random.chance(1, 2)) s.failover_after = 100ms * random.between(15, 40);
    if (random.chance(1, 2)) s.distance = Scenario::Distance::Metro;
    if (random.chance(1, 3)) s.workers = 1 + random.below(3);
    if (random.chance(1, 3)) s.io_loops = 1 + random.below(3);
    if (random.chance(1, 3)) s.discovery = Scenario::DiscoveryFaults{};
    s.tls = random.chance(1, 6);
    s.certificates = s.tls && random.chance(1, 2);
    if (random.chance(1, 2)) s.crash_after = 100ms * random.between(10, 60);
    s.crash_mixed = s.crash_after != 0s && random.chance(1, 3);
    if (s.distance == Scenario::Distance::Lan && random.chance(1, 4))
        s.failover_after = 100ms * random.between(1, 9);
}

void draw_combined_workloads(Scenario& s, Random& random) {
    if (random.chance(2, 3)) {
        s.bank = Scenario::Bank{.store_delay_max = 1ms * random.between(0, 15)};
        if (random.chance(1, 4)) s.bank->store_failed_permille = 30;
    }
    s.feed = random.chance(1, 2);
    s.tells_per_second = random.chance(1, 2) ? 1 : 0;
    if (random.chance(1, 4)) s.metadata_updates = Scenario::MetadataUpdates{.per_second = 1};
    // These send ten messages per node and second, so they are rarer.
    if (!random.chance(1, 10)) return;
    s.shards = 8;
    if (random.chance(1, 2))
        s.actors = Scenario::ActorSettings{.turn_max = 50ms, .has_store = random.chance(1, 2)};
}

/// One condition in three of four runs. A further one begins when the cluster must have recovered.
std::vector<Condition> draw_sequence(const std::vector<Condition>& allowed, Random& random) {
    std::vector<Condition> sequence;
    do {
        sequence.push_back(allowed[random.below(allowed.size())]);
    } while (sequence.size() < conditions_max && !sequence.back().is_last && random.chance(1, 4));
    return sequence;
}

void draw_combined_from(Scenario& s, const std::vector<Condition>& allowed) {
    Random random(s.seed ^ combined_salt);
    Random for_settings = random.fork();
    Random for_workloads = random.fork();

    const bool follows_guide = s.seed % 3 == 1;
    const bool has_other_settings = s.seed % 3 == 2;
    use_default_settings(s);
    if (s.seed % 6 == 0) s.crash_after = service_crash_after;
    if (follows_guide) use_production_guide(s);
    if (has_other_settings) draw_other_settings(s, for_settings);
    draw_combined_workloads(s, for_workloads);

    const std::vector<Condition> sequence = draw_sequence(allowed, random);
    // Small clusters have the least to spare, and cost the least.
    const std::size_t most = random.chance(1, 30) ? Scenario::nodes_max - conditions_max * newcomers_max : 6;
    s.nodes = 3 + random.below(std::min(s.nodes, most) - 2);
    for (const Condition& condition : sequence) s.nodes = std::max(s.nodes, condition.nodes_min);
    const std::size_t first_nodes = s.nodes;

    s.fault_time = formed_by + 1ms * random.between(0, 2000);
    for (const Condition& condition : sequence) {
        if (!s.faults.empty()) s.fault_time += recovery_time(s);
        ConditionDrawing drawing(s, random);
        (drawing.*condition.draw)();
    }
    s.fault_time += 3s;
    s.quiet = 1s;

    if (follows_guide || s.discovery) use_guide_bootstrap(s, first_nodes);
    if (s.data_centers > 1) { // their checkers know only one data center
        s.shards = 0;
        s.actors.reset();
    }
}

} // namespace

void draw_combined(Scenario& scenario) {
    draw_combined_from(scenario, std::vector(all_conditions.begin(), all_conditions.end()));
}

result<Scenario> with_combined_conditions(Scenario scenario, std::string_view list) {
    std::vector<Condition> allowed;
    for (std::size_t from = 0; from <= list.size();) {
        const std::string_view name = list.substr(from, list.find(',', from) - from);
        from += name.size() + 1;
        const std::size_t before = allowed.size();
        for (const Condition& condition : all_conditions)
            if (name == condition.name) allowed.push_back(condition);
        if (allowed.size() != before) continue;

        std::string advice = "valid names:";
        for (const Condition& condition : all_conditions) advice += fmt::format(" {}", condition.name);
        return Error{Errc::not_found, fmt::format("condition '{}'", name), std::move(advice)};
    }
    draw_combined_from(scenario, allowed);
    return scenario;
}

} // namespace muster::sim
