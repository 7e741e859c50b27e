// SPDX-License-Identifier: Apache-2.0
#include "fleet_workload.hpp"

#include "../shared_cpu.hpp"
#include "fleet_scenario.hpp"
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

class FleetWorkload final : public ShardWorkload {
public:
    FleetWorkload(World& world, const Scenario& scenario)
        : world_(world), scenario_(scenario), fleet_(scenario.fleet.value()),
          cpu_(fleet_.cores, fleet_.segment_cost) {}

    std::shared_ptr<void> start(std::size_t node) override {
        run_on(cpu_, *world_[node].runtime);
        auto types = std::make_shared<FleetTypes>();
        for (std::size_t type = 0; type < fleet_.types; ++type) {
            ActorOptions options{.name = fmt::format("type-{}", type), .count = fleet_.shards};
            options.placement = ShardPlacement::Balanced;
            types->push_back(Actors<FleetEntity>::start(world_[node].daemon(), std::move(options)).value());
        }
        return types;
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

    // A fleet has no application traffic that a leave could lose, and no fault aimed at a hand-over.
    void leaves(std::size_t /*node*/) override {}
    void on_next_end(std::function<void()> /*callback*/) override {}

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
        for (const Actors<FleetEntity>& type : world_[node].program<FleetTypes>())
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
};

} // namespace

std::unique_ptr<ShardWorkload> make_fleet_workload(World& world, const Scenario& scenario) {
    return std::make_unique<FleetWorkload>(world, scenario);
}

} // namespace muster::sim
