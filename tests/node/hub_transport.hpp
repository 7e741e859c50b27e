// SPDX-License-Identifier: Apache-2.0
#pragma once
/// For nodes whose handshake offers other features than this build does.
#include "transport/association/association.hpp"
#include "transport/common/guard.hpp"
#include "transport/hub.hpp"
#include <gtest/gtest.h>
#include <memory>
#include <muster/sim/world.hpp>
#include <string>
#include <utility>

namespace muster::test {

/// A transport around a given Hub.
class HubTransport final : public ClusterTransport {
public:
    /// It never offers the features in `lacks`, not even those of the services of its node.
    HubTransport(std::shared_ptr<transport::Hub> hub, std::uint64_t lacks)
        : hub_(std::move(hub)), lacks_(lacks) {}
    ~HubTransport() override { hub_->abandon(); }

    UniqueAddress self() const override { return hub_->identity.self(); }
    void start(TransportHandler& handler, std::shared_ptr<RemoteMessageSink> sink) override {
        hub_->start(handler, std::move(sink));
        hub_->identity.set_offer({.features = hub_->identity.offer().features & ~lacks_});
    }
    void send(const Destination& to, const ClusterMessage& message) noexcept override {
        hub_->routes().send(to, message);
    }
    TellResult tell(const Address& to, const Tell& tell) override {
        const auto association = hub_->table().get(to);
        return association ? association->tells().tell(tell) : TellResult::NoRoute;
    }
    TellRoute route(const Address& to) override {
        const auto association = hub_->table().get(to);
        return association ? association->route() : TellRoute{};
    }
    WaitTicket tell_when_room(const Address& to, const Tell& tell, WaitTicket::Done done,
                              WaitKind kind) override {
        const auto association = hub_->table().get(to);
        return association ? association->tells().tell_when_room(tell, std::move(done), kind) : WaitTicket{};
    }
    void quarantine(const UniqueAddress& node, bool harmless) override { hub_->quarantine(node, harmless); }
    void expect(const UniqueAddress& node) override { hub_->expect(node); }
    bool proves_addresses() const noexcept override { return true; }
    void prove(const UniqueAddress& node) override { hub_->claims().prove(node); }
    void renew_incarnation(Uid uid) override { hub_->renew_incarnation(uid); }
    void shutdown(Instant deadline, UniqueFunction<void()> done) override {
        hub_->shutdown(deadline, std::move(done));
    }

private:
    const std::shared_ptr<transport::Hub> hub_;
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
