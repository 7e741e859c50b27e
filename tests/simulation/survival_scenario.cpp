// SPDX-License-Identifier: Apache-2.0
#include "survival_scenario.hpp"

#include "default_times.hpp"
#include "promises.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <muster/cluster/sbr/settings.hpp>
#include <muster/sim/random.hpp>
#include <muster/sim/world/checker.hpp>
#include <numeric>
#include <utility>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t survival_salt = 0x7375727669766500ULL;

constexpr Duration unrest_from = 20s;
constexpr Duration unrest_until = unrest_from + 60s;
constexpr Duration restart_delay_max = 20s;

class GuardDrawing {
public:
    explicit GuardDrawing(Scenario& scenario) : s_(scenario), random_(scenario.seed ^ survival_salt) {
        // Small clusters have the least to spare, so half of the runs have at most seven members.
        const std::size_t most = random_.chance(1, 2) ? std::min<std::size_t>(s_.nodes, 7) : s_.nodes;
        s_.nodes = 3 + random_.below(most - 2);
        s_.seed_nodes = 3;
        s_.stable_after = SbrSettings{}.stable_after;
        s_.unstable_guard = true;
        if (draws_default_times(s_.seed)) use_default_early_verdicts(s_);
        s_.tells_per_second = random_.chance(1, 2) ? 0 : 1;
    }

    void draw_survival() {
        s_.fault_time = unrest_until + restart_delay_max;
        s_.quiet = dead_removed_within + 1s;
        const std::size_t members = s_.nodes;
        for (auto joins = random_.below(4); joins > 0; --joins)
            add_if_survivable(
                {between(unrest_from, unrest_until), Fault::Kind::Start, {s_.nodes++}, {}, {}, 0});
        // An early death leaves the other faults the time to hold up its removal.
        const std::size_t first = random_.below(members);
        add_end(first, between(unrest_from, unrest_from + 20s), false);
        for (auto outages = random_.below(7); outages > 0; --outages) add_brief_outage();
        for (auto ends = random_.below(s_.nodes); ends > 0; --ends) {
            const std::size_t node = random_.below(s_.nodes);
            add_end(node, between(unrest_from, unrest_until), true);
        }
    }

    void draw_flapping_minority() {
        const std::vector<std::size_t> minority = draw_minority();
        const Duration cut_at = random_.chance(1, 2) ? unrest_from : add_outages_in_turn(minority);
        const Duration length = 70s;
        s_.faults.push_back({cut_at, Fault::Kind::Partition, minority, {}, length, 0});
        for (std::size_t i = 1; i < minority.size() && i <= 2; ++i) {
            const Duration delay = between(0s, 10s);
            const Duration half_period = between(1500ms, 9s);
            s_.faults.push_back({cut_at + delay,
                                 Fault::Kind::FlipFlop,
                                 {minority[i]},
                                 minority,
                                 length - delay,
                                 half_period.count()});
            std::erase(s_.faults.back().others, minority[i]);
        }
        // A stall just before the guard's deadline must not win the node a second one.
        if (random_.chance(1, 2)) {
            const std::size_t node = minority[random_.below(minority.size())];
            const Duration at = cut_at + between(30s, 37s);
            s_.faults.push_back({at, Fault::Kind::Pause, {node}, {}, between(1s, brief_outage_max), 0});
        }
        s_.fault_time = cut_at + length;
        s_.quiet = 20s;
    }

private:
    Duration between(Duration low, Duration high) { return 1ms * random_.between(low / 1ms, high / 1ms); }

    void add_if_survivable(Fault fault) {
        Scenario with_it = s_;
        with_it.faults.push_back(std::move(fault));
        std::ranges::stable_sort(with_it.faults, {}, &Fault::at);
        if (is_survivable_unrest(with_it)) s_ = std::move(with_it);
    }

    /// A death or a leave, and in a third of the cases a restart. Each machine has at most one, after its
    /// start.
    void add_end(std::size_t node, Duration at, bool may_leave) {
        const auto rules_out = [&](const Fault& other) {
            return other.nodes.front() == node &&
                   (ends_process(other) || (other.kind == Fault::Kind::Start && other.at >= at));
        };
        if (std::ranges::any_of(s_.faults, rules_out)) return;
        Fault end{at, random_.chance(1, 2) ? Fault::Kind::Crash : Fault::Kind::PowerOff, {node}, {}, {}, 0};
        if (may_leave && random_.chance(1, 3)) end.kind = Fault::Kind::Leave;
        if (random_.chance(1, 3)) end.length = between(100ms, restart_delay_max);
        add_if_survivable(std::move(end));
    }

    void add_brief_outage() {
        const std::size_t node = random_.below(s_.nodes);
        const Duration at = between(unrest_from, unrest_until);
        const Duration length = between(1s, std::min(brief_outage_max, spared_by_early_verdicts(s_)));
        const Fault::Kind kind = random_.chance(1, 2) ? Fault::Kind::Pause : Fault::Kind::Partition;
        add_if_survivable({at, kind, {node}, {}, length, 0});
        // A node that dies just then may leave records behind that nobody withdraws.
        if (!random_.chance(1, 4)) return;
        const std::size_t victim = random_.chance(1, 2) ? node : random_.below(s_.nodes);
        add_end(victim, std::min(at + between(0s, length + 1s), unrest_until), false);
    }

    /// In index order; often as large as can be.
    std::vector<std::size_t> draw_minority() {
        std::vector<std::size_t> nodes(s_.nodes);
        std::iota(nodes.begin(), nodes.end(), std::size_t{0});
        const std::size_t largest = (s_.nodes - 1) / 2;
        const std::size_t size = random_.chance(1, 2) ? largest : 1 + random_.below(largest);
        while (nodes.size() > size)
            nodes.erase(nodes.begin() + static_cast<std::ptrdiff_t>(random_.below(nodes.size())));
        return nodes;
    }

    /// Cuts off or pauses two of `nodes` in turn, so that one of them is unreachable nearly always. Returns
    /// the last end.
    Duration add_outages_in_turn(const std::vector<std::size_t>& nodes) {
        const Duration until = unrest_from + between(10s, 70s);
        // The pauses of a single node would merge into one, and a process that never runs cannot stop.
        const bool pauses = random_.chance(1, 2) && nodes.size() > 1;
        const Fault::Kind kind = pauses ? Fault::Kind::Pause : Fault::Kind::Partition;
        Duration at = unrest_from;
        Duration end = at;
        for (std::size_t turn = 0; at < until; ++turn) {
            const Duration length = between(3s, 12s);
            const std::size_t node = nodes[turn % std::min<std::size_t>(nodes.size(), 2)];
            s_.faults.push_back({at, kind, {node}, {}, length, 0});
            end = std::max(end, at + length);
            at += length + between(-2s, 1s);
        }
        return kind == Fault::Kind::Pause ? end + between(0s, 2s) : at;
    }

    Scenario& s_;
    Random random_;
};

} // namespace

void draw_survival(Scenario& scenario) { GuardDrawing(scenario).draw_survival(); }

void draw_flapping_minority(Scenario& scenario) { GuardDrawing(scenario).draw_flapping_minority(); }

void draw_default_guard(Scenario& s) {
    if (Random random(s.seed ^ (survival_salt + 1)); votes(s) && random.chance(9, 10))
        s.unstable_guard = true;
}

} // namespace muster::sim
