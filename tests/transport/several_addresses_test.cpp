// SPDX-License-Identifier: Apache-2.0
// Dialling a name with several addresses (protocol.md §16).
#include "harness.hpp"
#include "net/staggered_connect.hpp"
#include "transport/common/good_endpoints.hpp"
#include <muster/net/task_group.hpp>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

/// Both nodes run on a machine with both families.
class SeveralAddresses : public TransportTest {
protected:
    static net::Endpoint ip(const std::string& text) { return net::Endpoint::parse(text, 0).value(); }
    net::Endpoint silent(const std::string& text) {
        backend_.network->set_up(backend_.network->add_host(text, {ip(text)}), false);
        return ip(text);
    }
    void resolve_to(std::vector<net::Endpoint> all) { backend_.network->set_name("peer", std::move(all)); }
    std::unique_ptr<Node> start_peer(const std::string& host = "127.0.0.1",
                                     const std::string& cluster = "test") {
        TcpTransportOptions own = options();
        own.cluster_name = cluster;
        own.listen_host = host;
        own.listen_port = 2551;
        own.advertised_host = "peer";
        return node(own);
    }
    void tell() { dialler_->transport->tell(name_, Told{}.tell()); }
    bool reaches(const Node& peer, std::chrono::milliseconds limit) {
        tell();
        return run_until([&] { return peer.sink->count() == 1; }, limit);
    }
    bool is_refused_within(std::chrono::milliseconds limit) {
        return run_until([this] { return !dialler_->handler.refused.empty(); }, limit);
    }

    const Address name_ = Address::remote("akka.tcp", "test", "peer", 2551);
    const net::Endpoint v4_ = ip("127.0.0.1");
    const net::Endpoint v6_ = ip("::1");
    const net::Endpoint no_route_ = ip("2001:db8::99");
    std::unique_ptr<Node> dialler_ = node();
};

Backend make_dual_stack(std::shared_ptr<LogSink> log) {
    Backend backend{std::make_unique<sim::Network>(), nullptr};
    const auto host = backend.network->add_host("host", {net::Endpoint::parse("10.0.0.1", 0).value(),
                                                         net::Endpoint::parse("2001:db8::1", 0).value()});
    net::RuntimeOptions options;
    options.log_sink = std::move(log);
    backend.runtime = backend.network->make_runtime(host, options);
    return backend;
}
INSTANTIATE_TEST_SUITE_P(On, SeveralAddresses, testing::Values(BackendParam{"sim", make_dual_stack, true}),
                         backend_name);

TEST_P(SeveralAddresses, TheOwnFamilyGoesFirst) {
    resolve_to({silent("2001:db8::2"), v4_});
    EXPECT_TRUE(reaches(*start_peer(), 50ms));
}

TEST_P(SeveralAddresses, ASilentAddressCostsAQuarterOfASecondAndOnlyOnce) {
    resolve_to({silent("10.0.0.2"), v6_});
    const auto peer = start_peer("::1");
    EXPECT_TRUE(reaches(*peer, 300ms));
    dialler_->transport->prove(peer->self());
    EXPECT_TRUE(run_until([&] { return dialler_->handler.saw(peer->self(), LinkEvent::Answered); }, 50ms));
}

TEST_P(SeveralAddresses, AnAddressCheckFindsTheGoodAddressForLaterDials) {
    resolve_to({silent("10.0.0.2"), v4_});
    const auto peer = start_peer();
    dialler_->transport->prove(peer->self());
    ASSERT_TRUE(run_until([&] { return dialler_->handler.saw(peer->self(), LinkEvent::Answered); }));
    EXPECT_TRUE(reaches(*peer, 50ms));
}

TEST_P(SeveralAddresses, TheLastOfManyIsReachedInOneDial) {
    std::vector<net::Endpoint> all;
    for (int i = 2; i < 42; ++i) all.push_back(silent("10.0.0." + std::to_string(i)));
    all.push_back(v4_);
    resolve_to(all);
    EXPECT_TRUE(reaches(*start_peer(), options().connect_timeout));
}

TEST_P(SeveralAddresses, AFamilyWithoutARouteHidesNoRefusal) {
    resolve_to({no_route_, v4_});
    tell();
    EXPECT_TRUE(is_refused_within(50ms));
}

TEST_P(SeveralAddresses, NoRouteAloneIsNoRefusal) {
    resolve_to({no_route_});
    tell();
    EXPECT_FALSE(is_refused_within(10s));
}

