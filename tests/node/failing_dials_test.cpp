// SPDX-License-Identifier: Apache-2.0
// New connections fail while open ones work (protocol.md §12.12).
#include "transport/common/handler_adapter.hpp"
#include "transport/connecting/name_prefetch.hpp"
#include "wire/service_path.hpp"
#include <algorithm>
#include <deque>
#include <functional>
#include <gmock/gmock.h>
#include <muster/node/remote_adapter.hpp>
#include <muster/sim/faults.hpp>
#include <muster/sim/runtime.hpp>
#include <muster/transport/recording_sink.hpp>
#include <set>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

/// A stateful firewall: no new connection opens from or to a blocked machine.
struct DialFirewall final : sim::LinkModel {
    sim::Fate decide(const sim::Segment& segment, Instant now, sim::Random& random) override {
        sim::Fate fate = faults.decide(segment, now, random);
        if (segment.kind == sim::Segment::Kind::Connect &&
            (blocked.contains(segment.from) || blocked.contains(segment.to)))
            (refuses ? fate.refused : fate.lost) = true;
        return fate;
    }

    sim::FaultyLinks faults;
    std::set<sim::HostId> blocked;
    bool refuses = false; ///< blocked dials get a reset instead of timing out
};

struct DialNode {
    ClusterDaemonHandle& daemon() { return node->daemon(); }
    Address address() const { return node->address(); }
    UniqueAddress unique_address() const { return node->daemon().unique_address(); }
    DaemonSnapshot snapshot() const { return node->snapshot(); }

    sim::HostId host{};
    bool stopped = false;
    std::shared_ptr<MemoryLogSink> log = std::make_shared<MemoryLogSink>();
    std::unique_ptr<sim::Runtime> runtime;
    std::unique_ptr<ClusterRemoteAdapter> node;
};

/// Nodes behind a DialFirewall. A sim::World accepts no other LinkModel than its own.
struct DialWorld {
    explicit DialWorld(std::uint64_t seed = 1) : network({.seed = seed, .links = links}) {}

    static RemoteAdapterConfig config() {
        RemoteAdapterConfig config;
        config.transport.cluster_name = "test";
        config.transport.listen_port = 2551;
        config.daemon.cluster.seed_nodes = {Address::remote("akka.tcp", "test", "10.0.0.1", 2551)};
        config.daemon.sbr.emplace();
        return config;
    }
    /// On a new machine, whose name is "h" and its index.
    void start(RemoteAdapterConfig config) {
        DialNode& added = nodes.emplace_back();
        added.host = hosts.emplace_back(network.add_host("h" + std::to_string(hosts.size())));
        config.transport.listen_host = "10.0.0." + std::to_string(hosts.size());
        net::RuntimeOptions options;
        options.log_sink = added.log;
        added.runtime = network.make_runtime(added.host, std::move(options));
        added.node = std::make_unique<ClusterRemoteAdapter>(
            ClusterRemoteAdapter::start(*added.runtime, std::move(config), std::make_shared<RecordingSink>())
                .value());
        added.daemon().on_stopped([&added](ShutdownReason) { added.stopped = true; });
    }
    bool run_until(const std::function<bool()>& done, Duration limit = 60s) {
        return network.run_until(done, network.now() + limit);
    }
    /// Whether these nodes have converged on as many members, all Up.
    static bool agree(const std::vector<DialNode*>& who) {
        return std::ranges::all_of(who, [&](const DialNode* node) {
            const DaemonSnapshot view = node->snapshot();
            return view.converged && view.members().size() == who.size() &&
                   view.self_status() == MemberStatus::Up;
        });
    }
    std::vector<DialNode*> all() {
        std::vector<DialNode*> result;
        result.reserve(nodes.size());
        for (DialNode& node : nodes) result.push_back(&node);
        return result;
    }
    DialNode& operator[](std::size_t index) { return nodes.at(index); }

    std::shared_ptr<DialFirewall> links = std::make_shared<DialFirewall>();
    sim::Network network;
    std::vector<sim::HostId> hosts;
    std::deque<DialNode> nodes;
};

