// SPDX-License-Identifier: Apache-2.0
#include "drill_ground.hpp"

#include <fmt/format.h>
#include <muster/sim/world/checker.hpp>

namespace muster::sim::drills {

Ground::Ground(World& in, const Scenario& scenario)
    : world(in), random(scenario.seed ^ 0x6472696c6cULL), scenario_(scenario) {
    for (const std::size_t node : world.running()) {
        if (!scenario.is_voting(node)) continue;
        const auto types = std::make_shared<Types>();
        types->application = std::exchange(world[node].application, types);
        hosts.push_back({node, types.get()});
        std::swap(hosts.back(), any_host());
        scope_ = {world[node].address.system, world[node].snapshot().state->self_data_center, {}};
    }
}

ActorOptions Ground::options_for(const Host& host, const char* name) {
    using enum MemoryEntityStore::Fault;
    const auto client = database_.another_client();
    const auto fault = [&host](const auto&) {
        if (host.reaches_store) return None;
        return host.loses_only_replies ? TimedOut : Unreachable;
    };
    client->set_hooks({.fault = fault, .schedule = [this](const auto&, auto, UniqueFunction<void()> step) {
                           world.after(between({}, store_delay_max), std::move(step));
                       }});
    ActorOptions options{.name = name, .count = scenario_.shards};
    if (scenario_.sticky_shards) options.placement = ShardPlacement::Sticky;
    if (scenario_.balanced_shards) options.placement = ShardPlacement::Balanced;
    options.store = client;
    return options;
}

Pay Ground::mint(const char* type, const std::string& key) {
    minted_.emplace_back(type, key);
    return {minted_.size() - 1};
}

void Ground::require(bool holds, const std::string& otherwise) const {
    if (!holds) throw Violation("actor-drill", otherwise, world.now());
}

void Ground::require_stored(const char* type, const std::string& after) const {
    for (std::uint64_t coin = 0; coin < minted_.size(); ++coin) {
        if (minted_[coin].first != type) continue;
        const std::string& key = minted_[coin].second;
        Coins coins;
        if (const auto row = database_.row({scope_.cluster, scope_.data_center, type}, key);
            row && row->stored.state)
            Serializer<Coins>::decode(coins, payload_of(*row->stored.state)).value();
        require(coins.contains(coin),
                fmt::format("after {}, row {} of {} lacks coin {}", after, key, type, coin));
    }
}

} // namespace muster::sim::drills
