// SPDX-License-Identifier: Apache-2.0
#include "drawing.hpp"

#include "../survival_scenario.hpp"
#include "../worker_scenario.hpp"
#include "move_steps.hpp"
#include <algorithm>
#include <array>
#include <muster/sim/random.hpp>
#include <numeric>
#include <utility>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

/// Runs are short, so that thousands of seeds take minutes.
class ShardDrawing {
public:
    explicit ShardDrawing(Scenario& scenario) : s_(scenario), random_(scenario.seed ^ 0x736861726473ULL) {}

    void draw() {
        draw_settings();
        const auto plan = random_.below(100);
        if (plan < 25) {
            draw_graceful_changes();
        } else if (plan < 55) {
            draw_interrupted_hand_over();
        } else if (plan < 70) {
            draw_outage(cut(minority()));
        } else if (plan < 80) {
            draw_outage(freeze());
        } else if (plan < 88) {
            draw_down();
        } else if (plan < 92) {
            draw_tolerated_fault();
        } else {
            draw_mixture();
        }
        finish();
    }

    void draw_moves() {
        const std::size_t nodes_max = s_.nodes;
        draw_settings();
        s_.balanced_shards = !s_.sticky_shards && random_.chance(1, 2);
        const auto plan = random_.below(100);
        if (plan < 35) {
            s_.nodes = std::max<std::size_t>(5, std::min<std::size_t>(nodes_max, 5 + random_.below(3)));
            draw_change_beside_a_failure();
            return finish();
        }
        if (random_.chance(1, 4)) s_.failing_begins_permille = one_of({100U, 400U});
        if (plan < 45)
            draw_graceful_changes();
        else
            draw_interrupted_steps();
        finish();
        if (random_.chance(1, 4)) add_workers(s_);
    }