/// Sixteen nodes with default settings, of which each monitors about half.
class FailingDials : public testing::TestWithParam<int> {
protected:
    static constexpr std::size_t size = 16;

    void form(const std::function<void(std::size_t, RemoteAdapterConfig&)>& configure = nullptr) {
        for (std::size_t i = 0; i < size; ++i) {
            RemoteAdapterConfig config = DialWorld::config();
            if (configure) configure(i, config);
            world.start(std::move(config));
        }
        healthy = world.all();
        ASSERT_TRUE(world.run_until([&] { return DialWorld::agree(healthy); }));
        run_for(45s); // the links of the joins close
    }
    void run_for(Duration time) {
        world.run_until([] { return false; }, time);
    }
    void block_dials(std::size_t first = 0, std::size_t end = size) {
        for (std::size_t i = first; i < end; ++i) world.links->blocked.insert(world.hosts[i]);
    }
    static void tell(DialNode& from, DialNode& to) {
        const Tell tell{.target_path = "/user/a", .payload = std::as_bytes(std::span{"x"})};
        static_cast<void>(from.daemon().route(to.address()).tell(tell));
    }
    /// Every two seconds, each healthy node sends `tells` tells to random ones.
    void chatter(Duration time, int tells = 1) {
        for (; time > 0s; time -= 2s) {
            for (DialNode* const from : healthy)
                for (int i = 0; i < tells; ++i)
                    tell(*from, *healthy[world.network.random().below(healthy.size())]);
            run_for(2s);
        }
    }
    std::int64_t total(std::string_view metric) const {
        std::int64_t sum = 0;
        for (const DialNode* const node : healthy) sum += node->runtime->metrics().value(metric);
        return sum;
    }
    std::ptrdiff_t stopped() const {
        return std::ranges::count_if(healthy, [](const DialNode* node) { return node->stopped; });
    }
    /// The last node that does not monitor `node`.
    DialNode& non_neighbour_of(DialNode& node) {
        const auto monitored = node.daemon().monitored();
        return **std::find_if(healthy.rbegin(), healthy.rend(), [&](const DialNode* other) {
            return other != &node && std::ranges::count(monitored, other->unique_address()) == 0;
        });
    }
    std::string problems_of(DialNode& node) {
        std::string text;
        node.daemon().async_ask(node.address(), {.target_path = activity_path}, 1s,
                                [&](const result<Answer>& reply) { text = reply.value().payload.text(); });
        run_for(2s);
        return text;
    }
    void expect_removal_within(std::size_t victim, Duration limit) {
        const UniqueAddress dead = world[victim].unique_address();
        std::erase(healthy, &world[victim]);
        world[victim].node.reset();
        world[victim].runtime.reset();
        EXPECT_TRUE(world.run_until(
            [&] { return !healthy[0]->snapshot().state->latest().reachability().is_reachable(dead); },
            1500ms));
        EXPECT_TRUE(
            world.run_until([&] { return !healthy[0]->snapshot().state->latest().has_member(dead); }, limit));
        chatter(60s);
        EXPECT_EQ(stopped(), 0);
        EXPECT_TRUE(DialWorld::agree(healthy));
    }

    DialWorld world{static_cast<std::uint64_t>(GetParam())};
    std::vector<DialNode*> healthy;
};

INSTANTIATE_TEST_SUITE_P(Seeds, FailingDials, testing::Range(2, 4));

TEST_P(FailingDials, MarkNobodyUnreachableAndAreReportedUntilTheyEnd) {
    ASSERT_NO_FATAL_FAILURE(form());
    block_dials();
    chatter(60s, 8);
    EXPECT_GT(total("cluster.dials.failing"), 0);
    EXPECT_THAT(problems_of(world[5]), testing::HasSubstr("New connections fail"));

    world.links->blocked.clear();
    chatter(20s);
    EXPECT_EQ(total("cluster.reaper.unreachable"), 0);
    EXPECT_TRUE(DialWorld::agree(healthy));
    EXPECT_EQ(problems_of(world[5]), R"({"problems":[]})");
}

