// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Two cases in which a full mailbox holds a whole lane, and not only its own recipient.
#include "hub_transport.hpp"
#include <gtest/gtest.h>
#include <memory>
#include <muster/sim/world.hpp>
#include <string>
#include <vector>

namespace muster::test {

/// Fills the table of held recipients that `to` keeps for the lane from `from`, until the result is
/// destroyed.
[[nodiscard]] inline std::vector<std::shared_ptr<void>>
use_up_held_paths(sim::Network& network, ClusterDaemonHandle& from, ClusterDaemonHandle& to) {
    constexpr std::size_t held_paths_max = 4096;
    std::vector<std::shared_ptr<void>> holds;
    const auto fill_table = [&](const Delivery& first) {
        while (holds.size() < held_paths_max)
            holds.push_back((*first.raw().gate)->hold_recipient_at("/" + std::to_string(holds.size())));
    };
    const Registration filler = to.receive("/fill", fill_table).value();
    EXPECT_EQ(from.tell(to.address(), {.target_path = "/fill"}), TellResult::Queued);
    network.run_for(std::chrono::milliseconds{100});
    EXPECT_EQ(holds.size(), held_paths_max);
    return holds;
}

/// A further member whose handshake lacks a feature, as that of 0.14.0 does or may. It must be destroyed
/// before its world.
class OlderPeer {
public:
    OlderPeer(sim::World& world, RemoteAdapterConfig config,
              std::uint64_t lacks = wire::feature_fair_queues) {
        const std::size_t machine = world.add_node();
        const UniqueAddress self{world[machine].address, Uid{14}};
        net::RuntimeOptions options;
        options.log_sink = std::make_shared<MemoryLogSink>();
        runtime_ = world.network().make_runtime(world.host(machine), std::move(options));

        config.transport.cluster_name = self.address().system;
        const net::Endpoint endpoint = world.network().address(world.host(machine), *self.address().port);
        const auto hub = std::make_shared<transport::Hub>(*runtime_, config.transport, nullptr,
                                                          runtime_->listen(endpoint, {}).value(), self);

        DaemonConfig& daemon = config.daemon;
        daemon.restarts_when_downed = true;
        daemon.workers = 0;
        daemon.random_seed = machine;
        daemon.cluster.seed_nodes = {world[0].address};
        daemon.cluster.gossip_bytes_max = config.transport.frame_bytes_max / 4;
        daemon.join_settings["transport.frame-bytes-max"] = std::to_string(config.transport.frame_bytes_max);
        node = spawn_daemon(*runtime_, std::make_shared<HubTransport>(hub, lacks), daemon).value();
        world.run_for(std::chrono::seconds{5});
        EXPECT_EQ(node.snapshot().self_status(), MemberStatus::Up);
    }

private:
    std::unique_ptr<sim::Runtime> runtime_;

public:
    ClusterDaemonHandle node;
};

} // namespace muster::test