TEST_P(SeveralAddresses, SilentAddressesHideNoRefusalOfTheLastGoodOne) {
    resolve_to({silent("2001:db8::2"), silent("10.0.0.2"), v4_});
    const auto peer = start_peer();
    ASSERT_TRUE(reaches(*peer, 1s));
    crash(*peer);
    EXPECT_TRUE(is_refused_within(900ms));
}

TEST_P(SeveralAddresses, AnUnknownPeerMayLiveAtASilentAddress) {
    resolve_to({silent("2001:db8::2"), v4_});
    tell();
    EXPECT_TRUE(run_until([this] { return metric("transport.connects.failed") == 1; }, 600ms));
    EXPECT_FALSE(is_refused_within(10s));
}

TEST_P(SeveralAddresses, EveryFourthDialWaitsForASlowAddress) {
    resolve_to({silent("2001:db8::2"), v4_});
    tell();
    ASSERT_TRUE(run_until([this] { return metric("transport.connects.failed") == 3; }, 3s));
    const Instant began = runtime_->monotonic_now();
    ASSERT_TRUE(run_until([this] { return metric("transport.connects.failed") == 4; }));
    EXPECT_GT(runtime_->monotonic_now() - began, options().connect_timeout - 100ms);
}

TEST_P(SeveralAddresses, APeerThatRestartsInTheOtherFamilyIsFound) {
    resolve_to({v4_, v6_});
    const auto first = start_peer();
    ASSERT_TRUE(reaches(*first, 1s));
    crash(*first);
    const auto second = start_peer("::1");
    EXPECT_TRUE(run_until([&] { return dialler_->handler.saw(second->self(), LinkEvent::Established); }, 1s));
}

TEST_P(SeveralAddresses, TheOtherFamilyHidesNoRefusedHandshake) {
    resolve_to({v6_, v4_});
    const auto foreign = start_peer("127.0.0.1", "other");
    EXPECT_FALSE(reaches(*foreign, 1s));
    EXPECT_EQ(metric("transport.tells.dropped.refused"), 1);
    EXPECT_TRUE(dialler_->handler.refused.empty());
}

TEST_P(SeveralAddresses, AShutdownEndsAllAttempts) {
    resolve_to({silent("10.0.0.2"), silent("10.0.0.3"), silent("10.0.0.4")});
    tell();
    run_for(300ms);
    const Instant began = runtime_->monotonic_now();
    stop(*dialler_, 100ms);
    EXPECT_LT(runtime_->monotonic_now() - began, 150ms);
}

class StaggeredConnect : public TransportTest {
protected:
    net::Task<void> connect(net::ConnectPlan plan) {
        auto connecting = net::connect_staggered(*runtime_, std::move(plan), {});
        attempts_ = co_await std::move(connecting);
    }
    net::ConnectAttempts attempts_;
};
INSTANTIATE_TEST_SUITE_P(On, StaggeredConnect, testing::ValuesIn(socket_backends()), backend_name);

TEST_P(StaggeredConnect, PassesOverAnAddressThatRefuses) {
    const auto listener = runtime_->listen(net::Endpoint::loopback_v4(0), {}).value();
    net::TaskGroup tasks{*runtime_};
    tasks.spawn(
        connect({.endpoints = {net::Endpoint::loopback_v4(unused_port(*runtime_)), listener->local()}}));
    ASSERT_TRUE(run_until([&] { return tasks.empty(); }));
    ASSERT_TRUE(attempts_.connection);
    EXPECT_EQ(attempts_.connection->remote(), listener->local());
    EXPECT_EQ(attempts_.winner, 1U);
}

TEST(GoodEndpoints, ForgetThePeerWithTheOldestHandshakeAtTheirLimit) {
    transport::GoodEndpoints good;
    const auto peer = [](std::size_t i) {
        return Address::remote("akka.tcp", "test", "n" + std::to_string(i), 1);
    };
    const net::Endpoint at = net::Endpoint::loopback_v4(1);
    for (std::size_t i = 0; i < transport::GoodEndpoints::peers_max; ++i) good.remember(peer(i), at);
    EXPECT_FALSE(good.remember(peer(0), at));
    EXPECT_TRUE(good.remember(peer(transport::GoodEndpoints::peers_max), at));
    EXPECT_TRUE(good.find(peer(0)));
    EXPECT_FALSE(good.find(peer(1)));
    EXPECT_TRUE(good.find(peer(2)));
}

} // namespace
} // namespace muster::test
