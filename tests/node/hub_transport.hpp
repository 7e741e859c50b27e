// SPDX-License-Identifier: Apache-2.0
#pragma once
/// For nodes whose handshake offers other features than this build does.
#include "transport/association/association.hpp"
#include "transport/common/guard.hpp"
#include "transport/hub_transport.hpp"
#include <gtest/gtest.h>
#include <memory>
#include <muster/sim/world.hpp>
#include <string>
#include <utility>

namespace muster::test {

/// It never offers the features in `lacks`, not even those of the services of its node.
class LimitedTransport final : public muster::detail::HubTransport {
public:
    LimitedTransport(std::shared_ptr<Impl> hub, std::uint64_t lacks)
        : HubTransport(std::move(hub)), lacks_(lacks) {}

    void start(TransportHandler& handler, std::shared_ptr<RemoteMessageSink> sink) override {
        HubTransport::start(handler, std::move(sink));
        impl_->identity.set_offer({.features = impl_->identity.offer().features & ~lacks_});
    }

private:
    const std::uint64_t lacks_;
};

/// A further member whose handshake lacks some features. It must be destroyed before its world.
class LimitedPeer {
public:
    LimitedPeer(sim::World& world, RemoteAdapterConfig config, std::uint64_t lacks) {
        const std::size_t machine = world.add_node();
        const UniqueAddress self{world[machine].address, Uid{14}};
        net::RuntimeOptions options;
        options.log_sink = std::make_shared<MemoryLogSink>();
        runtime_ = world.network().make_runtime(world.host(machine), std::move(options));

        config.transport.cluster_name = self.address().system;
        const net::Endpoint endpoint = world.network().address(world.host(machine), *self.address().port);
        const auto hub = std::make_shared<LimitedTransport::Impl>(
            *runtime_, config.transport, nullptr, runtime_->listen(endpoint, {}).value(), self);

        DaemonConfig& daemon = config.daemon;
        daemon.restarts_when_downed = true;
        daemon.workers = 0;
        daemon.random_seed = machine;
        daemon.cluster.seed_nodes = {world[0].address};
        daemon.cluster.gossip_bytes_max = config.transport.frame_bytes_max / 4;
        daemon.join_settings["transport.frame-bytes-max"] = std::to_string(config.transport.frame_bytes_max);
        node = spawn_daemon(*runtime_, std::make_shared<LimitedTransport>(hub, lacks), daemon).value();
        world.run_for(std::chrono::seconds{5});
        EXPECT_EQ(node.snapshot().self_status(), MemberStatus::Up);
    }

private:
    std::unique_ptr<sim::Runtime> runtime_;

public:
    ClusterDaemonHandle node;
};

} // namespace muster::test
