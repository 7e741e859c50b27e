// SPDX-License-Identifier: Apache-2.0
/// The rules of one adapter, packet by packet. tests/node/own_transport_test.cpp runs daemons on adapters.
#include <muster/transport/gossip_adapter.hpp>

#include "harness.hpp"
#include "link/join_proofs.hpp"
#include <memory>
#include <utility>
#include <vector>

namespace muster::test {
namespace {

class Adapters : public TransportTest {
protected:
    struct KeepingCarrier final : GossipTransport {
        void send(const Destination& to, const ClusterMessage& message) noexcept override {
            sent.push_back({to, message});
        }
        std::vector<GossipPacket> sent;
    };
    struct Side {
        UniqueAddress self() const { return adapter->self(); }

        RecordingHandler handler;
        std::shared_ptr<KeepingCarrier> carrier = std::make_shared<KeepingCarrier>();
        std::shared_ptr<GossipTransportAdapter> adapter;
    };

    static Address at(std::size_t port) {
        return Address::remote("akka", "test", "local", static_cast<std::uint16_t>(port));
    }
    std::unique_ptr<Side> side(std::size_t port, bool starts = true) {
        auto made = std::make_unique<Side>();
        made->adapter = GossipTransportAdapter::create(*runtime_, at(port), made->carrier).value();
        if (starts) made->adapter->start(made->handler, nullptr);
        return made;
    }
    void settle() { run_for(std::chrono::milliseconds{10}); }
    /// Delivers what `from` has sent so far.
    void carry(Side& from, Side& to) {
        for (GossipPacket& packet : std::exchange(from.carrier->sent, {}))
            to.adapter->deliver(std::move(packet));
        settle();
    }
    static Join join_of(const UniqueAddress& node) { return {node, {}, {}}; }
};
INSTANTIATE_TEST_SUITE_P(On, Adapters, testing::ValuesIn(simulated_backend()), backend_name);

TEST_P(Adapters, NeedACarrierAndAnAddressThatPeersCanDecode) {
    EXPECT_EQ(GossipTransportAdapter::create(*runtime_, at(1), nullptr).error().code, Errc::invalid_argument);
    for (const Address& bad :
         {Address::local("akka", "test"), Address{"akka", "test", "UPPER", 1}, Address{}})
        EXPECT_FALSE(GossipTransportAdapter::create(*runtime_, bad, std::make_shared<KeepingCarrier>()));
}

TEST_P(Adapters, DropWhatIsForAnotherNodeOrFromAnotherCluster) {
    const auto a = side(1);
    const UniqueAddress former = a->self();
    a->adapter->renew_incarnation(Uid{7});
    a->adapter->deliver({former, InitJoinNack{at(2)}});
    a->adapter->deliver({at(3), InitJoinNack{at(2)}});
    a->adapter->deliver({at(1), InitJoinNack{Address::remote("akka", "other", "local", 2)}});
    a->adapter->deliver({at(1), Beat{}});
    a->adapter->deliver({a->self(), InitJoinNack{at(2)}});
    settle();
    EXPECT_EQ(a->handler.messages.size(), 1U);
    EXPECT_EQ(metric("transport.messages.dropped.other_incarnation"), 1);
    EXPECT_EQ(metric("transport.messages.dropped.misaddressed"), 3);
}

TEST_P(Adapters, GiveTheCarrierOnlyAddressesOfOtherNodes) {
    const auto a = side(1);
    a->adapter->send(Address::local("akka", "test"), InitJoinNack{at(1)});
    a->adapter->send(at(1), InitJoinNack{at(1)});
    settle();
    EXPECT_TRUE(a->carrier->sent.empty());
    EXPECT_EQ(a->handler.messages.size(), 1U);
}

TEST_P(Adapters, KeepTheNewestPacketsUntilTheStartAndNoneAfterTheShutdown) {
    const auto a = side(1, false);
    constexpr auto limit = static_cast<std::int64_t>(GossipTransportAdapter::waiting_packets_max);
    for (std::int64_t i = 0; i < limit + 5; ++i) a->adapter->deliver({at(1), Heartbeat{at(2), i, 0}});
    settle();
    a->adapter->start(a->handler, nullptr);
    ASSERT_TRUE(run_until([&] { return std::ssize(a->handler.messages) == limit; }));
    EXPECT_EQ(std::get<Heartbeat>(a->handler.messages.front().message).sequence_nr, 5);
    EXPECT_EQ(metric("transport.messages.dropped.full"), 5);

    a->adapter->shutdown(runtime_->monotonic_now(), [] {});
    a->adapter->deliver({at(1), InitJoinNack{at(2)}});
    settle();
    EXPECT_EQ(metric("transport.messages.dropped.shutdown"), 1);
}

TEST_P(Adapters, LetNoFloodOfGossipEvictAHeartbeat) {
    const auto a = side(1);
    const GossipEnvelope gossip{{at(2), Uid{1}}, a->self(), std::make_shared<const Gossip>()};
    for (int round = 0; round < 2; ++round) {
        a->handler.messages.clear();
        a->adapter->deliver({at(1), Beat{gossip.from}});
        for (std::size_t i = 0; i < GossipTransportAdapter::waiting_packets_max; ++i)
            a->adapter->deliver({at(1), gossip});
        settle();
        ASSERT_EQ(a->handler.messages.size(), 257U);
        EXPECT_EQ(name_of(a->handler.messages[0].message), "Beat");
    }
}

TEST_P(Adapters, RepeatALostNoticeOfQuarantineUnlessItIsHarmless) {
    for (const bool harmless : {false, true}) {
        const auto a = side(1);
        const auto b = side(2);
        a->adapter->quarantine(b->self(), harmless);
        a->carrier->sent.clear();
        a->adapter->send(b->self(), Beat{a->self()});
        b->adapter->send(a->self(), Beat{b->self()});
        carry(*b, *a);
        carry(*a, *b);
        EXPECT_TRUE(a->handler.messages.empty() && b->handler.messages.empty());
        EXPECT_EQ(b->handler.quarantined_by.size(), harmless ? 0U : 1U);
    }
}

TEST_P(Adapters, ThatHaveQuarantinedEachOtherLearnItAndFallSilent) {
    const auto a = side(1);
    const auto b = side(2);
    a->adapter->quarantine(b->self(), false);
    b->adapter->quarantine(a->self(), false);
    carry(*a, *b);
    carry(*b, *a);
    EXPECT_EQ(a->handler.quarantined_by.size(), 1U);
    EXPECT_EQ(b->handler.quarantined_by.size(), 1U);
    EXPECT_TRUE(a->carrier->sent.empty());
}

TEST_P(Adapters, PassAJoinOnlyAfterATimelyEcho) {
    const auto member = side(1);
    const auto joiner = side(2);
    for (const bool is_late : {true, false}) {
        member->adapter->deliver({at(1), join_of(joiner->self())});
        settle();
        carry(*member, *joiner);
        EXPECT_TRUE(member->handler.messages.empty());
        if (is_late) run_for(transport::JoinProofs::echo_timeout);
        carry(*joiner, *member);
    }
    ASSERT_EQ(member->handler.messages.size(), 1U);
    EXPECT_EQ(name_of(member->handler.messages[0].message), "Join");
    EXPECT_TRUE(joiner->handler.messages.empty());
}

TEST_P(Adapters, LimitTheJoinsThatTheyHoldAndTheChecksThatTheySend) {
    const auto member = side(1);
    constexpr std::size_t joins = 3000;
    for (std::size_t i = 0; i < joins; ++i) member->adapter->deliver({at(1), join_of({at(2 + i), Uid{1}})});
    settle();
    EXPECT_EQ(metric("cluster.join.ignored.unproven"),
              std::int64_t{joins - transport::JoinProofs::joins_max});
    EXPECT_LT(member->carrier->sent.size(), joins);
    EXPECT_GT(metric("transport.messages.dropped.rate"), 0);
}

TEST_P(Adapters, TakeNoEchoWithAnotherNonceOrFromAReplacedJoiner) {
    transport::JoinProofs proofs;
    const UniqueAddress first{at(2), Uid{1}};
    const UniqueAddress second{at(2), Uid{2}};
    EXPECT_EQ(proofs.hold(join_of(first), 10, {}), 10);
    EXPECT_EQ(proofs.hold(join_of(second), 20, {}), 20);
    EXPECT_EQ(proofs.hold(join_of(second), 21, {}), 20);
    EXPECT_FALSE(proofs.on_echo(second, 10, {}));
    EXPECT_TRUE(proofs.on_echo(second, 20, {}));
    EXPECT_FALSE(proofs.on_echo(first, 10, {}));
}

} // namespace
} // namespace muster::test
