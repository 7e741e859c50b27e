// SPDX-License-Identifier: Apache-2.0
/// Tells to atomr-cluster nodes, and the settings of their links.
#include "atomr_fixture.hpp"
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <gmock/gmock.h>

namespace muster::test {
namespace {

using testing::HasSubstr;

class AtomrSend : public AtomrFixture {
public:
    TellResult tell_peer(std::string_view payload) { return node(0).tell(actor(), text(payload)); }
    ActorAddress actor() const { return ActorAddress::of(peer, path).value(); }
    bool peer_receives(const std::string& bytes) {
        return world.run_until([&] { return mock->received.size() >= bytes.size(); }) &&
               mock->received == bytes;
    }
    void async_tell_peer(std::string_view payload, Outcomes& outcomes) {
        node(0).async_tell(peer, {.target_path = path, .manifest = "text", .payload = payload_of(payload)},
                           outcomes.token());
    }
};

TEST_F(AtomrSend, WritesExactlyTheRecordedBytes) {
    start_nodes();
    std::string expected;
    const TellRoute route = node(0).route(peer);
    for (const RecordedFrame& frame : recorded_frames()) {
        if (!frame.tell) continue;
        expected += frame.bytes;
        EXPECT_EQ(route.tell({.target_path = frame.tell->target_path,
                              .manifest = frame.tell->manifest,
                              .payload = frame.tell->payload.bytes(),
                              .sender_path = frame.tell->sender_path,
                              .trace_context = payload_of("dropped"),
                              .priority = true}),
                  TellResult::Queued);
    }
    ASSERT_FALSE(expected.empty());
    EXPECT_TRUE(peer_receives(expected));
}

TEST_F(AtomrSend, KeepsTheOrderOfSmallAndLargeTellsOnOneConnection) {
    start_nodes();
    std::string expected;
    for (std::size_t i = 0; i < 1000; ++i) {
        const std::string payload = std::string(i % 100 == 50 ? 100 * kib : i, 'x') + std::to_string(i);
        ASSERT_EQ(tell_peer(payload), TellResult::Queued);
        expected += atomr_tell(path, payload);
    }
    EXPECT_TRUE(peer_receives(expected));
    EXPECT_EQ(mock->accepted, 1U);
    EXPECT_EQ(count("tells.sent"), 1000);
    EXPECT_EQ(count("queued_bytes"), 0);
}

TEST_F(AtomrSend, TellsFromTheLoopTakeThePeersLinkToo) {
    start_nodes();
    net::Runtime& loop = *world[0].runtime;
    loop.post([&] { EXPECT_EQ(tell_peer("plain"), TellResult::Queued); });
    const auto awaited = [&]() -> net::Task<void> {
        const ActorAddress to = actor();
        const Tell tell = text("awaited");
        const result<void> told = co_await node(0).async_tell(to, tell, boost::asio::use_awaitable);
        EXPECT_TRUE(told);
    };
    boost::asio::co_spawn(loop.executor(), awaited, log_uncaught);
    EXPECT_TRUE(peer_receives(atomr_tell(path, "plain") + atomr_tell(path, "awaited")));
}

TEST_F(AtomrSend, OwnSendersGetTheAddressOfTheListener) {
    start_nodes([](AtomrOptions& options) {
        options.advertised_host = "gateway";
        options.advertised_port = 99;
    });
    const std::string self = world.address_of(0).to_string();
    for (const std::string& sender : {self + "/user/a", std::string{"/user/b"}, self + "0/user/c"})
        node(0).tell(actor(), {.manifest = "text", .sender_path = sender});
    EXPECT_TRUE(peer_receives(atomr_tell(path, "", "akka.tcp://test@gateway:99/user/a") +
                              atomr_tell(path, "", "akka.tcp://test@gateway:99/user/b") +
                              atomr_tell(path, "", self + "0/user/c")));
}

TEST_F(AtomrSend, RefusesWhatThePeerCouldNotHandle) {
    start_nodes([](AtomrOptions& options) { options.frame_bytes_max = 4096; });
    EXPECT_EQ(tell_peer(std::string(4096, 'x')), TellResult::TooLarge);
    EXPECT_EQ(node(0).tell(actor(), {.manifest = "\xff"}), TellResult::NoRoute);
    node(0).async_ask(actor(), text("?"), 1h, asks.token());
    ASSERT_TRUE(wait_for(asks, 1));
    EXPECT_EQ(asks.errors[Errc::not_found], 1U);
    EXPECT_EQ(count("tells.refused.too_large"), 1);
    EXPECT_EQ(count("tells.refused.no_route"), 2);
    EXPECT_EQ(mock->accepted, 0U);
}

TEST_F(AtomrSend, AFailedHelloNeverFallsBackToPlainFrames) {
    start_nodes();
    peer.system = "test"; // the same socket, but not the configured address
    EXPECT_EQ(tell_peer("secret"), TellResult::Queued);
    world.network.run_for(30s);
    EXPECT_GT(mock->accepted, 0U);
    EXPECT_THAT(mock->received, testing::Not(HasSubstr("secret")));
}

TEST_F(AtomrSend, MembersKeepTheirAsksAndIdentity) {
    start_nodes();
    const auto echo = node(0).receive(path, [&](const Delivery& message) {
        EXPECT_TRUE(message.from() && *message.from() == world[1].unique_address());
        message.reply(text("!"));
    });
    ask(1, 0);
    ASSERT_TRUE(wait_for(asks, 1));
    EXPECT_EQ(asks.succeeded, 1U);
}

TEST_F(AtomrSend, AFullQueueRefusesTellsAndLetsSomeWaitInOrder) {
    start_nodes([](AtomrOptions& options) {
        options.queue_bytes_max = 1500;
        options.waiting_bytes_max = 2500;
    });
    const auto payload = [](char c) { return std::string(1000, c); };
    EXPECT_EQ(tell_peer(payload('a')), TellResult::Queued);
    EXPECT_EQ(tell_peer(payload('x')), TellResult::Full);
    Outcomes waited;
    for (const char c : {'b', 'c', 'y'}) async_tell_peer(payload(c), waited);
    EXPECT_EQ(tell_peer("would overtake"), TellResult::Full);
    EXPECT_TRUE(peer_receives(atomr_tell(path, payload('a')) + atomr_tell(path, payload('b')) +
                              atomr_tell(path, payload('c'))));
    ASSERT_TRUE(wait_for(waited, 3));
    EXPECT_EQ(waited.succeeded, 2U);
    EXPECT_EQ(waited.errors[Errc::limit_reached], 1U);
    EXPECT_EQ(count("tells.refused.full"), 3);
}

TEST_F(AtomrSend, ARouteReportsWhenItsQueueHasRoom) {
    start_nodes([](AtomrOptions& options) { options.queue_bytes_max = 1500; });
    const std::string payload(1000, 'a');
    EXPECT_EQ(tell_peer(payload), TellResult::Queued);
    EXPECT_EQ(tell_peer(payload), TellResult::Full);
    std::vector<TellResult> retries;
    ASSERT_TRUE(node(0).route(peer).when_room(text(payload), [&] { retries.push_back(tell_peer(payload)); }));
    EXPECT_TRUE(peer_receives(atomr_tell(path, payload) + atomr_tell(path, payload)));
    EXPECT_EQ(retries, std::vector{TellResult::Queued});
}

TEST_F(AtomrSend, DropsTheQueueOfAPeerThatStaysUnreachable) {
    start_nodes([](AtomrOptions& options) { options.queue_bytes_max = 1; });
    mock.reset();
    EXPECT_EQ(tell_peer("lost"), TellResult::Queued);
    Outcomes waited;
    async_tell_peer("waits", waited);
    ASSERT_TRUE(wait_for(waited, 1, 6s));
    EXPECT_EQ(waited.errors[Errc::unreachable], 1U);
    EXPECT_EQ(count("tells.dropped.unreachable"), 1);
    EXPECT_EQ(count("queued_bytes"), 0);
    EXPECT_THAT(count("connects.failed"), testing::AllOf(testing::Ge(10), testing::Le(20)));
    EXPECT_THAT(logged("transport.atomr.connect.failed"), HasSubstr("dropped_tells=1"));
    EXPECT_TRUE(world.agree(world.all()));
}

TEST_F(AtomrSend, ReachesAPeerThatRestartsWithinTheConnectTimeout) {
    start_nodes();
    tell_peer("first");
    ASSERT_TRUE(peer_receives(atomr_tell(path, "first")));
    mock.reset();
    ASSERT_TRUE(reaches("links.broken", 1));
    tell_peer("second");
    world.network.run_for(2s);
    start_mock();
    EXPECT_TRUE(peer_receives(atomr_tell(path, "second")));
}

TEST_F(AtomrSend, ClosesTheConnectionOfAPeerThatDoesNotRead) {
    start_nodes([](AtomrOptions& options) { options.frame_timeout = 1s; });
    mock->runtime->pause();
    tell_peer(std::string(mib, 'x'));
    ASSERT_TRUE(reaches("tells.dropped.link_ended", 1, 2s));
    EXPECT_EQ(count("links.timed_out"), 1);
    EXPECT_EQ(count("links.broken"), 0);
    EXPECT_EQ(count("queued_bytes"), 0);
}

TEST_F(AtomrSend, ClosesTheConnectionOfAPeerThatWrites) {
    start_nodes();
    mock->greeting = "another protocol";
    tell_peer("");
    ASSERT_TRUE(reaches("frames.malformed", 1));
    EXPECT_THAT(logged("transport.atomr.link.closed"), HasSubstr("the peer sent data"));
}

TEST_F(AtomrSend, ShutdownFlushesTheQueueAndClosesAllConnections) {
    start_nodes();
    mock->send(listener, atomr_tell(path, ""));
    ASSERT_TRUE(reaches("tells.delivered", 1));
    const std::string payload(4 * mib, 'x');
    node(0).add_shutdown_task(ShutdownPhase::ClusterShutdown, "tell", [&](auto done) {
        EXPECT_EQ(tell_peer(payload), TellResult::Queued);
        done();
    });
    node(0).shutdown();
    ASSERT_TRUE(world.run_until([&] { return world[0].stopped.has_value(); }));
    EXPECT_TRUE(mock->received == atomr_tell(path, payload));
    EXPECT_EQ(mock->finished, 1U);
    EXPECT_EQ(mock->closed, 1U);
    EXPECT_EQ(count("links.broken"), 0);
}

TEST_F(AtomrSend, AStalledPeerDelaysShutdownOnlyUntilItsDeadline) {
    start_nodes();
    mock->runtime->pause();
    tell_peer(std::string(mib, 'x'));
    tell_peer("behind it");
    node(0).shutdown();
    ASSERT_TRUE(world.run_until([&] { return world[0].stopped.has_value(); }, 8s));
    EXPECT_EQ(count("tells.dropped.shutdown"), 2);
    EXPECT_EQ(count("queued_bytes"), 0);
}

TEST_F(AtomrSend, ARouteOutlivesItsNodeAndRuntime) {
    start_nodes();
    const TellRoute route = node(0).route(peer);
    mock->send(listener, atomr_tell(path, "") + "\1");
    tell_peer(std::string(4 * mib, 'x'));
    ASSERT_TRUE(reaches("tells.delivered", 1));
    world[0].kill();
    EXPECT_EQ(route.tell({.target_path = path}), TellResult::NoRoute);
}

TEST_F(AtomrSend, BadSettingsAreRefusedByName) {
    world.add_host();
    const auto subject = [&](const std::function<void(AtomrOptions&)>& adjust) {
        RemoteAdapterConfig config = world.config(0);
        adjust(config.atomr);
        const auto valid = config.validate();
        return valid ? "" : valid.error().subject;
    };
    using Options = AtomrOptions;
    EXPECT_EQ(subject([](Options& o) { o.listen_host = "name"; }), "setting atomr.listen_host");
    EXPECT_EQ(subject([](Options& o) { o.listen_port = 1; }), "setting atomr.listen_host");
    EXPECT_EQ(subject([&](Options& o) { o.peers = {world.address_of(0)}; }), "setting atomr.peers");
    EXPECT_EQ(subject([](Options& o) { o.peers = {Address::local("akka", "S")}; }),
              "setting atomr.peers \"akka://S\"");
    EXPECT_EQ(subject([](Options& o) { o.path_prefix = "/"; }), "setting atomr.path_prefix");
    EXPECT_EQ(subject([](Options& o) { o.connections_max = 0; }), "setting atomr.connections_max");
    EXPECT_EQ(subject([](Options& o) { ++o.frame_bytes_max; }), "setting atomr.frame_bytes_max");
    EXPECT_EQ(subject([](Options& o) { o.assembly_bytes_max = mib; }), "setting atomr.assembly_bytes_max");
    EXPECT_EQ(subject([](Options& o) { o.queue_bytes_max = 0; }), "setting atomr.queue_bytes_max");
    EXPECT_EQ(subject([](Options& o) { o.frame_timeout = 0s; }), "setting atomr.frame_timeout");
}

} // namespace
} // namespace muster::test