TEST_P(FailingDials, ThatAreRefusedFailNoAskOnAnOpenConnection) {
    ASSERT_NO_FATAL_FAILURE(form());
    const Address neighbour = world[5].daemon().monitored().front().address();
    std::vector<Registration> never_reply;
    for (DialNode* const node : healthy)
        never_reply.push_back(node->daemon().receive("/user/slow", [](const Delivery&) {}).value());
    const auto has_ended = std::make_shared<bool>(false);
    world[5].daemon().async_ask(neighbour, {.target_path = "/user/slow"}, 100s,
                                [has_ended](const result<Answer>&) { *has_ended = true; });
    world.links->refuses = true;
    block_dials();
    chatter(60s, 4);
    EXPECT_GT(world[5].runtime->metrics().value("cluster.dials.failing"), 0);
    EXPECT_FALSE(*has_ended);
    EXPECT_TRUE(DialWorld::agree(healthy));
}

TEST_P(FailingDials, DoNotDelayTheRemovalOfADeadMemberAfterTenMinutes) {
    ASSERT_NO_FATAL_FAILURE(form());
    block_dials();
    chatter(30s, 4);
    const std::int64_t open = total("net.connections.open");
    run_for(10min);
    EXPECT_EQ(total("net.connections.open"), open) << "an idle link could not be opened again";
    expect_removal_within(7, 25s);
}

TEST_P(FailingDials, DoNotKeepADeadLeader) {
    ASSERT_NO_FATAL_FAILURE(form());
    block_dials();
    chatter(10s);
    expect_removal_within(0, 25s);
}

TEST_P(FailingDials, DoNotDelayAnEarlyVerdict) {
    ASSERT_NO_FATAL_FAILURE(form(
        [](std::size_t, RemoteAdapterConfig& config) { config.daemon.sbr.value().failover_after = 2s; }));
    block_dials();
    chatter(20s);
    expect_removal_within(7, 5s);
}

TEST_P(FailingDials, StopNoNonVotingMemberWhoseMonitorDies) {
    ASSERT_NO_FATAL_FAILURE(form(
        [](std::size_t node, RemoteAdapterConfig& config) { config.daemon.cluster.voting = node < 10; }));
    block_dials();
    expect_removal_within(7, 25s);
}

TEST_P(FailingDials, OfHalfTheMembersCostNoneOfTheOthers) {
    ASSERT_NO_FATAL_FAILURE(form());
    block_dials(size / 2);
    chatter(120s);
    healthy.resize(size / 2);
    EXPECT_EQ(stopped(), 0);
}

TEST_P(FailingDials, OfTwoMembersCostNoneOfTheOthers) {
    ASSERT_NO_FATAL_FAILURE(form());
    block_dials(3, 5);
    chatter(120s);
    healthy.erase(healthy.begin() + 3, healthy.begin() + 5);
    EXPECT_EQ(stopped(), 0);
}

TEST_P(FailingDials, OfOneMemberCostItAndNotTheOnlyMemberThatDialsIt) {
    ASSERT_NO_FATAL_FAILURE(form());
    block_dials(10, 11); // older than the other end, which a single record would therefore cost
    run_for(10s);        // links that only carry gossip close
    tell(non_neighbour_of(world[10]), world[10]);
    std::erase(healthy, &world[10]);
    EXPECT_TRUE(world.run_until([&] { return DialWorld::agree(healthy); }, 45s));
    EXPECT_EQ(stopped(), 0);
}

TEST_P(FailingDials, BetweenTwoMembersCostOneOfThem) {
    ASSERT_NO_FATAL_FAILURE(form());
    DialNode& other = non_neighbour_of(world[3]);
    world.links->faults.cut(std::span{&world[3].host, 1}, std::span{&other.host, 1});
    tell(other, world[3]);
    run_for(60s);
    EXPECT_EQ(stopped(), 1);
    EXPECT_TRUE(other.stopped || world[3].stopped);
    EXPECT_EQ(total("cluster.dials.failing"), 0);
}

