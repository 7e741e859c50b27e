// SPDX-License-Identifier: Apache-2.0
// Two nodes use one connection for both directions (protocol.md §16).
#include "harness.hpp"
#include "raw_peer.hpp"
#include "wire/extensions.hpp"

#include <array>
#include <initializer_list>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

class BothWays : public TransportTest {
protected:
    static TcpTransportOptions over_tcp() {
        auto with = options();
        with.same_host = SameHost::Off;
        return with;
    }
    std::int64_t links() { return metric("transport.links.outbound"); }
    void tell(Node& from, const Address& to, std::string text = "hello") {
        ASSERT_EQ(from.transport->tell(to, Told{.text = std::move(text)}.tell()), TellResult::Queued);
    }
};
INSTANTIATE_TEST_SUITE_P(On, BothWays, testing::ValuesIn(backends()), backend_name);

class BothWaysInVirtualTime : public BothWays {};
INSTANTIATE_TEST_SUITE_P(On, BothWaysInVirtualTime, testing::ValuesIn(simulated_backend()), backend_name);

} // namespace

TEST_P(BothWays, AnAnswerGoesOverTheConnectionOfTheQuestion) {
    for (const SameHost same_host : {SameHost::Off, SameHost::Auto}) {
        auto with = options();
        with.same_host = same_host;
        auto a = node(with);
        auto b = node(with);
        tell(*a, b->address());
        ASSERT_TRUE(run_until([&] { return b->sink->count() == 1; }));
        for (std::size_t n = 1; n <= 3; ++n) {
            tell(*b, a->address());
            ASSERT_TRUE(run_until([&] { return a->sink->count() == n; }));
        }
        run_for(100ms);
        EXPECT_EQ(links(), 1);
        EXPECT_EQ(metric("transport.links.inbound"), 1);
        EXPECT_EQ(a->handler.count(LinkEvent::Established) + a->handler.count(LinkEvent::Accepted), 1U);
        EXPECT_EQ(b->handler.count(LinkEvent::Established) + b->handler.count(LinkEvent::Accepted), 1U);
        EXPECT_TRUE(b->handler.saw(a->self(), LinkEvent::Answered)) << "it lives where it says";
        stop(*a);
        stop(*b);
    }
}

TEST_P(BothWays, OfTwoThatDialAtOnceOneConnectionStaysAndNothingIsLost) {
    auto a = node(over_tcp());
    auto b = node(over_tcp());
    for (int n = 0; n < 100; ++n) {
        tell(*a, b->address(), std::to_string(n));
        tell(*b, a->address(), std::to_string(n));
    }
    ASSERT_TRUE(run_until([&] { return a->sink->count() == 100 && b->sink->count() == 100; }));
    run_for(100ms);
    EXPECT_EQ(links(), 1);
    for (const Node* const node : {a.get(), b.get()}) {
        EXPECT_EQ(node->handler.count(LinkEvent::EndedWithoutGoodbye), 0U);
        EXPECT_EQ(node->handler.count(LinkEvent::GoodbyeLink), 0U) << "the other one was no link";
    }
    EXPECT_EQ(metric("transport.links.broken"), 0);
    stop(*a);
    stop(*b);
}

TEST_P(BothWays, TheNextConnectionNeedsNoSecondHandshake) {
    auto with = over_tcp();
    with.association_idle_timeout = 1s; // longer than a stall between two tells
    auto a = node(with);
    auto b = node(with);
    tell(*a, b->address());
    ASSERT_TRUE(run_until([&] { return b->sink->count() == 1; }));
    tell(*b, a->address());
    ASSERT_TRUE(run_until([&] { return a->sink->count() == 1; }));
    ASSERT_TRUE(run_until([&] { return links() == 0 && metric("transport.links.inbound") == 0; }));
    const std::int64_t before = metric("transport.handshakes.done");
    tell(*a, b->address());
    ASSERT_TRUE(run_until([&] { return b->sink->count() == 2; }));
    tell(*b, a->address());
    ASSERT_TRUE(run_until([&] { return a->sink->count() == 2; }));
    EXPECT_EQ(metric("transport.handshakes.done") - before, 2) << "one on each side";
    stop(*a);
    stop(*b);
}

TEST_P(BothWays, WhoOnlyCallsItselfAMemberIsToldNothing) {
    auto a = node(over_tcp());
    auto b = node(over_tcp());
    RawPeer stranger{*runtime_};
    stranger.dial(*b->address().port);
    wire::Hello hello{
        .features = wire::features_known, .cluster_name = "test", .from = a->self(), .to = b->address()};
    stranger.send(hello);
    ASSERT_TRUE(run_until([&] { return stranger.first<wire::HelloReply>().has_value(); }));
    stranger.send(wire::Proof{});
    tell(*b, a->address());
    ASSERT_TRUE(run_until([&] { return a->sink->count() == 1; }));
    run_for(50ms);
    for (const auto& frame : stranger.frames())
        EXPECT_TRUE(std::holds_alternative<wire::HelloReply>(frame) ||
                    std::holds_alternative<wire::Credit>(frame) ||
                    std::holds_alternative<wire::Goodbye>(frame));
    EXPECT_EQ(metric("transport.proofs.unknown"), 1);
    stop(*a);
    stop(*b);
}

