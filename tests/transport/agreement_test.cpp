// SPDX-License-Identifier: Apache-2.0
/// What two sides agree upon, what an unknown reason means, and what a peer is not sent.
#include "harness.hpp"
#include "link/handshake.hpp"
#include "raw_peer.hpp"

#include <chrono>
#include <memory>
#include <string>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

class Agreement : public TransportTest {
protected:
    static constexpr std::uint64_t of_0_13_0 = wire::features_offered & (wire::feature_release_0_14 - 1);
    static constexpr std::uint64_t of_0_14_0 = wire::features_offered & (wire::feature_release_0_15 - 1);

    void SetUp() override {
        auto with = options();
        with.backoff_min = 5ms;
        with.backoff_max = 50ms;
        node_ = node(with);
    }
    void TearDown() override { stop(*node_, 100ms); }

    /// The node's answer to a peer that makes this offer.
    wire::HelloReply reply_to(const wire::Offer& offer) {
        RawPeer raw{*runtime_};
        wire::Hello hello;
        hello.version_min = offer.version_min;
        hello.version_max = offer.version_max;
        hello.features = offer.features;
        hello.cluster_name = "test";
        hello.from = raw_self_;
        hello.to = node_->address();
        raw.dial(*node_->address().port);
        raw.send(hello);
        EXPECT_TRUE(run_until([&] { return raw.first<wire::HelloReply>().has_value(); }));
        return raw.first<wire::HelloReply>().value_or(wire::HelloReply{});
    }
    wire::Agreement in_force_with(const wire::Offer& offer) {
        const auto reply = reply_to(offer);
        const auto* accepted = std::get_if<wire::HelloAccepted>(&reply.answer);
        return accepted ? wire::Agreement{accepted->version, accepted->features} : wire::Agreement{0, 0};
    }

    /// Makes the node dial `raw`, which gives `answer` to its Hello.
    UniqueAddress dialled_by_node(RawPeer& raw,
                                  const std::variant<wire::HelloAccepted, wire::HelloRefused>& answer) {
        const Address there = Address::remote("akka.tcp", "test", "127.0.0.1", raw.listen());
        node_->transport->tell(there, Told{}.tell());
        EXPECT_TRUE(run_until([&] { return raw.first<wire::Hello>().has_value(); }));
        wire::HelloReply reply;
        reply.cluster_name = "test";
        reply.from = UniqueAddress{there, Uid{7}};
        reply.answer = answer;
        raw.send(reply);
        return reply.from;
    }

    std::unique_ptr<Node> node_;
    const UniqueAddress raw_self_{Address::remote("akka.tcp", "test", "10.9.8.7", 1234), Uid{42}};
};
INSTANTIATE_TEST_SUITE_P(On, Agreement, testing::ValuesIn(backends()), backend_name);

TEST_P(Agreement, TheReplyPutsInForceWhatBothSidesOffer) {
    using wire::Offer;
    EXPECT_EQ(in_force_with(Offer{}), (wire::Agreement{wire_version_max, wire::features_offered}));
    EXPECT_EQ(in_force_with(Offer{1, 1, 0}), (wire::Agreement{1, 0})) << "a node of wire version 1";
    EXPECT_EQ(in_force_with(Offer{1, 9, ~std::uint64_t{0}}),
              (wire::Agreement{wire_version_max, wire::features_offered}))
        << "a newer one";
    EXPECT_EQ(in_force_with(Offer{1, 1, std::uint64_t{1} << 40U}), (wire::Agreement{1, 0}))
        << "what this build does not offer is not in force";
    const auto none = reply_to(Offer{wire_version_max + 1, 9, 0});
    EXPECT_EQ(std::get<wire::HelloRefused>(none.answer).reason, wire::RefusalReason::WrongVersion);
}

TEST_P(Agreement, TheHelloSaysWhatThisBuildOffers) {
    RawPeer raw{*runtime_};
    raw.accept_sessions();
    dialled_by_node(raw, accepts_all);
    EXPECT_EQ(raw.first<wire::Hello>()->offer(), wire::Offer{});
    EXPECT_NE(wire::features_offered & wire::feature_release_0_15, 0U);
    EXPECT_TRUE(run_until([&] { return raw.has_received(Told{}.text); }));
    EXPECT_TRUE(node_->handler.older.empty());
}

TEST_P(Agreement, AnOlderPeerIsReportedOnlyIfItAnswersAtItsAddress) {
    reply_to({.features = of_0_13_0});
    EXPECT_TRUE(node_->handler.older.empty());
    RawPeer raw{*runtime_};
    const UniqueAddress peer = dialled_by_node(raw, wire::HelloAccepted{1, of_0_13_0});
    EXPECT_TRUE(run_until([&] { return node_->handler.older.contains(peer); }));
}

TEST_P(Agreement, APeerOfThePreviousReleaseIsNotReported) {
    RawPeer raw{*runtime_};
    raw.accept_sessions();
    dialled_by_node(raw, wire::HelloAccepted{1, of_0_14_0});
    EXPECT_TRUE(run_until([&] { return raw.has_received(Told{}.text); }));
    EXPECT_TRUE(node_->handler.older.empty());
}