TEST_P(FailingDials, HideNoMemberFromTheSmallSideOfAPartition) {
    ASSERT_NO_FATAL_FAILURE(form());
    block_dials();
    world.links->faults.cut({world.hosts.begin(), world.hosts.end() - 3},
                            {world.hosts.end() - 3, world.hosts.end()});
    run_for(18s);
    EXPECT_GE(world[15].snapshot().state->latest().reachability().all_unreachable().size(), size - 3);
    run_for(40s);
    EXPECT_TRUE(world[13].stopped && world[14].stopped && world[15].stopped);
    healthy.resize(size - 3);
    EXPECT_TRUE(DialWorld::agree(healthy));
}

TEST(MemberNames, AreResolvedOnceAtTheJoinAndAgainAfterAFailure) {
    DialWorld world;
    const auto start = [&](std::size_t node) {
        RemoteAdapterConfig config = DialWorld::config();
        if (node != 0) config.transport.advertised_host = "h" + std::to_string(node);
        world.start(std::move(config));
    };
    const auto metric = [&](std::string_view name) { return world[0].runtime->metrics().value(name); };
    start(0);
    start(1);
    ASSERT_TRUE(world.run_until([&] { return DialWorld::agree(world.all()); }));
    world.run_until([] { return false; }, 1s);
    EXPECT_EQ(metric("transport.prefetch.resolved"), 1);
    EXPECT_EQ(world[1].runtime->metrics().value("transport.prefetch.resolved"), 0) << "a literal, and itself";

    start(2);
    ASSERT_TRUE(world.run_until([&] { return world[0].snapshot().members().size() == 3; }));
    world.network.set_name("h2", {});
    ASSERT_TRUE(world.run_until([&] { return metric("transport.prefetch.failed") == 1; }, 1s));
    world.network.set_name("h2", {world.network.address(world.hosts[2], 0)});
    EXPECT_TRUE(world.run_until([&] { return metric("transport.prefetch.resolved") == 2; }, 31s));
}

/// A node whose only lasting peer is at the host "old".
struct OneAcquaintance final : TransportHandler {
    void on_message(const UniqueAddress&, ClusterMessage, Instant) override {}
    void on_link(const UniqueAddress&, LinkEvent) override {}
    void on_connect_refused(const Address&) override {}
    void on_quarantined_by(const UniqueAddress&) override {}
    bool is_acquainted(const Address& address) const override { return address.host == "old"; }
};

TEST(MemberNames, OfLongLivedMembersAreResolvedAgainUnderChurn) {
    const auto member = [](const std::string& host) {
        return UniqueAddress{Address::remote("akka.tcp", "test", host, 2551), Uid{1}};
    };
    sim::Network network{{.seed = 1}};
    network.add_host("old");
    const auto runtime = network.make_runtime(network.add_host("self"), {});
    OneAcquaintance node;
    const auto context =
        std::make_shared<transport::Context>(*runtime, TcpTransportOptions{}, nullptr, member("self"));
    transport::HandlerAdapter adapter{node, context->service_table};
    context->reporter.start(adapter);
    transport::NamePrefetch names{*context};
    const auto add = [&](const std::string& host) {
        runtime->post([&] { names.add(member(host)); });
        network.run_for(1s);
    };

    add("old");
    constexpr std::int64_t departed = 2 * transport::NamePrefetch::refresh_after_additions;
    for (std::int64_t i = 0; i < departed; ++i) add("gone-" + std::to_string(i));
    add("old");
    EXPECT_EQ(runtime->metrics().value("transport.prefetch.resolved"), 3)
        << "at its join and in two refreshes";
    EXPECT_EQ(runtime->metrics().value("transport.prefetch.failed"), departed) << "each only once";
    network.run_for(transport::NamePrefetch::retry_after);
}

} // namespace
} // namespace muster::test
