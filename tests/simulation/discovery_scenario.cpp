// SPDX-License-Identifier: Apache-2.0
#include "discovery_scenario.hpp"

#include "runner/pod_list.hpp"
#include <algorithm>
#include <deque>
#include <muster/node/discovery.hpp>
#include <muster/sim/random.hpp>
#include <muster/sim/world.hpp>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t discovery_salt = 0x646973636f766572ULL;

class SimulatedDiscovery final : public Discovery {
public:
    SimulatedDiscovery(World& world, const Scenario& scenario, const PodList& pods)
        : world_(world), pods_(scenario.pods ? &pods : nullptr), faults_(*scenario.discovery),
          fault_time_(scenario.fault_time), random_(scenario.seed ^ discovery_salt) {}

    std::string name() const override { return "sim"; }

    DiscoveryCoverage node_coverage() const noexcept override {
        const bool is_exact = pods_ != nullptr && faults_.stale_max == 0s && faults_.omitted_permille == 0;
        return is_exact ? DiscoveryCoverage::CompleteAndCurrent : DiscoveryCoverage::Partial;
    }

    net::Task<Nodes> lookup(net::Runtime& runtime, Address, Instant deadline) override {
        const bool is_faulty = world_.elapsed() >= faults_.from && world_.elapsed() < fault_time_;
        const auto faults = is_faulty ? faults_ : Scenario::DiscoveryFaults{};
        Nodes answer = draw_answer(faults);
        const Instant due = runtime.monotonic_now() + up_to(faults.delay_max);
        auto slept = co_await runtime.sleep_until(std::min(due, deadline));
        if (!slept) co_return slept.error();
        if (due > deadline) answer = Error{Errc::timed_out, "simulated discovery", {}, {}};
        co_return answer;
    }

private:
    struct Listing {
        Instant since;
        std::vector<DiscoveredNode> nodes;
    };

    Duration up_to(Duration limit) { return 1ms * random_.between(0, limit / 1ms); }

    std::vector<DiscoveredNode> running_nodes() const {
        std::vector<DiscoveredNode> nodes;
        for (const std::size_t index : world_.running()) {
            const World::Node& node = world_[index];
            nodes.push_back(
                {*node.address.host, *node.address.port, node.snapshot().shutdown_reason.has_value()});
        }
        return nodes;
    }

    void note_listing() {
        std::vector<DiscoveredNode> nodes = pods_ != nullptr ? pods_->listing() : running_nodes();
        if (history_.back().nodes != nodes) history_.push_back({world_.now(), std::move(nodes)});
        while (history_.size() > 1 && history_[1].since <= world_.now() - faults_.stale_max)
            history_.pop_front();
    }

    Nodes draw_answer(const Scenario::DiscoveryFaults& faults) {
        note_listing();
        if (random_.chance(faults.failed_permille, 1000))
            return Error{Errc::refused, "simulated discovery", {}, {}};
        const Instant as_of = world_.now() - up_to(faults.stale_max);
        const auto listing = std::prev(std::ranges::upper_bound(history_, as_of, {}, &Listing::since));
        std::vector<DiscoveredNode> nodes;
        for (const DiscoveredNode& node : listing->nodes)
            if (!random_.chance(faults.omitted_permille, 1000)) nodes.push_back(node);
        return nodes;
    }

    World& world_;
    const PodList* pods_;
    const Scenario::DiscoveryFaults faults_;
    const Duration fault_time_;
    Random random_;
    std::deque<Listing> history_{{Instant::min(), {}}}; ///< the first is at least stale_max old
};

void use_discovery(Scenario& s, const Scenario::DiscoveryFaults& faults) {
    s.discovery = faults;
    s.bootstrap_expect = s.nodes / 2 + 1;
}

} // namespace

std::shared_ptr<Discovery> simulated_discovery(World& world, const Scenario& scenario, const PodList& pods) {
    return std::make_shared<SimulatedDiscovery>(world, scenario, pods);
}

void make_bad_discovery(Scenario& s) {
    s.supervisor = 1s;
    use_discovery(s, {.delay_max = 2s, .stale_max = 10s, .omitted_permille = 300, .failed_permille = 100});
    s.faults = {{50s, Fault::Kind::Leave, {0}, {}, 1s}, {80s, Fault::Kind::Leave, {1}, {}, 1s}};
}

Scenario with_drawn_discovery(Scenario scenario) {
    Random random(scenario.seed ^ (discovery_salt + 1));
    if (scenario.supervisor == 0s || random.chance(1, 2)) return scenario;
    const auto sometimes_up_to = [&](std::int64_t limit) {
        return random.chance(2, 3) ? random.between(0, limit) : 0;
    };
    Scenario::DiscoveryFaults faults;
    faults.delay_max = 1ms * sometimes_up_to(6000); // beyond discovery-timeout
    faults.stale_max = 1ms * sometimes_up_to(30'000);
    faults.omitted_permille = static_cast<std::uint32_t>(sometimes_up_to(500));
    faults.failed_permille = static_cast<std::uint32_t>(sometimes_up_to(300));
    // The promises about partitions and restarts assume a complete cluster.
    const auto is_start = [](const Fault& fault) { return fault.kind == Fault::Kind::Start; };
    if (!std::ranges::all_of(scenario.faults, is_start)) faults.from = 15s;
    use_discovery(scenario, faults);
    return scenario;
}

} // namespace muster::sim