TEST_P(Agreement, WithoutSessionsALinkCarriesMembershipMessagesAndNoTells) {
    RawPeer raw{*runtime_};
    const UniqueAddress peer = dialled_by_node(raw, wire::HelloAccepted{1, 0});
    ASSERT_TRUE(run_until([&] { return metric("transport.tells.dropped.refused") == 1; }));
    EXPECT_TRUE(logged_about("transport.tell.outside_window", "to 0.14.0 first"));
    node_->transport->tell(peer.address(), Told{}.tell());
    ASSERT_TRUE(run_until([&] { return metric("transport.tells.dropped.refused") == 2; }));

    node_->transport->send(peer, Heartbeat{node_->address(), 1, 0});
    raw.send(wire::RemoteTell{"/user/a"});
    raw.send(ClusterMessage{Heartbeat{peer.address(), 1, 0}});
    ASSERT_TRUE(run_until([&] { return raw.first<ClusterMessage>() && !node_->handler.messages.empty(); }));
    EXPECT_EQ(metric("transport.frames.skipped.foreign"), 1);
    EXPECT_TRUE(node_->sink->empty());
    EXPECT_FALSE(raw.has_received(Told{}.text));
}

TEST_P(Agreement, ATellThatWaitsForRoomAtARefusingPeerIsUnreachable) {
    RawPeer raw{*runtime_};
    const UniqueAddress peer = dialled_by_node(raw, wire::HelloAccepted{1, 0});
    ASSERT_TRUE(run_until([&] { return metric("transport.tells.dropped.refused") == 1; }));
    const Told told{.text = std::string(10'000, 'x')};
    TellResult last = TellResult::Queued;
    for (int i = 0; i < 10'000 && last == TellResult::Queued; ++i)
        last = node_->transport->tell(peer.address(), told.tell());
    ASSERT_EQ(last, TellResult::Full);
    const auto waited = std::make_shared<TellResult>(TellResult::Full);
    node_->transport->tell_when_room(peer.address(), told.tell(), [waited](TellResult r) { *waited = r; });
    ASSERT_TRUE(run_until([&] { return *waited != TellResult::Full; }));
    EXPECT_EQ(*waited, TellResult::Unreachable);
}

TEST_P(Agreement, APeerOutsideTheWindowGetsNoSessionAndKeepsItsLink) {
    RawPeer raw{*runtime_};
    const UniqueAddress peer = dialled_by_node(raw, wire::HelloAccepted{1, of_0_13_0});
    ASSERT_TRUE(run_until([&] { return metric("transport.tells.dropped.refused") == 1; }));
    EXPECT_TRUE(logged_about("transport.tell.outside_window", "to 0.14.0 first"));

    raw.send(wire::Resume{{}, 1, 1});
    raw.send(ClusterMessage{Heartbeat{peer.address(), 1, 0}});
    ASSERT_TRUE(run_until([&] { return !node_->handler.messages.empty(); }));
    node_->transport->send(peer, Heartbeat{node_->address(), 1, 0});
    ASSERT_TRUE(run_until([&] { return raw.first<ClusterMessage>().has_value(); }));
    EXPECT_TRUE(raw.session_frames().empty());
    EXPECT_EQ(metric("transport.frames.skipped.foreign"), 1);
    EXPECT_EQ(metric("transport.frames.malformed"), 0);
}

TEST(AgreementOfAReply, HasNoFeatureThatWasNotOffered) {
    const transport::Identity mine{"test", {}, wire::Offer{1, 3, 0b101}};
    EXPECT_EQ(transport::agreement_of(mine, {2, 0b111}), (wire::Agreement{2, 0b101}));
}

TEST_P(Agreement, ARefusalForAnUnknownReasonMeansNotNow) {
    RawPeer raw{*runtime_};
    dialled_by_node(raw, wire::HelloRefused{static_cast<wire::RefusalReason>(9), "not on Sundays"});
    ASSERT_TRUE(run_until([&] { return metric("transport.handshakes.refused") == 1; }));
    EXPECT_TRUE(logged_about("transport.handshake.refused", "unknown-9"));
    raw.close(net::Close::Graceful);
    EXPECT_TRUE(run_until([&] { return raw.accepted() == 2; })) << "it is tried again";
    EXPECT_EQ(metric("transport.tells.dropped.refused"), 0) << "and what waits is kept";
    EXPECT_EQ(metric("transport.frames.malformed"), 0);
}

TEST_P(Agreement, AGoodbyeForAnUnknownReasonEndsTheLinkAndSaysNothingOfTheNode) {
    RawPeer raw{*runtime_};
    const UniqueAddress peer = dialled_by_node(raw, wire::HelloAccepted{1, 0});
    ASSERT_TRUE(run_until([&] { return node_->handler.saw(peer, LinkEvent::Established); }));
    raw.send(wire::Goodbye{static_cast<wire::GoodbyeReason>(300), "maintenance"});
    ASSERT_TRUE(run_until([&] { return node_->handler.saw(peer, LinkEvent::GoodbyeLink); }));
    EXPECT_TRUE(logged_about("transport.link.goodbye", "unknown-300")) << "an operator reads of it";
    EXPECT_EQ(metric("transport.frames.malformed"), 0);
    EXPECT_EQ(metric("transport.links.broken"), 0);
    EXPECT_TRUE(node_->handler.quarantined_by.empty());
}

} // namespace
} // namespace muster::test
