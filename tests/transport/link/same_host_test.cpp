// SPDX-License-Identifier: Apache-2.0
/// How a link finds out that both ends are on one host (protocol.md §16), in virtual time.
#include "link_driver.hpp"

namespace muster::transport::test {
namespace {

using How = action::CloseStream::How;
using wire::HelloReply;
using wire::RefusalReason;

wire::SameHostOffer offer_of(int n) {
    wire::SameHostOffer offer;
    offer.socket.fill(std::byte{0x11});
    offer.token.fill(std::byte(n));
    return offer;
}

class SameHostOffers : public Accepting {
protected:
    SameHostOffers() { node.offer = offer_of(1); }
    std::optional<wire::SameHostOffer> offered_to(const wire::Hello& hello) {
        const auto reply = link.frame(hello).said_a<HelloReply>();
        return reply ? *wire::same_host_offer(reply->extensions) : std::nullopt;
    }
};

/// A link that the node accepted at its Unix socket.
class AtTheSocket : public Accepting {
protected:
    AtTheSocket() {
        node.offer = offer_of(1);
        node.given_to = peer;
        link.link.accepted("unix", link.now, Link::Via::SameHost);
    }
    wire::Hello with_token(int n) const {
        wire::Hello said = hello();
        said.extensions = wire::extensions_with(offer_of(n).token);
        return said;
    }
};

} // namespace

TEST_F(SameHostOffers, AreInTheReplyToWhomTheNodeTakesIn) { EXPECT_EQ(offered_to(hello()), offer_of(1)); }

TEST_F(SameHostOffers, AreNotForWhoOnlyAsks) {
    auto asks = hello();
    asks.lane = question_lane;
    EXPECT_EQ(offered_to(asks), std::nullopt);
}

TEST_F(SameHostOffers, AreGoodWhileTheClaimedAddressIsBeingAsked) {
    node.claimed.insert(peer);
    EXPECT_EQ(offered_to(hello()), offer_of(1));
    EXPECT_TRUE(link.written().has<action::AskVerdict>());
    EXPECT_TRUE(link.link.redeem(offer_of(1).token, link.now));
}

TEST_F(SameHostOffers, AreNotInARefusal) {
    node.quarantined.insert(peer);
    EXPECT_EQ(offered_to(hello()), std::nullopt);
}

TEST_F(SameHostOffers, AreGoodOnceOnAnOpenLink) {
    link.frame(hello());
    EXPECT_FALSE(link.link.redeem(offer_of(1).token, link.now)) << "the reply is not out";
    link.written();
    EXPECT_FALSE(link.link.redeem(offer_of(2).token, link.now)) << "another token";
    EXPECT_TRUE(link.link.redeem(offer_of(1).token, link.now)) << "a wrong guess does not use it up";
    EXPECT_FALSE(link.link.redeem(offer_of(1).token, link.now)) << "a second time";
}

TEST_F(SameHostOffers, AreGoodForAsLongAsAHandshakeMayTake) {
    open();
    link.now += test_limits.handshake_timeout + 1ms;
    link.frame(heartbeat(peer));
    EXPECT_FALSE(link.link.redeem(offer_of(1).token, link.now));
    EXPECT_FALSE(link.link.about().redeemed);
}

TEST_F(SameHostOffers, OfALinkThatEndsAreVoid) {
    open();
    link.close(wire::GoodbyeReason::Link);
    EXPECT_FALSE(link.link.redeem(offer_of(1).token, link.now));
}

TEST_F(SameHostOffers, LeaveTheEndOfTheirLinkToTheOneThatSucceedsIt) {
    open();
    Link successor{Link::Role::Acceptor, test_limits, node};
    link.link.succeeded(successor);
    link.ended(Errc::reset);
    EXPECT_TRUE(link.over().all.empty());
}

TEST_F(SameHostOffers, TakeTheEndBackFromASuccessorThatIsGivenUp) {
    open();
    Link successor{Link::Role::Acceptor, test_limits, node};
    link.link.succeeded(successor);
    link.link.goes_on(successor);
    link.ended(Errc::reset);
    EXPECT_FALSE(link.over().all.empty());
}

TEST_F(AtTheSocket, ATokenOpensALinkThatOffersNothingFurther) {
    const auto reply = link.frame(with_token(1)).said_a<HelloReply>();
    ASSERT_TRUE(reply);
    EXPECT_TRUE(std::holds_alternative<wire::HelloAccepted>(reply->answer));
    EXPECT_TRUE(reply->extensions.empty());
    EXPECT_TRUE(link.written().has<action::Opened>());
}

TEST_F(AtTheSocket, AClaimedAddressIsAskedAllTheSame) {
    node.claimed.insert(peer);
    link.frame(with_token(1));
    const auto made = link.written();
    EXPECT_TRUE(made.has<action::AskVerdict>());
    EXPECT_FALSE(made.has<action::Opened>());
}

TEST_F(AtTheSocket, NobodySpeaksWithoutAGoodToken) {
    auto broken = with_token(1);
    broken.extensions.pop_back();
    auto other = with_token(1);
    other.from = stranger;
    for (const wire::Hello& said : {hello(), with_token(2), broken, other}) {
        LinkDriver one{Link::Role::Acceptor, node};
        one.link.accepted("unix", one.now, Link::Via::SameHost);
        const auto made = one.frame(said);
        const auto reply = made.said_a<HelloReply>();
        ASSERT_TRUE(reply);
        const auto* refused = std::get_if<wire::HelloRefused>(&reply->answer);
        ASSERT_TRUE(refused);
        EXPECT_EQ(refused->reason, RefusalReason::Protocol);
        EXPECT_TRUE(made.counted(Counted::same_host_refused));
        EXPECT_TRUE(made.logged("transport.handshake.refused"));
        EXPECT_TRUE(one.link.about().peer.is_unknown()) << "whom it names has nothing to do with it";
        EXPECT_TRUE(one.written().closed(How::Graceful));
    }
}

class SameHostOffered : public LinkTest {
protected:
    SameHostOffered() : LinkTest(Link::Role::Dialler) {
        link.input([&](LinkActions& out) {
            link.link.dialled(peer.address(), link.now + 5s, LogLevel::Warning, out);
        });
        link.written();
    }
    LinkDriver::Made answered_with(std::vector<std::byte> extensions) {
        HelloReply reply = answer_hello({"test", peer, {}}, make_hello(node.me, peer.address()), false);
        reply.extensions = std::move(extensions);
        return link.frame(reply);
    }
};

TEST_F(SameHostOffered, IsRemembered) {
    answered_with(wire::extensions_with(offer_of(3)));
    EXPECT_TRUE(link.link.is_open());
    EXPECT_EQ(link.link.about().same_host, offer_of(3));
}

TEST_F(SameHostOffered, InBytesThatAreNoneChangesNothing) {
    const auto made = answered_with({std::byte{1}, std::byte{1}, std::byte{200}});
    EXPECT_TRUE(link.link.is_open());
    EXPECT_EQ(link.link.about().same_host, std::nullopt);
    EXPECT_TRUE(made.counted(Counted::same_host_failed));
    EXPECT_TRUE(made.logged("transport.same_host.failed"));
}

TEST_F(SameHostOffered, GoesOnWithWhatTheSecondHandshakeAgreedUpon) {
    answered_with(wire::extensions_with(offer_of(3)));
    const Identity theirs{"test", peer, {}};
    HelloReply again = answer_hello(theirs, make_hello(node.me, peer.address()), false);
    std::get<wire::HelloAccepted>(again.answer).features = wire::features_required;
    const auto agreement = agreement_with(node.me, peer, again);
    ASSERT_TRUE(agreement);
    link.link.moved(*agreement);
    EXPECT_EQ(link.link.about().agreement.features, wire::features_required);
    EXPECT_EQ(link.link.about().via, Link::Via::SameHost);

    EXPECT_FALSE(agreement_with(node.me, node_of(2, 8), again)) << "another incarnation";
    EXPECT_FALSE(agreement_with(node.me, peer, refuse(theirs, RefusalReason::Protocol, "no")));
}

} // namespace muster::transport::test