    void draw_actors() {
        draw_settings();
        s_.balanced_shards = !s_.sticky_shards && random_.chance(1, 4);
        s_.shards = std::min<std::size_t>(s_.shards, 8);
        s_.entity_state_bytes = std::min<std::size_t>(s_.entity_state_bytes, 70'000);
        s_.actors = draw_actor_settings();
        const auto plan = random_.below(100);
        if (plan < 20)
            draw_graceful_changes();
        else if (plan < 35)
            draw_second_move();
        else if (plan < 78)
            draw_interrupted_loans();
        else if (plan < 90)
            draw_outage(random_.chance(1, 2) ? cut(minority()) : freeze());
        else if (plan < 94)
            draw_down();
        else
            draw_mixture();
        for (Fault& fault : s_.faults)
            if (fault.after_hand_over && fault.step.empty()) fault.step = "loan";
        finish();
        if (random_.chance(1, 3)) add_workers(s_);
        s_.actors->has_drills = random_.chance(1, 3);
    }

    void draw_rolling_failover() {
        draw_settings();
        s_.strategy =
            one_of({"keep-majority", "keep-majority", "keep-majority", "static-quorum", "keep-oldest"});
        s_.entity_state_bytes = 0;
        s_.failover_after = one_of<Duration>({1s, 1500ms, 1500ms});
        s_.failover_mixed = random_.chance(1, 6);
        const Nodes victims = random_.chance(1, 2) ? minority() : some_nodes(1);
        // Slow links lengthen the leases of the members that will fail.
        if (random_.chance(1, 3))
            add(at_ - 2s, Kind::Slow, victims, between(2s, 5s)).amount = between(50ms, 300ms).count();
        add_rolling_changes();
        const auto kind = random_.below(10);
        s_.faults.push_back(
            kind < 4
                ? death(victims)
                : Fault{at_, kind < 8 ? Kind::Partition : Kind::Pause, victims, {}, between(3s, 12s), 0});
        if (random_.chance(1, 4)) {
            at_ += between(1s, 4s);
            s_.faults.push_back(death(some_nodes(1)));
        }
        finish();
    }

private:
    void finish() {
        draw_default_guard(s_);
        std::ranges::stable_sort(s_.faults, {}, &Fault::at);
        s_.fault_time = at_ + 3s;
        for (const Fault& fault : s_.faults)
            s_.fault_time = std::max(s_.fault_time, fault.at + fault.length + 3s);
    }

    using Kind = Fault::Kind;
    using Nodes = std::vector<std::size_t>;

    Duration between(Duration low, Duration high) { return 1ms * random_.between(low / 1ms, high / 1ms); }
    template <class T>
    T one_of(std::initializer_list<T> choices) {
        return std::data(choices)[random_.below(choices.size())];
    }
    std::size_t any_node() { return random_.below(s_.nodes); }
    Fault& add(Duration at, Kind kind, Nodes nodes, Duration length = {}) {
        return s_.faults.emplace_back(Fault{at, kind, std::move(nodes), {}, length, 0});
    }

    /// Node 0, the oldest, is among them more often than chance would have it.
    Nodes some_nodes(std::size_t count) {
        Nodes nodes(s_.nodes);
        std::iota(nodes.begin(), nodes.end(), std::size_t{0});
        for (std::size_t i = random_.chance(1, 3) ? 1 : 0; i + 1 < nodes.size(); ++i)
            std::swap(nodes[i], nodes[i + random_.below(nodes.size() - i)]);
        nodes.resize(count);
        return nodes;
    }
    Nodes minority() { return some_nodes(1 + random_.below(s_.nodes / 2)); }

    void draw_settings() {
        using Distance = Scenario::Distance;
        const std::size_t first = random_.below(s_.nodes - 2);
        s_.nodes = 3 + std::min<std::size_t>(first, random_.below(s_.nodes - 2));
        s_.strategy = one_of({"keep-majority", "keep-majority", "keep-majority", "keep-majority",
                              "static-quorum", "keep-oldest", "keep-referee", "lease-majority"});
        s_.stable_after = one_of<Duration>({2s, 3s, 3s, 7s});
        // The recorded seeds depend on this draw.
        if (s_.strategy == "keep-majority") static_cast<void>(random_.chance(1, 4));
        s_.distance = one_of({Distance::Lan, Distance::Lan, Distance::Metro, Distance::Wan});
        s_.tells_per_second = 0;
        s_.quiet = 1s;
        s_.shards = one_of<std::size_t>({1, 3, 8, 8, 16});
        s_.shard_proxies = random_.chance(1, 5) ? 1 : 0;
        s_.sticky_shards = random_.chance(1, 8);
        if (random_.chance(1, 2)) s_.shard_hooks = one_of<Duration>({2ms, 30ms, 300ms});
        if (random_.chance(1, 8)) {
            s_.shards = 3;
            s_.entity_state_bytes = one_of<std::size_t>({20'000, 300'000});
        }
        at_ = between(4s, 6s);
    }

    /// A join, a leave, several leaves at once, or a join that overlaps a leave.
    void add_membership_change(Duration at) {
        const auto change = random_.below(4);
        if (change == 0 || change == 1) add_join(at + between(0ms, 20ms));
        if (change == 0 && !s_.faults.empty()) return;
        const std::size_t leavers = change == 3 ? 2 + random_.below(s_.nodes - 2) : 1;
        const Duration apart_max = one_of<Duration>({0ms, 5ms, 300ms});
        for (const std::size_t node : some_nodes(leavers)) {
            const Duration apart = between(0ms, apart_max);
            add(at + apart, Kind::Leave, {node}, between(100ms, 4s));
        }
    }

    /// Starts the last node late, once in a scenario.
    void add_join(Duration at) {
        if (std::ranges::count(s_.faults, Kind::Start, &Fault::kind) == 0)
            add(at, Kind::Start, {s_.nodes - 1});
    }

    /// Joins and leaves in quick succession. The joiners may outnumber the earlier members.
    void add_rolling_changes() {
        std::size_t started = s_.nodes - random_.below(s_.nodes);
        std::size_t leaves = random_.below(2) + (started == s_.nodes ? 1 : 0);
        while (started < s_.nodes || leaves > 0) {
            if (leaves > 0 && (started == s_.nodes || (started > 1 && random_.chance(1, 2)))) {
                const std::size_t leaver = random_.below(started);
                add(at_, Kind::Leave, {leaver}, between(100ms, 2s));
                --leaves;
            } else {
                add(at_, Kind::Start, {started++});
            }
            at_ += between(0ms, one_of<Duration>({10ms, 200ms, 1500ms}));
        }
    }

    void draw_graceful_changes() {
        if (random_.chance(1, 6)) s_.strategy = one_of({"none", "down-all"});
        for (std::uint64_t left = 1 + random_.below(3); left > 0; --left) {
            add_membership_change(at_);
            if (random_.chance(1, 4)) aim_at_hand_over(add(at_, Kind::Reset, {any_node()}));
            at_ += between(6s, 8s);
        }
    }

    /// A hand-over takes a few round trips, and the time of the hooks.
    void aim_at_hand_over(Fault& fault) {
        const Duration delay = s_.distance == Scenario::Distance::Lan     ? 100us
                               : s_.distance == Scenario::Distance::Metro ? Duration(3ms)
                                                                          : Duration(40ms);
        const Duration hooks = random_.chance(1, 2) ? 2 * s_.shard_hooks : Duration{};
        fault.after_hand_over = 1us * random_.between(0, (6 * delay + hooks) / 1us);
    }

    /// Ends before the resolver decides, about when it does, or after the takeover.
    Duration outage_length() {
        const auto [low, high] = one_of<std::pair<Duration, Duration>>(
            {{500ms, s_.stable_after + 1s}, {s_.stable_after, s_.stable_after + 8s}, {12s, 20s}});
        return between(low, high);
    }

    Fault cut(Nodes nodes) {
        const Kind kind = one_of({Kind::Partition, Kind::Partition, Kind::Partition, Kind::OneWay});
        Fault fault{at_, kind, std::move(nodes), {}, outage_length(), 0};
        if (random_.chance(1, 5)) {
            const Nodes link = some_nodes(2);
            fault.nodes = {link[0]};
            fault.others = {link[1]};
        }
        return fault;
    }

    Fault freeze() {
        Nodes nodes = random_.chance(1, 5) ? some_nodes(s_.nodes) : minority();
        return {at_, Kind::Pause, std::move(nodes), {}, outage_length(), 0};
    }

    Fault death(Nodes nodes) {
        const Kind kind = one_of({Kind::Crash, Kind::Crash, Kind::PowerOff});
        return {at_, kind, std::move(nodes), {}, between(100ms, 10s), 0};
    }

    void draw_interrupted_hand_over() {
        add_membership_change(at_);
        for (int left = random_.chance(1, 4) ? 2 : 1; left > 0; --left) {
            const Nodes victim = random_.chance(1, 3) ? s_.faults.front().nodes : some_nodes(1);
            const auto kind = random_.below(10);
            Fault fault = kind < 6 ? death(victim) : kind < 8 ? cut(victim) : freeze();
            aim_at_hand_over(fault);
            s_.faults.push_back(std::move(fault));
        }
    }

    void aim_at_step(Fault& fault, std::string_view step) {
        aim_at_hand_over(fault);
        if (random_.chance(2, 3)) *fault.after_hand_over /= one_of({4, 1000});
        fault.after_hand_over = std::chrono::floor<std::chrono::microseconds>(*fault.after_hand_over);
        fault.step = step;
        fault.hits_actor = fault.nodes.size() == 1 && fault.others.empty() && random_.chance(1, 2);
    }
    /// One of the steps that every move takes.
    std::string_view usual_step() {
        return one_of<std::string_view>({"offer", "accept", "commit", "arrival"});
    }

    /// The first fault leads to the rarer steps, at which later ones may aim.
    void draw_interrupted_steps() {
        add_membership_change(at_);
        const std::uint64_t faults = one_of<std::uint64_t>({1, 1, 2, 2, 3});
        for (std::uint64_t i = 0; i < faults; ++i) {
            const Nodes victim = random_.chance(1, 3) ? s_.faults.front().nodes : some_nodes(1);
            const auto kind = random_.below(10);
            Fault fault = kind < 4 ? death(victim) : kind < 7 ? cut(victim) : freeze();
            if (kind == 9) fault = {at_, Kind::Reset, victim, {}, {}, 0};
            aim_at_step(fault, i == 0 ? usual_step() : move_steps.at(random_.below(move_steps.size())).name);
            s_.faults.push_back(std::move(fault));
        }
        at_ += 10s;
    }

    Scenario::ActorSettings draw_actor_settings() {
        Scenario::ActorSettings actors;
        actors.turn_max = one_of<Duration>({100ms, 1s, 3s, 3s});
        if (random_.chance(1, 8)) {
            actors.turn_timeout = actors.turn_max / 2 + 500ms;
            actors.restarts = random_.chance(1, 2);
        }
        if (random_.chance(1, 2)) actors.idle_timeout = one_of<Duration>({100ms, 1s});
        actors.has_store = random_.chance(1, 2);
        if (!actors.has_store) return actors;
        actors.store_delay_max = one_of<Duration>({1ms, 20ms, 100ms});
        if (random_.chance(1, 3)) actors.store_failed_permille = one_of({20U, 200U});
        if (random_.chance(1, 2)) actors.save_interval = one_of<Duration>({200ms, 2s});
        return actors;
    }

    /// The holder takes the steps "loan" and "return", and the shard's new owner "relay" and "census".
    void aim_at_loan(Fault& fault, std::string_view step) {
        aim_at_step(fault, step);
        if (random_.chance(1, 3)) fault.after_hand_over = between(0s, s_.actors->turn_max / 2);
        fault.hits_actor = fault.nodes.size() == 1 && fault.others.empty() && random_.chance(5, 6);
    }

    void add_leave_of_new_owner() {
        Fault leave{at_, Kind::Leave, {any_node()}, {}, between(100ms, 4s), 0};
        aim_at_loan(leave, one_of<std::string_view>({"relay", "arrival"}));
        s_.faults.push_back(std::move(leave));
    }

    void draw_second_move() {
        add_membership_change(at_);
        add_leave_of_new_owner();
        at_ += 4s;
    }

    /// A census finds a loan only if the takeover is quicker than the turn.
    void draw_interrupted_loans() {
        if (s_.strategy == "keep-majority" && random_.chance(2, 3)) s_.failover_after = 1s;
        add_membership_change(at_);
        if (random_.chance(1, 5)) add_leave_of_new_owner();
        for (std::uint64_t i = 0, faults = one_of<std::uint64_t>({1, 1, 2}); i < faults; ++i) {
            const auto kind = random_.below(10);
            Fault fault = kind < 6 ? death(some_nodes(1)) : kind < 8 ? cut(some_nodes(1)) : freeze();
            aim_at_loan(fault, i == 0 ? one_of<std::string_view>({"loan", "relay", "relay", "return"})
                                      : loan_steps.at(random_.below(loan_steps.size())).name);
            s_.faults.push_back(std::move(fault));
        }
        at_ += 8s;
    }

    /// With default settings the failed node stays a member for 20 s, which nothing else may wait for.
    void draw_change_beside_a_failure() {
        s_.strategy = "keep-majority";
        s_.stable_after = 20s;
        s_.entity_state_bytes = 0;
        Fault failure{at_,
                      one_of({Kind::Crash, Kind::PowerOff, Kind::Pause, Kind::Partition}),
                      some_nodes(1),
                      {},
                      between(8s, 12s),
                      0};
        const bool is_aimed = random_.chance(1, 2);
        if (is_aimed) aim_at_step(failure, usual_step());
        const Duration at = is_aimed ? at_ : at_ + between(0s, 3s);
        if (random_.chance(1, 2))
            add_join(at);
        else
            s_.faults.push_back({at, Kind::Leave, {any_node()}, {}, between(100ms, 4s), 0});
        s_.faults.push_back(std::move(failure));
    }

    /// A node that joins meanwhile may have missed the removal.
    void draw_outage(Fault outage) {
        if (random_.chance(1, 2)) add_membership_change(at_ + between(0s, outage.length));
        if (random_.chance(1, 4))
            add(1s, Kind::ClockDrift, {outage.nodes.front()}).amount = random_.between(-500'000, 500'000);
        s_.faults.push_back(std::move(outage));
    }

    /// The operator downs one node, which runs, is frozen or is cut off, and does so at another node.
    void draw_down() {
        const Nodes pair = some_nodes(2);
        // A node that is cut off and survives by its own resolver's rule is a second cluster.
        const bool survives_alone =
            s_.strategy == "lease-majority" || (s_.strategy == "keep-referee" && pair[0] == 0);
        const auto condition = random_.below(survives_alone ? 2 : 4);
        if (condition != 0)
            add(at_, condition == 1 ? Kind::Pause : Kind::Partition, {pair[0]}, between(3s, 15s));
        add(at_ + between(0s, 1500ms), Kind::Down, {pair[1], pair[0]});
    }

    /// Faults that must interrupt no other owner with the default settings.
    void draw_tolerated_fault() {
        s_.strategy = "keep-majority";
        s_.stable_after = 20s;
        s_.faults.push_back(random_.chance(1, 2) ? death(some_nodes(1))
                                                 : Fault{at_, Kind::Pause, some_nodes(1), {}, 2s, 0});
    }

    void add_degradation() {
        const auto [kind, amount] =
            one_of<std::pair<Kind, std::int64_t>>({{Kind::Lossy, 200},
                                                   {Kind::Break, 20'000},
                                                   {Kind::Slow, Duration(150ms).count()},
                                                   {Kind::Stutter, Duration(400ms).count()}});
        s_.faults.push_back({at_, kind, minority(), {}, between(3s, 12s), amount});
    }

    void draw_mixture() {
        for (std::uint64_t left = 3 + random_.below(3); left > 0; --left) {
            switch (random_.below(7)) {
            case 0: s_.faults.push_back(cut(minority())); break;
            case 1: s_.faults.push_back(freeze()); break;
            case 2: s_.faults.push_back(death(minority())); break;
            case 3: add_degradation(); break;
            default: add_membership_change(at_);
            }
            at_ += between(0s, 6s);
        }
    }

    Scenario& s_;
    Random random_;
    Duration at_{};
};

} // namespace

void draw_shards(Scenario& scenario) { ShardDrawing(scenario).draw(); }

void draw_shard_moves(Scenario& scenario) { ShardDrawing(scenario).draw_moves(); }

void draw_rolling_failover(Scenario& scenario) { ShardDrawing(scenario).draw_rolling_failover(); }

void draw_actors(Scenario& scenario) { ShardDrawing(scenario).draw_actors(); }

} // namespace muster::sim
