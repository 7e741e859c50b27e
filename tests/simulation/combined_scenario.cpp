// SPDX-License-Identifier: Apache-2.0
#include "combined_scenario.hpp"

#include "default_times.hpp"
#include "fair_queues/drawing.hpp"
#include "node/common/restart_policy.hpp"
#include "promises.hpp"
#include "service/excuses.hpp"
#include "service/healthy_majority.hpp"
#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <muster/cluster/protocol/settings.hpp>
#include <muster/cluster/sbr/settings.hpp>
#include <muster/sim/random.hpp>
#include <numeric>
#include <span>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;
using Kind = Fault::Kind;

constexpr std::uint64_t combined_salt = 0x636f6d62696e6564ULL;
constexpr std::size_t conditions_max = 3;
constexpr std::size_t newcomers_max = 4;
constexpr std::size_t storm_faults_max = 6; ///< each may add a node, and no other condition adds as many
constexpr std::size_t two_sites_nodes_min = 6;
constexpr std::size_t small_nodes_max = 6;
/// From this size on, the roll call has shared answers and bystanders (protocol.md §15.5).
constexpr std::size_t large_nodes_min = 17;

bool is_large(const Scenario& s) { return s.nodes >= large_nodes_min; }

/// Adds the faults of one condition, from the present end of the scenario's faults on.
class ConditionDrawing {
public:
    ConditionDrawing(Scenario& scenario, Random& random)
        : s_(scenario), random_(random), at_(scenario.fault_time) {}

