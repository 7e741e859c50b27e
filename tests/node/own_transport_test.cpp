// SPDX-License-Identifier: Apache-2.0
/// Daemons on an application's own GossipTransport.
#include "base/split_mix64.hpp"
#include <array>
#include <functional>
#include <gmock/gmock.h>
#include <muster/atomr_cluster.hpp>
#include <muster/node/ownership_lease.hpp>
#include <muster/node/remote_adapter.hpp>
#include <muster/sharding/entities.hpp>
#include <muster/sharding/topics.hpp>
#include <muster/sim/runtime.hpp>
#include <optional>
#include <vector>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

/// Three voters and a spare address, on a network of datagrams.
class CarriedCluster {
public:
    struct Process {
        std::shared_ptr<MemoryLogSink> log = std::make_shared<MemoryLogSink>();
        std::unique_ptr<sim::Runtime> runtime;
        std::shared_ptr<GossipTransportAdapter> adapter;
        ClusterDaemonHandle daemon;
    };

    explicit CarriedCluster(std::uint64_t seed = 1) : random_(seed) {
        config.cluster.seed_nodes = {address(0), address(1), address(2)};
        config.cluster.bootstrap_expect = 3;
    }

    static Address address(std::size_t i) {
        return Address::remote("akka", "test", "node", static_cast<std::uint16_t>(1 + i));
    }
    void start(std::size_t i) {
        Process& process = *(processes[i] = std::make_unique<Process>());
        net::RuntimeOptions options;
        options.log_sink = process.log;
        process.runtime = network.make_runtime(host_, options);
        process.adapter =
            GossipTransportAdapter::create(*process.runtime, address(i), std::make_shared<Carrier>(*this, i))
                .value();
        process.daemon = spawn_daemon(*process.runtime, process.adapter, config).value();
    }
    bool form() {
        for (std::size_t i = 0; i < 3; ++i) start(i);
        if (!becomes(3)) return false;
        network.run_for(5s);
        return true;
    }
    ClusterDaemonHandle& operator[](std::size_t i) { return processes[i]->daemon; }
    bool run_until(const std::function<bool()>& done, Duration limit = 180s) {
        return network.run_until(done, network.now() + limit);
    }
    /// Whether the first `count` processes come to be the whole cluster.
    bool becomes(std::size_t count, Duration limit = 180s) {
        const auto are_all = [&] {
            for (std::size_t i = 0; i < count; ++i) {
                const DaemonSnapshot seen = (*this)[i].snapshot();
                if (seen.members().size() != count || seen.up_members().size() != count) return false;
            }
            return true;
        };
        return run_until(are_all, limit);
    }
    bool stops(std::size_t i) {
        return run_until([&] { return (*this)[i].snapshot().stopped; });
    }
    void arrive(const Slice& bytes) {
        GossipPacket packet = decode_gossip_packet(bytes.bytes()).value();
        if (const auto& process = processes.at(*packet.to.address.port - 1U))
            process->adapter->deliver(std::move(packet));
    }

    sim::Network network;
    DaemonConfig config = RemoteAdapterConfig{}.daemon;
    std::uint64_t fault_percent = 0; ///< so many packets are lost, and as many are repeated up to 30 s later
    std::optional<std::size_t> cut_off;
    std::optional<std::vector<Slice>> held_joins;
    std::array<std::unique_ptr<Process>, 4> processes;

private:
    struct Carrier final : GossipTransport {
        Carrier(CarriedCluster& of, std::size_t index) : cluster(of), from(index) {}
        void send(const Destination& to, const ClusterMessage& message) noexcept override {
            cluster.carry(from, to, message);
        }
        CarriedCluster& cluster;
        std::size_t from;
    };

