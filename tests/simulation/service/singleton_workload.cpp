// SPDX-License-Identifier: Apache-2.0
#include "singleton_workload.hpp"

#include "shard_owners.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <muster/sim/world/checker.hpp>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

class SingletonWorkload final : public Workload {
public:
    SingletonWorkload(World& world, const Scenario& scenario, const Excuses& excuses)
        : world_(world), excuses_(excuses) {
        for (std::size_t center = 0; center < scenario.data_centers; ++center)
            owners_.emplace_back(world, scenario, excuses, center, 1,
                                 fmt::format("the singleton of data center {}", center));
        tick();
    }

    std::shared_ptr<void> start(std::size_t node) override {
        ShardHost host{.begin = [](const ShardStart& /*start*/) {},
                       .end = [](std::size_t /*shard*/) { return std::string{}; }};
        const ShardGroupOptions options{.name = "singleton", .count = 1, .placement = ShardPlacement::Sticky};
        auto group = std::make_shared<ShardGroup>(
            ShardGroup::start(world_[node].daemon(), options, std::move(host)).value());
        hosts_[node] = group;
        return group;
    }

    void finish() override {
        const Instant began = world_.now();
        for (std::size_t center = 0; center < owners_.size(); ++center)
            for (; !owners_[center].have_all_run_since(began); world_.run_for(interval))
                if (world_.now() >= began + recovery_max)
                    throw Violation("shard-unavailable",
                                    fmt::format("the singleton of data center {} does not run", center),
                                    world_.now());
        is_finished_ = true;
    }

private:
    static constexpr Duration interval = 250ms;
    static constexpr Duration recovery_max = 90s;

    void tick() {
        if (is_finished_) return;
        std::erase_if(hosts_, [](const auto& entry) { return entry.second.expired(); });
        std::vector<ShardOwners::Groups> groups(owners_.size());
        for (const auto& [node, group] : hosts_) groups[excuses_.center_of(node)][node] = group.lock().get();
        for (std::size_t center = 0; center < owners_.size(); ++center) {
            if (excuses_.may_await_operator(center)) owners_[center].excuse();
            owners_[center].check(groups[center]);
        }
        world_.after(interval, [this] { tick(); });
    }

    World& world_;
    const Excuses& excuses_;
    std::vector<ShardOwners> owners_;                        ///< by data center
    std::map<std::size_t, std::weak_ptr<ShardGroup>> hosts_; ///< by node
    bool is_finished_ = false;
};

} // namespace

std::unique_ptr<Workload> make_singleton_workload(World& world, const Scenario& scenario,
                                                  const Excuses& excuses) {
    return std::make_unique<SingletonWorkload>(world, scenario, excuses);
}

} // namespace muster::sim