TEST_P(BothWays, AConnectionThatThePeerGaveUpWhileItWasOpenedDoesNotHideTheNextOne) {
    auto a = node(over_tcp());
    RawPeer theirs{*runtime_}; // accepts what `a` opens
    RawPeer ours{*runtime_};   // opens the one that stays
    const Address there = Address::remote("akka.tcp", "test", "127.0.0.1", theirs.listen());
    const UniqueAddress peer{there, Uid{7}};
    tell(*a, there);
    ASSERT_TRUE(run_until([&] { return theirs.first<wire::Hello>().has_value(); }));
    const auto given_up = wire::pairing(theirs.first<wire::Hello>()->extensions);
    ASSERT_TRUE(given_up && *given_up);

    // Its reply is late, so the peer dials. It proves itself before the reply comes.
    ours.accept_sessions();
    ours.dial(*a->address().port);
    ours.send(wire::Hello{.features = wire::features_known,
                          .cluster_name = "test",
                          .from = peer,
                          .to = a->address(),
                          .extensions = wire::extensions_with(
                              wire::Pairing{{std::byte{1}}, {std::byte{2}}, (*given_up)->name, false})});
    ASSERT_TRUE(run_until([&] { return ours.first<wire::HelloReply>().has_value(); }));
    ours.send(wire::Proof{(*given_up)->challenge});
    ASSERT_TRUE(run_until([&] { return a->handler.saw(peer, LinkEvent::Accepted); }));
    run_for(50ms);
    theirs.send(wire::HelloReply{.cluster_name = "test", .from = peer, .answer = accepts_all});
    theirs.send(wire::Goodbye{wire::GoodbyeReason::Overloaded, {}});
    ASSERT_TRUE(run_until([&] { return theirs.end().has_value(); }));

    tell(*a, there, "goes on");
    EXPECT_TRUE(run_until([&] { return ours.received().find("goes on") != std::string::npos; }, 5s));
    EXPECT_EQ(theirs.accepted(), 1U) << "nobody is asked again";
    stop(*a, 100ms);
}

TEST_P(BothWaysInVirtualTime, WhatComesBehindTheOwnGoodbyeWaitsForMemoryAndIsWhole) {
    auto with = over_tcp();
    with.frame_bytes_max = 1U << 20U;
    with.assembly_bytes_max = 2U << 20U;
    with.association_idle_timeout = 100ms;
    auto a = node(with);
    RawPeer peer{*runtime_};
    const Address there = Address::remote("akka.tcp", "test", "127.0.0.1", peer.listen());
    a->handler.acquainted.insert(there);
    a->transport->send(there, Heartbeat{a->address(), 1, 0});
    ASSERT_TRUE(run_until([&] { return peer.first<wire::Hello>().has_value(); }));
    peer.send(wire::HelloReply{.cluster_name = "test", .from = {there, Uid{7}}, .answer = accepts_all});
    peer.send(wire::Credit{1'000'000, 1'000'000});
    ASSERT_TRUE(run_until([&] { return peer.first<wire::Goodbye>().has_value(); })) << "nobody uses the link";

    // Two members have begun frames for which all memory is kept.
    std::vector<std::unique_ptr<RawPeer>> members;
    for (const std::uint16_t port : std::initializer_list<std::uint16_t>{1, 2}) {
        const Address member = Address::remote("akka.tcp", "test", "127.0.0.1", port);
        a->handler.acquainted.insert(member);
        RawPeer& raw = *members.emplace_back(std::make_unique<RawPeer>(*runtime_));
        raw.dial(*a->address().port);
        raw.send(wire::Hello{.features = wire::features_required,
                             .cluster_name = "test",
                             .from = {member, Uid{port}},
                             .to = a->address()});
        std::array<std::byte, wire::frame_header_bytes> begun{};
        wire::put_frame_length(begun.data(), with.frame_bytes_max);
        raw.send(std::string{Slice{begun}.text()});
        ASSERT_TRUE(run_until([&] { return raw.first<wire::HelloReply>().has_value(); }));
    }
    run_for(10ms);
    const ClusterMessage message = large_message({there, Uid{7}}, 900'000);
    const std::string large{wire::encode_frame(message).value().text()};
    for (const std::size_t from : {std::size_t{0}, std::size_t{300'000}}) {
        peer.send(large.substr(from, 300'000));
        run_for(10ms);
    }
    EXPECT_GT(metric("transport.frames.waited"), 0);
    members.clear();
    peer.send(large.substr(600'000));
    peer.send(ClusterMessage{Heartbeat{there, 1, 0}});
    ASSERT_TRUE(run_until([&] { return a->handler.messages.size() == 2; }, 5s));
    EXPECT_TRUE(wire::encode_frame(a->handler.messages[0].message).value().text() == large);
    EXPECT_TRUE(std::holds_alternative<Heartbeat>(a->handler.messages[1].message));
    stop(*a);
}

TEST_P(BothWays, TheDeathOfTheDiallerIsNoticedByWhoAccepted) {
    auto a = node(over_tcp());
    auto b = node(over_tcp());
    tell(*a, b->address());
    ASSERT_TRUE(run_until([&] { return b->sink->count() == 1; }));
    tell(*b, a->address());
    ASSERT_TRUE(run_until([&] { return a->sink->count() == 1; }));
    const UniqueAddress dead = a->self();
    crash(*a);
    ASSERT_TRUE(run_until([&] { return b->handler.count(LinkEvent::ReconnectRefused) >= 2; }));
    EXPECT_TRUE(b->handler.saw(dead, LinkEvent::EndedWithoutGoodbye));
    stop(*b, 100ms);
}

} // namespace muster::test
