// SPDX-License-Identifier: Apache-2.0
#include "non_voting_scenario.hpp"

#include "random_scenario.hpp"
#include <algorithm>
#include <array>
#include <muster/sim/random.hpp>
#include <utility>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

/// It changes no scenario of tests/sim/found.md or tests/mutants.
constexpr std::uint64_t non_voting_salt = 0x676174650001c900ULL;

class GatewayDrawing {
public:
    explicit GatewayDrawing(Scenario& scenario)
        : s_(scenario), random_(scenario.seed ^ (non_voting_salt + 1)) {}

    void draw_own_world() {
        s_.non_voting = s_.nodes - std::min<std::size_t>(3, s_.nodes - 1);
        s_.stable_after = random_.chance(1, 2) ? 20s : 5s;
        s_.unstable_guard = true;
        // The recorded seeds depend on these two draws.
        static_cast<void>(random_.chance(1, 4));
        static_cast<void>(random_.chance(1, 5));
        s_.shards = 8;
        s_.fault_time = 90s;
        s_.quiet = 5s;
        s_.faults.push_back({15s, Fault::Kind::Crash, gateways(true), {}, between(1s, 30s)});
        s_.faults.push_back({50s, Fault::Kind::Partition, gateways(true), {}, between(2s, 35s)});
        add_own_faults(15s);
        // Shards must move, and the host must come back, whatever state the others are in.
        if (voters() == 3)
            s_.faults.push_back({between(15s, 80s), Fault::Kind::Leave, {random_.below(3)}, {}, 2s});
        std::ranges::stable_sort(s_.faults, {}, &Fault::at);
    }

    void add_to_world() {
        s_.non_voting = 1 + random_.below(std::min<std::size_t>(2 * s_.nodes, 10));
        s_.nodes += s_.non_voting;
        for (Fault& fault : s_.faults) share(fault);
        add_own_faults(0s);
        std::ranges::stable_sort(s_.faults, {}, &Fault::at);
    }

private:
    std::size_t voters() const { return s_.nodes - s_.non_voting; }
    Duration between(Duration low, Duration high) { return 1ms * random_.between(low / 1ms, high / 1ms); }

    /// At least one.
    std::vector<std::size_t> gateways(bool all) {
        const std::size_t certain = voters() + random_.below(s_.non_voting);
        std::vector<std::size_t> nodes;
        for (std::size_t node = voters(); node < s_.nodes; ++node)
            if (all || node == certain || random_.chance(1, 2)) nodes.push_back(node);
        return nodes;
    }

    /// In a cut they are on either side, or reach both.
    void share(Fault& fault) {
        using enum Fault::Kind;
        const bool is_cut = fault.kind == Partition || fault.kind == Reject || fault.kind == OneWay;
        if (is_cut && fault.others.empty() && fault.nodes.size() < voters() && random_.chance(1, 2)) {
            for (std::size_t node = 0; node < voters(); ++node)
                if (std::ranges::count(fault.nodes, node) == 0) fault.others.push_back(node);
            return;
        }
        const bool is_shared = is_cut || fault.kind == Crash || fault.kind == PowerOff ||
                               fault.kind == Leave || fault.kind == Pause || fault.kind == Blackout;
        if (!is_shared || random_.chance(1, 2)) return;
        for (const std::size_t node : gateways(false)) fault.nodes.push_back(node);
    }

    void add_own_faults(Duration from) {
        using enum Fault::Kind;
        constexpr std::array kinds{Crash, PowerOff, Leave, Pause, Partition, OneWay, FlipFlop, Lossy};
        for (std::uint64_t left = random_.below(4); left > 0; --left) {
            Fault fault{.at = between(from, s_.fault_time - 1s), .nodes = {}, .others = {}};
            fault.kind = kinds.at(random_.below(kinds.size()));
            fault.nodes = gateways(false);
            fault.length = between(200ms, std::min<Duration>(40s, s_.fault_time - fault.at));
            if (fault.kind == FlipFlop) fault.amount = between(500ms, 8s).count();
            if (fault.kind == Lossy) fault.amount = random_.between(100, 900);
            if ((fault.kind == Partition || fault.kind == OneWay) && random_.chance(1, 2))
                fault.others = {random_.below(voters())};
            s_.faults.push_back(std::move(fault));
        }
    }

    Scenario& s_;
    Random random_;
};

/// Further senders and receivers would change what a scenario with load measures.
bool takes_gateways(const Scenario& s) {
    return s.non_voting == 0 && s.nodes <= 20 && !s.corrupts() &&
           std::ranges::count(s.faults, Fault::Kind::Saturate, &Fault::kind) == 0;
}

} // namespace

void make_gateways(Scenario& s) { GatewayDrawing(s).draw_own_world(); }

void make_gateways_beside_faults(Scenario& s) {
    Random seeds(s.seed ^ (non_voting_salt + 2));
    Scenario drawn = draw_without_io_loops(seeds.below(UINT32_MAX));
    while (!takes_gateways(drawn) || drawn.nodes > s.nodes)
        drawn = draw_without_io_loops(seeds.below(UINT32_MAX));
    drawn.name = s.name;
    drawn.seed = s.seed;
    s = std::move(drawn);
    GatewayDrawing(s).add_to_world();
}

Scenario with_drawn_non_voting(Scenario s) {
    Random random(s.seed ^ non_voting_salt);
    const std::uint64_t plan = random.below(100);
    if (plan < 1) {
        Scenario own;
        own.seed = s.seed;
        own.nodes = 4 + random.below(12);
        make_gateways(own);
        return own;
    }
    if (plan < 6 && takes_gateways(s)) GatewayDrawing(s).add_to_world();
    return s;
}

} // namespace muster::sim
