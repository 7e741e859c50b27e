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
    // What the transports of these releases offer.
    static constexpr std::uint64_t of_old_release = 0x1'fa9f'7fff;
    static constexpr std::uint64_t of_0_15_0 = 0x3'fa9f'7fff;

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
    const wire::Agreement with_0_15_0{1, wire::features_offered & (wire::feature_release_0_16 - 1)};
    EXPECT_EQ(in_force_with(Offer{1, 1, of_0_15_0}), with_0_15_0);
    EXPECT_EQ(in_force_with(Offer{1, 9, ~std::uint64_t{0}}),
              (wire::Agreement{wire_version_max, wire::features_offered}))
        << "a newer one";
    EXPECT_EQ(in_force_with(Offer{1, 1, of_0_15_0 | std::uint64_t{1} << 40U}), with_0_15_0)
        << "what this build does not offer is not in force";
    const auto none = reply_to(Offer{wire_version_max + 1, 9, 0});
    EXPECT_EQ(std::get<wire::HelloRefused>(none.answer).reason, wire::RefusalReason::WrongVersion);
}

TEST_P(Agreement, TheHelloSaysWhatThisBuildOffers) {
    RawPeer raw{*runtime_};
    raw.accept_sessions();
    dialled_by_node(raw, accepts_all);
    EXPECT_EQ(raw.first<wire::Hello>()->offer(), wire::Offer{});
    EXPECT_NE(wire::features_offered & wire::feature_release_0_16, 0U);
    EXPECT_TRUE(run_until([&] { return raw.has_received(Told{}.text); }));
}

TEST_P(Agreement, APeerOfThePreviousReleaseGetsTells) {
    RawPeer raw{*runtime_};
    raw.accept_sessions();
    dialled_by_node(raw, wire::HelloAccepted{1, of_0_15_0});
    EXPECT_TRUE(run_until([&] { return raw.has_received(Told{}.text); }));
}

TEST_P(Agreement, ADiallerOfAnOldReleaseIsRefusedWithTheUpgradeStep) {
    const auto refusal = std::get<wire::HelloRefused>(reply_to({.features = of_old_release}).answer);
    EXPECT_EQ(refusal.reason, wire::RefusalReason::WrongVersion);
    EXPECT_NE(refusal.detail.find("10.9.8.7:1234 runs a release before 0.15.0"), std::string::npos);
    EXPECT_TRUE(run_until([&] { return logged_about("transport.handshake.refused", "to 0.15.0 first"); }));
    EXPECT_FALSE(node_->handler.saw(raw_self_, LinkEvent::Accepted));
}

TEST_P(Agreement, AnAcceptorOfAnOldReleaseIsLeft) {
    RawPeer raw{*runtime_};
    const UniqueAddress peer = dialled_by_node(raw, wire::HelloAccepted{1, of_old_release});
    ASSERT_TRUE(run_until([&] { return raw.first<wire::Goodbye>().has_value(); }));
    EXPECT_TRUE(run_until([&] { return metric("transport.tells.dropped.refused") == 1; }));
    EXPECT_TRUE(logged_about("transport.handshake.refused", "to 0.15.0 first"));
    EXPECT_FALSE(node_->handler.saw(peer, LinkEvent::Established));
    raw.close(net::Close::Graceful);
}

TEST(OfferedFeatures, IncludeEveryBitThatThePreviousReleaseReads) {
    // Bits 0 to 7, 10 to 14, 16, 17, 29, 32 and 33. A node adds the four of service frames.
    constexpr std::uint64_t read = 0x3'2003'7cff;
    EXPECT_EQ(wire::features_offered & read, read);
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
    const UniqueAddress peer = dialled_by_node(raw, accepts_required);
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
