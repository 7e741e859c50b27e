// SPDX-License-Identifier: Apache-2.0
#include "fleet_workload.hpp"

#include "fleet_scenario.hpp"
#include "node_cpu.hpp"
#include <fmt/format.h>
#include <muster/sharding/actors.hpp>
#include <muster/sim/world/checker.hpp>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

/// From the end of the faults.
constexpr Duration idle_within = 60s;
constexpr std::chrono::seconds idle_window = 5s;
constexpr std::int64_t idle_segments_max = idle_segments_per_second * 5 / 4;
constexpr std::chrono::milliseconds fleet_ask_timeout = 10s;
constexpr std::size_t keys_per_type = 8;

struct FleetCall {
    static constexpr auto manifest = "call";
    using Reply = std::int64_t;
};
struct FleetEntity : Actor<FleetEntity, FleetCall> {
    std::int64_t state = 0;
    std::int64_t on(FleetCall /*call*/) { return ++state; }
};
using FleetTypes = std::vector<Actors<FleetEntity>>;
struct FleetProgram {
    SubscriptionHandle state_costs;
    FleetTypes types;
};

class FleetWorkload final : public Workload {
public:
    FleetWorkload(World& world, const Scenario& scenario)
        : world_(world), scenario_(scenario), fleet_(scenario.fleet.value()),
          cpu_(fleet_.cores, fleet_.segment_cost) {}

    std::shared_ptr<void> start(std::size_t node) override {
        auto program = std::make_shared<FleetProgram>();
        program->state_costs = run_node_on(cpu_, *world_[node].runtime, *world_[node].node);
        for (std::size_t type = 0; type < fleet_.types; ++type) {
            ActorOptions options{.name = fmt::format("type-{}", type), .count = fleet_.shards};
            options.placement = ShardPlacement::Balanced;
            program->types.push_back(
                Actors<FleetEntity>::start(world_[node].daemon(), std::move(options)).value());
        }
        types_[node] = &program->types;
        return program;
    }

    void meet(const Fault& fault) override {
        if (fault.kind == Fault::Kind::SlowCpu)
            set_slowdown(fault.nodes, fault.amount, world_.now() + fault.length);
    }

    void finish() override {
        if (world_.running().empty()) return;
        await_idle_traffic();
        world_.checker().healed();
        ask_every_type();
        // The final checks connect every pair of nodes, which is not the fleet's own traffic.
        set_slowdown(world_.running(), 0, Instant::max());
    }

private:
    void set_slowdown(const std::vector<std::size_t>& nodes, std::int64_t factor, Instant until) {
        for (const std::size_t node : nodes) cpu_.set_slowdown(world_.host(node), factor, until);
    }

    /// Per node and second, over the next window.
    std::int64_t measure_segments() {
        const std::uint64_t before = cpu_.segments();
        const std::int64_t nodes = std::ssize(world_.running());
        world_.run_for(idle_window);
        return static_cast<std::int64_t>(cpu_.segments() - before) / (nodes * idle_window.count());
    }

    void await_idle_traffic() {
        const Duration deadline = scenario_.fault_time + idle_within;
        std::int64_t segments = measure_segments();
        while (segments > idle_segments_max && world_.elapsed() <= deadline) segments = measure_segments();
        if (world_.elapsed() <= deadline) return;
        throw Violation("traffic-not-idle",
                        fmt::format("{} s after the faults a node sends {} segments a second; idle are {}",
                                    (world_.elapsed() - scenario_.fault_time) / 1s, segments,
                                    idle_segments_per_second),
                        world_.now());
    }

    /// A cluster whose shards have all stopped is quiet, too.
    void ask_every_type() {
        const std::size_t node = world_.running().back();
        const auto replies = std::make_shared<std::size_t>(0);
        for (const Actors<FleetEntity>& type : *types_.at(node))
            for (std::size_t key = 0; key < keys_per_type; ++key) {
                std::function<void(result<std::int64_t>)> count =
                    [replies](const result<std::int64_t>& reply) {
                        if (reply) ++*replies;
                    };
                type.async_ask(std::to_string(key), FleetCall{}, fleet_ask_timeout, std::move(count));
            }
        const std::size_t asks = fleet_.types * keys_per_type;
        if (!world_.run_until([&] { return *replies == asks; }, fleet_ask_timeout))
            throw Violation("shard-unavailable",
                            fmt::format("node {} got {} replies to {} asks", node, *replies, asks),
                            world_.now());
    }

    World& world_;
    const Scenario& scenario_;
    const Scenario::Fleet& fleet_;
    SharedCpu cpu_;
    std::map<std::size_t, const FleetTypes*> types_; ///< by node; valid while it runs
};

constexpr std::int64_t slowdown_max = 100;

} // namespace

std::unique_ptr<Workload> make_fleet_workload(World& world, const Scenario& scenario) {
    return std::make_unique<FleetWorkload>(world, scenario);
}

result<void> validate_fleet(const Scenario& s) {
    const auto wrong = [](std::string subject, std::string advice) {
        return Error{Errc::invalid_argument, std::move(subject), std::move(advice), {}};
    };
    for (std::size_t i = 0; i < s.faults.size(); ++i) {
        const Fault& fault = s.faults[i];
        const std::string subject = fmt::format("faults[{}] ({})", i, to_string(fault.kind));
        const bool is_slow = fault.kind == Fault::Kind::SlowCpu;
        if (is_slow && !s.fleet) return wrong(subject, "this fault requires fleet");
        if (is_slow && (fault.amount < 1 || fault.amount > slowdown_max))
            return wrong(subject, fmt::format("use an amount of 1 to {}", slowdown_max));
        const bool is_survivable = is_slow || fault.kind == Fault::Kind::Start ||
                                   fault.kind == Fault::Kind::Leave ||
                                   (fault.kind == Fault::Kind::Pause && fault.length <= fleet_pause_max);
        if (s.fleet && !is_survivable)
            return wrong(subject, "with fleet, use start, leave, slow-cpu, or a pause of at most 5 s");
    }
    if (!s.fleet) return {};
    if (s.shards != 0 || s.workers != 0 || s.non_voting != 0 || s.data_centers != 1 ||
        s.tells_per_second != 0)
        return wrong("fleet", "use one data center, and no shards, workers, non_voting or tells_per_second");
    if (s.fleet->types > 16) return wrong("fleet.types", "use 0 to 16");
    if (s.fleet->shards < 1 || s.fleet->shards > 4096) return wrong("fleet.shards", "use 1 to 4096");
    if (s.fleet->cores < 1 || s.fleet->cores > Scenario::nodes_max)
        return wrong("fleet.cores", fmt::format("use 1 to {}", Scenario::nodes_max));
    if (s.fleet->segment_cost < 0s || s.fleet->segment_cost > 10ms)
        return wrong("fleet.segment_cost_us", "use 0 to 10000");
    return {};
}

} // namespace muster::sim
