// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Five machines on which tests start, cut off and restart seeds.
#include "world.hpp"

#include <algorithm>

namespace muster::test {

struct Bootstrap : ::testing::Test {
    Bootstrap() {
        for (int i = 0; i < 5; ++i) world.add_host();
    }
    SimNode& start(std::size_t host, const std::function<void(RemoteAdapterConfig&)>& change = {}) {
        RemoteAdapterConfig config = world.config(host);
        config.daemon.cluster.bootstrap_expect = expect;
        if (!seeds.empty()) config.daemon.cluster.seed_nodes = seeds;
        if (change) change(config);
        return world.start(host, std::move(config));
    }
    bool agree(const std::vector<SimNode*>& who, Duration limit = 15s) {
        return world.run_until([&] { return world.agree(who); }, limit);
    }
    void run_for(Duration time) {
        world.run_until([] { return false; }, time);
    }
    void cut(const std::vector<std::size_t>& some) {
        std::vector<sim::HostId> left;
        std::vector<sim::HostId> right;
        for (std::size_t i = 0; i < world.hosts.size(); ++i)
            (std::ranges::count(some, i) != 0 ? left : right).push_back(world.hosts[i]);
        world.cut(left, right);
    }
    /// Nodes 0 to 4 form a cluster. Then 0 and 4 are cut off and killed, and the others remove them.
    std::vector<SimNode*> lose_first_seed_in_partition() {
        for (std::size_t i = 0; i < 5; ++i) start(i);
        EXPECT_TRUE(agree(world.all()));
        cut({0, 4});
        world[0].kill();
        world[4].kill();
        std::vector<SimNode*> survivors{&world[1], &world[2], &world[3]};
        EXPECT_TRUE(agree(survivors, 30s));
        return survivors;
    }
    /// Makes `name` resolve to these hosts.
    Address named(const std::string& name, const std::vector<std::size_t>& hosts) {
        std::vector<net::Endpoint> endpoints;
        for (const std::size_t host : hosts) endpoints.push_back(world.network.address(world.hosts[host], 0));
        world.network.set_name(name, std::move(endpoints));
        return Address::remote("akka.tcp", "test", name, World::port);
    }
    static std::int64_t metric(SimNode& node, std::string_view name) {
        return node.runtime->metrics().value(name);
    }

    World world;
    std::size_t expect = 0;
    std::vector<Address> seeds;
};

} // namespace muster::test