    void carry(std::size_t from, const Destination& to, const ClusterMessage& message) {
        const Slice bytes = encode_gossip_packet(to, message).value();
        if (held_joins && std::holds_alternative<Join>(message)) return held_joins->push_back(bytes);
        if (cut_off && (*cut_off == from || address(*cut_off) == to.address)) return;
        const auto arrive_within = [&](std::uint64_t ms) {
            network.at(network.now() + std::chrono::milliseconds{1 + random_() % ms},
                       [this, bytes] { arrive(bytes); });
        };
        if (random_() % 100 >= fault_percent) arrive_within(5);
        if (random_() % 100 < fault_percent) arrive_within(30'000);
    }

    SplitMix64 random_;
    sim::HostId host_ = network.add_host("host");
};

TEST(OwnTransport, CarriesACrashARestartASplitAndALeaveDespiteLostAndLatePackets) {
    for (std::uint64_t seed = 0; seed < 9; ++seed) {
        SCOPED_TRACE(seed);
        CarriedCluster cluster{seed};
        cluster.fault_percent = seed % 3 * 10;
        ASSERT_TRUE(cluster.form());
        cluster.processes[2].reset();
        ASSERT_TRUE(cluster.becomes(2));
        cluster.start(2);
        ASSERT_TRUE(cluster.becomes(3));
        cluster.network.run_for(5s);

        cluster.cut_off = 2;
        ASSERT_TRUE(cluster.becomes(2) && cluster.stops(2));
        cluster[1].leave();
        ASSERT_TRUE(cluster.becomes(1) && cluster.stops(1));
        EXPECT_EQ(cluster[1].snapshot().shutdown_reason, ShutdownReason::Leaving);
        EXPECT_EQ(cluster.processes[0]->log->count("transport.membership_only"), 0U);
    }
}

TEST(OwnTransport, FailoverAfterRemovesADeadNodeInAboutThatTime) {
    CarriedCluster cluster;
    cluster.config.restarts_when_downed = true;
    ASSERT_TRUE(cluster.form());
    cluster.processes[2].reset();
    EXPECT_TRUE(cluster.becomes(2, 4s));
}

TEST(OwnTransport, ANodeThatWasRemovedWhileCutOffStopsWhenTheCutHeals) {
    for (const char* const detector : {"lan", "wan"}) {
        CarriedCluster cluster;
        cluster.config.cluster.failure_detector = FailureDetectorSettings::preset(detector).value();
        cluster.config.sbr.reset();
        ASSERT_TRUE(cluster.form());
        cluster.cut_off = 2;
        cluster.network.run_for(10s);
        cluster[0].down(CarriedCluster::address(2));
        ASSERT_TRUE(cluster.becomes(2));
        cluster.network.run_for(10s);
        cluster.cut_off.reset();
        EXPECT_TRUE(cluster.stops(2));
        EXPECT_TRUE(cluster.becomes(2));
    }
}

TEST(OwnTransport, ADelayedJoinOfADeadProcessDoesNotDownItsSuccessor) {
    CarriedCluster cluster;
    ASSERT_TRUE(cluster.form());
    cluster.held_joins.emplace();
    cluster.start(3);
    ASSERT_TRUE(cluster.run_until([&] { return !cluster.held_joins->empty(); }));
    const std::vector<Slice> delayed = *cluster.held_joins;
    cluster.held_joins.reset();
    cluster.start(3);
    ASSERT_TRUE(cluster.becomes(4));
    for (const Slice& join : delayed) cluster.arrive(join);
    cluster.network.run_for(30s);
    EXPECT_TRUE(cluster.becomes(4, 1s));
}

TEST(OwnTransport, WhatNeedsTellsFailsAndSaysWhy) {
    CarriedCluster cluster;
    ASSERT_TRUE(cluster.form());
    ClusterDaemonHandle& node = cluster[0];
    const CarriedCluster::Process& process = *cluster.processes[0];
    std::size_t errors = 0;
    const auto expect_refusal = [&](const auto& outcome) {
        ASSERT_FALSE(outcome);
        EXPECT_EQ(outcome.error().code, Errc::not_supported);
        EXPECT_THAT(outcome.error().advice, testing::HasSubstr("carries membership only"));
        ++errors;
    };
    const ActorAddress actor = ActorAddress::of(CarriedCluster::address(1), "/user/a").value();
    node.async_tell(actor, text("hello"), expect_refusal);
    node.async_ask(actor, text("hello"), 1s, expect_refusal);
    expect_refusal(node.set_metadata({{"key", "value"}}));
    expect_refusal(Topics::start(node));
    expect_refusal(Entities::start_proxy(node, {.name = "accounts"}));
    cluster.config.metadata = {{"key", "value"}};
    expect_refusal(spawn_daemon(*process.runtime, process.adapter, cluster.config));

    EXPECT_EQ(node.tell(actor, text("hello")), TellResult::NoRoute);
    cluster.network.run_for(30s);
    std::optional<ActorFate> fate;
    const Registration watch = node.watch(actor, [&](ActorFate ended) { fate = ended; });
    cluster.network.run_for(30s);
    const OwnershipLease lease{node};
    cluster.network.run_for(30s);
    EXPECT_EQ(errors, 6U);
    EXPECT_EQ(fate, ActorFate::Refused);
    EXPECT_FALSE(lease.is_valid());
    EXPECT_EQ(process.log->count("transport.membership_only"), 3U);
}

TEST(OwnTransport, MayDeliverAfterTheRuntimeHasEnded) {
    CarriedCluster cluster;
    ASSERT_TRUE(cluster.form());
    const auto adapter = cluster.processes[0]->adapter;
    cluster.processes[0].reset();
    adapter->deliver({adapter->self(), InitJoinNack{CarriedCluster::address(1)}});
    EXPECT_EQ(adapter->tell(CarriedCluster::address(1), text("hello")), TellResult::NoRoute);
}

} // namespace
} // namespace muster::test