    void crash() { add(Kind::Crash, minority(0), {100ms, 40s}); }
    void reboot() { add(Kind::PowerOff, pick(1), {30s, 60s}); }
    void replacement() {
        const Kind kind = death();
        // A site that loses its majority this way is the condition site-rebuilt.
        const Nodes victims = has_two_sites() ? pick(1, first_movable()) : minority(first_movable());
        add(kind, victims, {1s, 30s}).new_address = true;
        sometimes_join_anywhere();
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
    /// A firewall keeps one member from several others. It is downed, and keeps joining through the rest.
    void firewalled_member() {
        Nodes others = pick(3 + random_.below(s_.nodes - 3));
        const std::size_t member = others.back();
        others.pop_back();
        add(Kind::Partition, {member}, until_after_rejoin()).others = others;
    }
    /// Of three zones, two cannot reach each other. The third reaches both.
    void zone_cut() {
        Nodes nodes = pick(s_.nodes);
        // With a subnet per zone, each accused member may precede all others, and so lead in its own view.
        if (random_.chance(1, 2)) std::ranges::sort(nodes);
        const auto size = std::ssize(nodes) / 3;
        const auto second = nodes.begin() + size;
        add(Kind::Partition, {nodes.begin(), second}, until_after_rejoin()).others = {second, second + size};
    }
    /// The same on an overloaded host, so that a vote takes seconds.
    void zone_cut_stalling() {
        s_.failover_after = 0s; // it would rightly down a node for one stall
        zone_cut();
        const Times length{s_.faults.back().length, s_.faults.back().length};
        if (random_.chance(1, 3)) {
            for (const std::size_t node : pick(s_.nodes)) {
                const Duration stall = time({100ms, tolerated_stutter});
                add(Kind::Stutter, {node}, length).amount = stall.count();
            }
            return;
        }
        keep_only_singleton();
        const Duration broadcast = time({tolerated_broadcast_time / 2, tolerated_broadcast_time});
        add(Kind::Overload, pick(s_.nodes), length).amount =
            broadcast.count() / static_cast<std::int64_t>(s_.nodes);
    }
    /// Members with more work may stall many times as long as their monitors.
    void starved_cluster() {
        if (random_.chance(1, 3)) {
            const Duration longest = time({30s, 60s});
            add(Kind::Starve, minority(0), {1min, 2min}).amount = longest.count();
        }
        starve(pick(s_.nodes));
    }
    void starved_nodes() { starve(random_.chance(3, 4) ? minority(0) : pick(s_.nodes / 2 + 1)); }
    void degraded_link() {
        const bool is_lossy = random_.chance(1, 2);
        Fault& fault = add_lasting(is_lossy ? Kind::Lossy : Kind::Slow, pick(1));
        fault.amount = is_lossy ? random_.between(10, 500) : time({10ms, 800ms}).count();
    }

    void rolling_restart() { add_rollout(0); }
    void rollout() {
        add_rollout(first_movable()).new_address = true;
        sometimes_join_anywhere();
    }
    void rollout_without_leaves() {
        add_rollout(first_movable()).new_address = true;
        s_.faults.back().amount = random_.between(1, 2);
    }
    /// The tells that a leaver has queued take 4 to 13 s.
    void leave_over_narrow_link() {
        const Nodes leaver = pick(1);
        const std::int64_t rate = random_.between(20'000, 60'000);
        add(Kind::Narrow, leaver, {20s, 20s}).amount = rate;
        at_ += time({100ms, 2s});
        add(Kind::Leave, leaver, {100ms, 2s});
    }
    void scale_out() {
        add(Kind::Start, newcomers(), {});
        sometimes_join_anywhere();
    }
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
    /// One member has used up its descriptors, and then a healthy one restarts.
    void no_descriptors() {
        const Nodes nodes = pick(2);
        add(Kind::NoDescriptors, {nodes[0]}, {10s, 70s});
        at_ += time({0s, 8s});
        const Kind restart = random_.chance(2, 3) ? Kind::Leave : Kind::Crash;
        add(restart, {nodes[1]}, {100ms, 2s});
    }
    /// The newcomers reach only the seeds and each other.
    void firewalled_joiners() {
        const Nodes closed = pick(s_.nodes, s_.seed_nodes);
        const Nodes joiners = newcomers();
        add_lasting(Kind::Partition, joiners).others = closed;
        add(Kind::Start, joiners, {});
    }
    /// The operator clears the dead members when the faults end.
    void site_rebuilt() {
        Nodes lost = site(1);
        if (random_.chance(1, 2)) lost.resize(lost.size() / 2 + 1);
        add(Kind::PowerOff, lost, {30s, 60s}).new_address = true;
        s_.fault_time += 50s;
    }
    /// The majority of a site is cut off. The rest of that site still reaches the other one.
    void site_split() {
        Nodes most = site(random_.below(2));
        most.resize(most.size() / 2 + 1);
        add(Kind::Partition, most, {60s, 130s});
    }
    void site_cut() { add(Kind::Partition, site(random_.below(2)), {45s, 70s}); }
    /// The first members of a site freeze. They are usually the oldest, which the other site monitors.
    void monitored_frozen() {
        Nodes first = site(random_.below(2));
        std::ranges::sort(first);
        first.resize(MultiDcSettings{}.cross_dc_connections);
        add(Kind::Pause, first, {20s, 40s});
    }
    /// Both sites have a rolling restart while the link between them is down.
    void restarts_across_cut() {
        add(Kind::Partition, site(random_.below(2)), {20s, 60s});
        at_ += time({0s, 8s});
        for (std::size_t center = 0; center < 2; ++center) add(Kind::Rollout, site(center), {0s, 3s});
        restart_one_later();
    }
    /// Every process dies around a cut between the sites: half of them crash, and then the others lose power.
    void crashes_around_cut() {
        const Duration cut = add(Kind::Partition, site(random_.below(2)), {10s, 30s}).length;
        const Nodes all = pick(s_.nodes);
        const auto middle = all.begin() + std::ssize(all) / 2;
        at_ += time({0s, cut});
        add(Kind::Crash, {all.begin(), middle}, {100ms, 2s});
        at_ += time({1s, 8s});
        add(Kind::PowerOff, {middle, all.end()}, {1s, 50s});
        restart_one_later();
    }

    /// A minority is cut off and removed. One newcomer joins the others, and a second one, which reaches all,
    /// joins through a removed member. Then all older members restart, so that these two are the oldest.
    void join_through_removed() {
        s_.singleton = true;
        const Nodes old = pick(s_.nodes);
        const Nodes removed(old.begin(), old.begin() + (std::ssize(old) - 1) / 2);
        const std::size_t first = s_.nodes++;
        const std::size_t second = s_.nodes++;
        const Duration verdict = s_.failover_after != 0s ? s_.failover_after : s_.stable_after;
        for (const std::size_t node : removed) {
            Nodes others = old;
            std::ranges::replace(others, node, first);
            add(Kind::Partition, {node}, {verdict + 10s, verdict + 15s}).others = others;
        }
        at_ += time({verdict, verdict + 2s});
        add(Kind::Start, {first}, {});
        at_ += time({1s, 4s});
        add(Kind::Start, {second}, {}).others = {removed.front()};
        s_.faults.back().joins_directly = true;
        at_ = s_.fault_time + time({5s, 15s});
        add(Kind::Rollout, old, {0s, 1s});
        s_.fault_time += 10s;
    }
    /// While one member is paused, a second one restarts, and then a third one dies.
    void losses_during_pause() {
        Nodes victims = pick(3);
        if (victims[2] > victims[1]) std::swap(victims[1], victims[2]); // the lower address wins a tie
        const Duration resumes_at = at_ + add(Kind::Pause, {victims[0]}, {8s, 14s}).length;
        at_ += time({500ms, 3s});
        add(Kind::Leave, {victims[1]}, {100ms, 1s});
        at_ = resumes_at - time({100ms, 3s});
        add(death(), {victims[2]}, {30s, 60s});
    }
    /// A member dies and is replaced at once. Before it has been removed, two more die.
    void deaths_after_replacement() {
        const Nodes replaced = pick(1, first_movable());
        add(death(), replaced, {100ms, 3s}).new_address = true;
        at_ += time({8s, 15s});
        Nodes victims = pick(3);
        std::erase(victims, replaced.front());
        victims.resize(2);
        add(death(), victims, {30s, 50s});
    }
    /// While one member is paused, newcomers join and crash for good.
    void joiners_crash() {
        add(Kind::Pause, pick(1), {2s, brief_outage_max});
        at_ += time({500ms, 1500ms});
        const Nodes joiners = newcomers(2);
        add(Kind::Start, joiners, {});
        at_ += time({500ms, 2s});
        add(Kind::Crash, joiners, {});
        s_.fault_time += 30s;
    }
    /// The first node is cut off, and the cluster doubles. Then all older nodes are cut off from the new
    /// ones, and reach the first one again.
    void scale_out_between_cuts() {
        const Nodes old = pick(s_.nodes);
        const Duration removed = s_.stable_after + 10s;
        add(Kind::Partition, {0}, {2 * removed + 10s, 2 * removed + 20s});
        at_ += time({removed, removed + 5s});
        add(Kind::Start, newcomers(std::min(old.size(), newcomers_max)), {});
        at_ += time({3s, 10s});
        add(Kind::Partition, old, {removed + 20s, removed + 40s});
    }

    void majority_restart() {
        const Times length = random_.chance(2, 3) ? Times{100ms, 3s} : Times{3s, 15s};
        add(Kind::Crash, pick(s_.nodes / 2 + 1), length);
    }
    void network_outage() { add(Kind::Blackout, pick(s_.nodes), {10s, 60s}); }
    /// The machines return one by one. Of pods, one may return on another machine.
    void power_cut() {
        for (const std::size_t node : pick(s_.nodes)) add(Kind::PowerOff, {node}, {20s, 35s});
        s_.faults.back().new_address = s_.pods && !has_two_sites() && random_.chance(1, 2);
    }
    /// The new pods may start before or after the old ones have gone.
    void all_pods_deleted() {
        const Times start = random_.chance(1, 2) ? Times{1ms, 500ms} : Times{500ms, 10s};
        add(Kind::Leave, pick(s_.nodes), start).new_address = true;
    }
    /// A majority is cut off, and runs on. The others restart, and an autoscaler adds pods beside them. The
    /// majority's pods are evicted, and learn of it when the partition has healed.
    void new_pods_beside_partition() {
        const Nodes all = pick(s_.nodes);
        const auto middle = all.begin() + std::ssize(all) / 2 + 1;
        const Nodes most(all.begin(), middle);
        const Duration heals_at = at_ + add(Kind::Partition, most, {50s, 80s}).length;
        at_ += time({0s, 5s});
        add(Kind::Crash, {middle, all.end()}, {100ms, 3s});
        at_ += time({1s, 15s});
        add(Kind::Start, newcomers(std::min(most.size(), newcomers_max)), {});
        at_ += time({1s, 15s});
        const Duration unaware = heals_at - at_ + time({0s, 10s});
        add(Kind::ScaleIn, most, {60s, 60s}).amount = unaware.count();
    }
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
                                   Kind::Partition, Kind::OneWay,   Kind::Reset, Kind::Start};
        for (auto count = random_.between(2, storm_faults_max); count > 0; --count) {
            const Kind kind = kinds.at(random_.below(kinds.size()));
            if (kind == Kind::Start)
                add(kind, newcomers(1), {}).joins_directly = true;
            else
                add(kind, pick(random_.chance(2, 3) ? 1 : 2), {100ms, 30s});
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
    bool has_two_sites() const { return s_.data_centers > 1; }
    /// Seeds keep their addresses.
    std::size_t first_movable() const { return s_.discovery ? 0 : s_.seed_nodes; }
    std::size_t minority_size() { return 1 + random_.below((s_.nodes - 1) / 2); }
    Times until_after_rejoin() const { return {s_.stable_after + 20s, s_.stable_after + 50s}; }

    /// Of each site.
    Nodes minority(std::size_t first) {
        const std::size_t per_site_max = (s_.nodes / s_.data_centers - 1) / 2;
        std::vector<std::size_t> picked(s_.data_centers);
        Nodes nodes;
        for (const std::size_t node : pick(minority_size(), first))
            if (++picked[node % s_.data_centers] <= per_site_max) nodes.push_back(node);
        return nodes;
    }

    /// Up to `count` nodes from `first` on, in random order.
    Nodes pick(std::size_t count, std::size_t first = 0) {
        Nodes nodes(s_.nodes - first);
        std::iota(nodes.begin(), nodes.end(), first);
        for (std::size_t i = nodes.size(); i > 1; --i) std::swap(nodes[i - 1], nodes[random_.below(i)]);
        nodes.resize(std::min(count, nodes.size()));
        return nodes;
    }

    /// In random order.
    Nodes site(std::size_t center) {
        Nodes nodes = pick(s_.nodes);
        std::erase_if(nodes, [center](std::size_t node) { return node % 2 != center; });
        return nodes;
    }

    Nodes newcomers() {
        return newcomers(1 + random_.below(std::min<std::size_t>(s_.nodes - 1, newcomers_max)));
    }
    Nodes newcomers(std::size_t count) {
        Nodes nodes(count);
        for (std::size_t& node : nodes) node = s_.nodes++;
        return nodes;
    }

    /// In half of the runs, a member dies or a minority is cut off meanwhile. The run outlasts its excuses,
    /// so the service has to return in time.
    void starve(const Nodes& nodes) {
        s_.singleton = true;
        const Duration longest = time(random_.chance(1, 2) ? Times{5s, 8s} : Times{8s, 30s});
        add(Kind::Starve, nodes, {1min, 3min}).amount = longest.count();

        at_ += time({5s, 50s});
        const bool is_minority = 2 * nodes.size() < s_.nodes;
        if (random_.chance(1, 4)) {
            const Kind kind = death();
            add(kind, pick(1), {30s, 60s});
        } else if (random_.chance(1, 3)) {
            add(Kind::Partition, is_minority ? nodes : minority(0), until_after_rejoin());
        }
        s_.fault_time += recovery_time(s_) + 10s;
    }

    void keep_only_singleton() {
        s_.singleton = true;
        s_.feed = false;
        s_.shards = s_.tells_per_second = 0;
        s_.bank.reset();
        s_.actors.reset();
        s_.metadata_updates.reset();
    }

    /// For the new processes of the latest fault.
    void sometimes_join_anywhere() { s_.faults.back().joins_directly = random_.chance(1, 3); }

    /// It shows whether the views that the faults have left give a shard two owners.
    void restart_one_later() {
        at_ = s_.fault_time + time({10s, 30s});
        add(Kind::Leave, pick(1), {100ms, 2s});
    }

    Fault& add(Kind kind, Nodes nodes, Times length) {
        s_.faults.push_back({at_, kind, std::move(nodes), {}, time(length), 0});
        s_.fault_time = std::max(s_.fault_time, at_ + s_.faults.back().length);
        return s_.faults.back();
    }

    Fault& add_lasting(Kind kind, Nodes nodes) {
        const std::uint64_t percent = random_.below(100);
        const Times length = percent < 1 && !is_large(s_) ? Times{10min, 10min}
                             : percent < 30               ? Times{1min, 2min}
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

enum class Sites : std::uint8_t { Any, One, Two };

/// Weights. A condition is rare if it often leaves no majority, which excuses its whole site from service, or
/// if it needs many nodes.
constexpr std::size_t rare = 1;
constexpr std::size_t frequent = 3;

struct Condition {
    std::string_view name;
    void (ConditionDrawing::*draw)();
    std::size_t weight = frequent;
    std::size_t nodes_min = 3;
    Sites sites = Sites::Any;
    bool is_last = false;        ///< it takes nodes or seeds away, so no other condition follows
    bool prefers_fewest = false; ///< a cluster with nodes to spare hardly notices it
    bool needs_pods = false;
    bool needs_bootstrap_rule = false; ///< so that a second cluster is a violation
};

constexpr std::array all_conditions{
    Condition{.name = "crash", .draw = &ConditionDrawing::crash},
    Condition{.name = "replacement", .draw = &ConditionDrawing::replacement, .nodes_min = 4},
    Condition{.name = "partition", .draw = &ConditionDrawing::partition},
    Condition{.name = "pause", .draw = &ConditionDrawing::pause},
    Condition{.name = "forged-refusals", .draw = &ConditionDrawing::forged_refusals},
    Condition{.name = "broken-link", .draw = &ConditionDrawing::broken_link},
    Condition{.name = "degraded-link", .draw = &ConditionDrawing::degraded_link},
    Condition{.name = "rolling-restart", .draw = &ConditionDrawing::rolling_restart},
    Condition{.name = "rollout", .draw = &ConditionDrawing::rollout, .nodes_min = 4},
    Condition{.name = "scale-out", .draw = &ConditionDrawing::scale_out},
    Condition{.name = "scale-in",
              .draw = &ConditionDrawing::scale_in,
              .nodes_min = 4,
              .sites = Sites::One,
              .is_last = true},
    Condition{.name = "majority-restart", .draw = &ConditionDrawing::majority_restart, .weight = rare},
    Condition{.name = "storm", .draw = &ConditionDrawing::storm, .weight = rare},
    Condition{
        .name = "crash-loop-new-address", .draw = &ConditionDrawing::crash_loop_new_address, .nodes_min = 4},
    Condition{.name = "two-crash-loops",
              .draw = &ConditionDrawing::two_crash_loops,
              .nodes_min = 5,
              .sites = Sites::One},
    Condition{.name = "rollout-without-leaves",
              .draw = &ConditionDrawing::rollout_without_leaves,
              .nodes_min = 8,
              .sites = Sites::One},
    Condition{.name = "scale-in-frozen",
              .draw = &ConditionDrawing::scale_in_frozen,
              .nodes_min = 9,
              .sites = Sites::One,
              .is_last = true},
    Condition{.name = "dns-outage",
              .draw = &ConditionDrawing::dns_outage,
              .weight = rare,
              .nodes_min = 16,
              .sites = Sites::One},
    Condition{.name = "no-new-connections",
              .draw = &ConditionDrawing::no_new_connections,
              .weight = rare,
              .nodes_min = 16,
              .sites = Sites::One},
    Condition{.name = "firewalled-joiners",
              .draw = &ConditionDrawing::firewalled_joiners,
              .nodes_min = 4,
              .sites = Sites::One},
    Condition{.name = "site-rebuilt",
              .draw = &ConditionDrawing::site_rebuilt,
              .weight = rare,
              .sites = Sites::Two,
              .is_last = true},
    Condition{.name = "crash-loop", .draw = &ConditionDrawing::crash_loop},
    Condition{.name = "restart-in-gap",
              .draw = &ConditionDrawing::restart_in_gap,
              .weight = rare,
              .sites = Sites::One},
    Condition{.name = "watcher-restart", .draw = &ConditionDrawing::watcher_restart},
    Condition{.name = "reboot", .draw = &ConditionDrawing::reboot},
    Condition{.name = "dead-accuser", .draw = &ConditionDrawing::dead_accuser, .nodes_min = 5},
    Condition{
        .name = "site-split", .draw = &ConditionDrawing::site_split, .weight = rare, .sites = Sites::Two},
    Condition{.name = "restarts-across-cut",
              .draw = &ConditionDrawing::restarts_across_cut,
              .weight = rare,
              .sites = Sites::Two},
    Condition{.name = "crashes-around-cut",
              .draw = &ConditionDrawing::crashes_around_cut,
              .weight = rare,
              .sites = Sites::Two},
    Condition{.name = "join-through-removed",
              .draw = &ConditionDrawing::join_through_removed,
              .weight = rare,
              .nodes_min = 5,
              .sites = Sites::One,
              .needs_pods = true},
    Condition{.name = "losses-during-pause",
              .draw = &ConditionDrawing::losses_during_pause,
              .weight = rare,
              .sites = Sites::One,
              .prefers_fewest = true},
    Condition{.name = "joiners-crash",
              .draw = &ConditionDrawing::joiners_crash,
              .weight = rare,
              .sites = Sites::One,
              .is_last = true,
              .prefers_fewest = true},
    Condition{.name = "scale-out-between-cuts",
              .draw = &ConditionDrawing::scale_out_between_cuts,
              .weight = rare,
              .sites = Sites::One,
              .prefers_fewest = true},
    Condition{.name = "deaths-after-replacement",
              .draw = &ConditionDrawing::deaths_after_replacement,
              .weight = rare,
              .nodes_min = 5,
              .sites = Sites::One,
              .prefers_fewest = true},
    Condition{.name = "network-outage", .draw = &ConditionDrawing::network_outage, .weight = rare},
    Condition{.name = "power-cut", .draw = &ConditionDrawing::power_cut, .weight = rare},
    Condition{.name = "all-pods-deleted",
              .draw = &ConditionDrawing::all_pods_deleted,
              .weight = rare,
              .sites = Sites::One,
              .needs_pods = true},
    Condition{.name = "new-pods-beside-partition",
              .draw = &ConditionDrawing::new_pods_beside_partition,
              .weight = rare,
              .sites = Sites::One,
              .is_last = true,
              .needs_pods = true},
    Condition{.name = "no-descriptors",
              .draw = &ConditionDrawing::no_descriptors,
              .weight = rare,
              .sites = Sites::One},
    Condition{.name = "firewalled-member",
              .draw = &ConditionDrawing::firewalled_member,
              .nodes_min = 4,
              .sites = Sites::One},
    Condition{.name = "zone-cut", .draw = &ConditionDrawing::zone_cut, .nodes_min = 6, .sites = Sites::One},
    Condition{.name = "zone-cut-stalling",
              .draw = &ConditionDrawing::zone_cut_stalling,
              .weight = rare,
              .nodes_min = 21,
              .sites = Sites::One},
};

/// Each site has more members than the other one monitors. These conditions have seeds of their own, so that
/// the recorded seeds keep their meaning.
constexpr std::size_t large_sites_nodes_min = 14;
constexpr std::array large_site_conditions{
    Condition{.name = "site-cut",
              .draw = &ConditionDrawing::site_cut,
              .nodes_min = large_sites_nodes_min,
              .sites = Sites::Two,
              .is_last = true},
    Condition{.name = "monitored-frozen",
              .draw = &ConditionDrawing::monitored_frozen,
              .weight = rare,
              .nodes_min = large_sites_nodes_min,
              .sites = Sites::Two,
              .is_last = true},
};

bool has_large_sites(const Scenario& s) { return s.nodes >= large_sites_nodes_min && s.seed % 50 == 48; }

/// The stages of tests/run use the seeds up to 1000 for the conditions above, and run these by name.
constexpr std::array high_seed_conditions{
    Condition{.name = "starved-cluster",
              .draw = &ConditionDrawing::starved_cluster,
              .sites = Sites::One,
              .is_last = true,
              .needs_bootstrap_rule = true},
    Condition{.name = "starved-nodes",
              .draw = &ConditionDrawing::starved_nodes,
              .sites = Sites::One,
              .is_last = true,
              .needs_bootstrap_rule = true},
    Condition{
        .name = "leave-over-narrow-link", .draw = &ConditionDrawing::leave_over_narrow_link, .weight = rare},
};

bool has_high_seed_condition(const Scenario& s) { return s.seed > 1000 && s.seed % 13 == 0; }

bool follows_guide(const Scenario& s) { return s.seed % 3 == 1; }

void use_default_settings(Scenario& s) {
    s.orchestrated = s.forced_bootstrap = true;
    s.supervisor = 2s;
    s.seed_nodes = 3;
    s.stable_after = SbrSettings{}.stable_after;
    s.unstable_guard = true;
}

void use_run_service(Scenario& s) {
    s.rejoin = true;
    s.crash_after = RestartPolicy::default_crash_after;
}

void use_pods(Scenario& s) {
    s.discovery = Scenario::DiscoveryFaults{};
    s.pods = s.bootstrap_expect_all = true;
}

void use_bank_settings(Scenario& s) {
    use_run_service(s);
    s.tls = true;
    use_default_times(s);
    s.workers = 2;
}

/// Without a list of pods, a bootstrap needs all nodes, and also an operator unless the machines are fixed.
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
    s.rejoin = random.chance(2, 3);
    if (s.discovery && random.chance(2, 3)) use_pods(s);
    if (s.pods) s.discovery->delay_max = 1ms * random.between(0, 300);
    if (!random.chance(1, s.data_centers > 1 ? 2 : 6)) return;
    s.strategy = "lease-majority";
    s.failover_after = s.crash_after = 0s; // they need a vote
    s.crash_mixed = false;
}

void draw_combined_settings(Scenario& s, Random& random) {
    use_default_settings(s);
    if (s.data_centers > 1) s.seed_nodes = 4; // two of each site
    if (s.seed % 3 == 2) return draw_other_settings(s, random);
    if (follows_guide(s))
        use_bank_settings(s);
    else if (random.chance(2, 3))
        use_run_service(s);
    if (s.rejoin && random.chance(1, 2)) use_pods(s);
}

/// The times that have been drawn win.
void fill_in_early_verdicts(Scenario& s) {
    Scenario defaults = s;
    use_default_early_verdicts(defaults);
    if (s.failover_after == 0s) s.failover_after = defaults.failover_after;
    if (s.crash_after == 0s) s.crash_after = defaults.crash_after;
}

void draw_combined_workloads(Scenario& s, Random& random) {
    if (random.chance(2, 3)) {
        s.bank = Scenario::Bank{.store_delay_max = 1ms * random.between(0, 15)};
        if (random.chance(1, 4)) s.bank->store_failed_permille = 30;
    }
    s.singleton = s.data_centers > 1;               // the bank runs only in the first
    s.feed = random.chance(1, is_large(s) ? 6 : 2); // its traffic grows with the square of the size
    s.tells_per_second = random.chance(1, 2) ? 1 : 0;
    if (random.chance(1, 4)) s.metadata_updates = Scenario::MetadataUpdates{.per_second = 1};
    // These send ten messages per node and second, so they are rarer.
    if (!random.chance(1, 10)) return;
    s.shards = 8;
    if (random.chance(1, 2))
        s.actors = Scenario::ActorSettings{.turn_max = 50ms, .has_store = random.chance(1, 2)};
}

/// One condition in three of four runs. A further one begins when the cluster must have recovered. The first
/// one decides on the number of sites.
std::vector<Condition> draw_sequence(Scenario& s, std::span<const Condition> conditions, Random& random) {
    std::vector<Condition> allowed;
    for (const Condition& condition : conditions) allowed.insert(allowed.end(), condition.weight, condition);

    std::vector<Condition> sequence{allowed[random.below(allowed.size())]};
    const Sites needed = sequence.front().sites;
    const bool has_two = needed == Sites::Two || (needed == Sites::Any && random.chance(1, 6));
    s.data_centers = has_two ? 2 : 1;
    std::erase_if(allowed,
                  [&](const Condition& other) { return other.sites == (has_two ? Sites::One : Sites::Two); });

    while (sequence.size() < conditions_max && !sequence.back().is_last && random.chance(1, 4))
        sequence.push_back(allowed[random.below(allowed.size())]);
    return sequence;
}

/// Small clusters have the least to spare, and cost the least.
void draw_size(Scenario& s, const std::vector<Condition>& sequence, Random& random) {
    const std::size_t most = std::min(s.nodes, Scenario::nodes_max - conditions_max * storm_faults_max);
    if (most >= large_nodes_min && sequence.size() == 1 && random.chance(1, 8)) {
        // Two steps favour the lower sizes.
        const std::size_t excess_max = random.below(most - large_nodes_min + 1);
        s.nodes = large_nodes_min + random.below(excess_max + 1);
    } else {
        const std::size_t limit = random.chance(1, 30) ? most : std::min(most, small_nodes_max);
        s.nodes = 3 + random.below(limit - 2);
    }
    if (sequence.front().prefers_fewest && random.chance(3, 4)) s.nodes = 3;
    if (s.data_centers > 1) s.nodes = std::max(s.nodes, two_sites_nodes_min);
    for (const Condition& condition : sequence) s.nodes = std::max(s.nodes, condition.nodes_min);
}

/// Newcomers then have the lowest addresses, so they lead and win ties.
void reverse_addresses(Scenario& s) {
    for (Fault& fault : s.faults)
        for (std::vector<std::size_t>* nodes : {&fault.nodes, &fault.others})
            for (std::size_t& node : *nodes) node = s.nodes - 1 - node;
}

/// It would charge for each tell of a busy workload.
bool has_overload(const Scenario& s) {
    return std::ranges::count(s.faults, Kind::Overload, &Fault::kind) != 0;
}

/// Three seeds in seven, and none of tests/sim/found.md.
bool has_coroutine_handlers(const Scenario& s) {
    const std::uint64_t rest = s.seed % 7;
    return (rest == 1 || rest == 2 || rest == 4) && !has_overload(s);
}

void draw_combined_from(Scenario& s, std::span<const Condition> allowed) {
    Random random(s.seed ^ combined_salt);
    Random for_settings = random.fork();
    Random for_workloads = random.fork();

    const std::vector<Condition> sequence = draw_sequence(s, allowed, random);
    draw_combined_settings(s, for_settings);
    if (s.seed % 4 >= 2) fill_in_early_verdicts(s); // the parity alone decides how a run ends
    if (!s.pods && std::ranges::any_of(sequence, &Condition::needs_pods)) use_pods(s);
    draw_size(s, sequence, random);
    draw_combined_workloads(s, for_workloads);
    const std::size_t first_nodes = s.nodes;

    s.fault_time = formed_by + 1ms * random.between(0, 2000);
    for (const Condition& condition : sequence) {
        if (!s.faults.empty()) s.fault_time += recovery_time(s);
        ConditionDrawing drawing(s, random);
        (drawing.*condition.draw)();
    }
    s.fault_time += 3s;
    s.quiet = 1s;

    if (s.discovery && s.data_centers == 1 && random.chance(1, 2)) reverse_addresses(s);
    const bool needs_rule = std::ranges::any_of(sequence, &Condition::needs_bootstrap_rule);
    if (!s.pods && (follows_guide(s) || s.discovery || needs_rule)) use_guide_bootstrap(s, first_nodes);
    if (s.data_centers > 1) { // their checkers know only one data center
        s.shards = 0;
        s.actors.reset();
    }
    if (!has_overload(s)) draw_slow_recipients(s, 10);
    s.coroutine_handlers = has_coroutine_handlers(s);
}

} // namespace

void draw_combined(Scenario& scenario) {
    if (has_large_sites(scenario)) return draw_combined_from(scenario, large_site_conditions);
    if (has_high_seed_condition(scenario)) return draw_combined_from(scenario, high_seed_conditions);
    draw_combined_from(scenario, all_conditions);
}

result<Scenario> with_combined_conditions(Scenario scenario, std::string_view list) {
    std::vector<Condition> known(all_conditions.begin(), all_conditions.end());
    known.insert(known.end(), large_site_conditions.begin(), large_site_conditions.end());
    known.insert(known.end(), high_seed_conditions.begin(), high_seed_conditions.end());
    std::vector<Condition> allowed;
    for (std::size_t from = 0; from <= list.size();) {
        const std::string_view name = list.substr(from, list.find(',', from) - from);
        from += name.size() + 1;
        const std::size_t before = allowed.size();
        for (const Condition& condition : known)
            if (name == condition.name) allowed.push_back(condition);
        if (allowed.size() != before) continue;

        std::string advice = "valid names:";
        for (const Condition& condition : known) advice += fmt::format(" {}", condition.name);
        return Error{Errc::not_found, fmt::format("condition '{}'", name), std::move(advice)};
    }
    draw_combined_from(scenario, allowed);
    return scenario;
}

} // namespace muster::sim
