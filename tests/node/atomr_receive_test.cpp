// SPDX-License-Identifier: Apache-2.0
/// Tells from atomr-cluster nodes.
#include "atomr_fixture.hpp"
#include <gmock/gmock.h>

namespace muster::test {
namespace {

using testing::HasSubstr;

class AtomrReceive : public AtomrFixture {
public:
    std::vector<RemoteTellRecord> delivered() { return world[0].sink->records(); }
};

TEST_F(AtomrReceive, DeliversTheRecordedTellsAndSkipsTheRecordedGossip) {
    start_nodes();
    std::string stream;
    std::vector<RemoteTellRecord> expected;
    const auto frames = recorded_frames();
    for (const RecordedFrame& frame : frames) {
        stream += frame.bytes;
        if (!frame.tell) continue;
        expected.push_back(*frame.tell);
        expected.back().target_path.erase(0, frame.tell->target_path.find("/user/"));
        if (frame.tell->sender_path == "s") expected.back().sender_path.reset(); // it has no address
    }
    ASSERT_GE(expected.size(), 5U);
    ASSERT_GT(frames.size(), expected.size());
    for (const std::size_t piece_bytes : {stream.size(), std::size_t{7}}) {
        world[0].sink->clear();
        mock->send(listener, stream, Then::Close, piece_bytes);
        const std::size_t closed = mock->closed;
        ASSERT_TRUE(world.run_until([&] { return mock->closed > closed; }, 5min));
        EXPECT_EQ(delivered(), expected);
    }
    EXPECT_EQ(count("frames.skipped"), 2 * std::ssize(frames) - 2 * std::ssize(expected));
    EXPECT_EQ(count("links.broken"), 0);
    EXPECT_EQ(mock->unexpected, 0U);
    EXPECT_TRUE(world.agree(world.all()));
}

TEST_F(AtomrReceive, AHandlerSeesNoIdentityAndCanTellTheSender) {
    start_nodes();
    const auto echo = node(0).receive(path, [&](const Delivery& message) {
        EXPECT_EQ(message.from(), nullptr);
        EXPECT_EQ(message.reply(text("no")), TellResult::NoRoute);
        EXPECT_EQ(node(0).tell(message.sender(), text(message.text())), TellResult::Queued);
    });
    mock->send(listener, atomr_tell(listener.to_string() + path, "hi", peer.to_string() + "/user/me"));
    EXPECT_TRUE(world.run_until([&] { return mock->received == atomr_tell("/user/me", "hi"); }));
}

TEST_F(AtomrReceive, APeerCannotAnswerAnAsk) {
    start_nodes();
    std::string ask_path;
    const auto silent =
        node(1).receive(path, [&](const Delivery& message) { ask_path = message.sender().path(); });
    node(0).async_ask(worker(1), text("?"), 5s, asks.token());
    ASSERT_TRUE(world.run_until([&] { return !ask_path.empty(); }));
    mock->send(listener,
               atomr_tell(ask_path, "!") + atomr_tell(world.address_of(0).to_string() + ask_path, "!"));
    ASSERT_TRUE(wait_for(asks, 1));
    EXPECT_EQ(asks.errors[Errc::timed_out], 1U);
    EXPECT_EQ(count("tells.dropped.forbidden"), 2);
}

TEST_F(AtomrReceive, OnlyPathsBelowThePrefixAndForeignManifestsAreDelivered) {
    start_nodes([](AtomrOptions& options) { options.path_prefix = "/user/public/"; });
    mock->send(listener, atomr_tell("/system/x", "") + atomr_tell("/user/private", "") + atomr_tell("", "") +
                             atomr_tell("akka://S/system/user/public/x", "") +
                             atomr_tell("/user/public/x", "", {}, "muster.ask.failed") +
                             atomr_tell("akka://S/user/public/x", ""));
    ASSERT_TRUE(reaches("tells.delivered", 1));
    EXPECT_EQ(delivered().at(0).target_path, "/user/public/x");
    EXPECT_EQ(count("tells.dropped.forbidden"), 5);
    EXPECT_THAT(logged("transport.atomr.tell.forbidden"), HasSubstr("target=/user/private"));
}

TEST_F(AtomrReceive, ASenderThatCouldNameAMemberOrAnAskIsRemoved) {
    const std::string namesake = "akka.tcp://test@peer:1";
    start_nodes([&](AtomrOptions& options) { options.peers.push_back(Address::parse(namesake).value()); });
    const std::string member = world.address_of(1).to_string();
    const std::vector<std::pair<std::string, bool>> senders{
        {"", false},
        {member + "/user/a", false},
        {member + "/temp/ask/7", false},
        {peer.to_string() + "/user/a", true},
        {peer.to_string() + "/temp/ask/7", false},
        {"akka://Rust/temp/ask/via/1/" + member + "/user/a", false},
        {"/user/a", false},
        {"akka://Rust/user/a", true},
        {namesake + "/user/a", true}};
    std::string stream;
    for (const auto& [sender, is_kept] : senders) stream += atomr_tell(path, "", sender);
    mock->send(listener, stream);
    ASSERT_TRUE(reaches("tells.delivered", std::ssize(senders)));
    for (std::size_t i = 0; i < senders.size(); ++i)
        EXPECT_EQ(delivered()[i].sender_path.has_value(), senders[i].second) << senders[i].first;
    EXPECT_EQ(count("senders.removed"), 6);
    EXPECT_EQ(world[0].log->count("transport.atomr.sender.removed"), 1U);
}

TEST_F(AtomrReceive, ATellThatTheCrateRejectsClosesTheConnection) {
    start_nodes();
    std::size_t bad = 0;
    for (const boost::json::value& row : recorded("decode_cases.json", "cases")) {
        const std::string body = bytes_of(row.at("body_hex"));
        if (row.at("result") == "accepted" || body.starts_with('\0')) continue; // gossip is not decoded
        mock->send(listener, atomr_frame(body) + atomr_tell(path, "behind it"));
        ++bad;
    }
    ASSERT_GE(bad, 10U);
    ASSERT_TRUE(world.run_until([&] { return mock->closed == bad; }, 5s));
    EXPECT_EQ(count("frames.malformed"), static_cast<std::int64_t>(bad));
    EXPECT_TRUE(delivered().empty());
    EXPECT_THAT(logged("transport.atomr.link.closed"), HasSubstr("no variant index"));
}

TEST_F(AtomrReceive, NeitherPortSpeaksTheProtocolOfTheOther) {
    start_nodes();
    mock->send(world.address_of(0), atomr_tell(path, "plain"));
    node(1).tell(listener, {.target_path = path});
    world.network.run_for(10s);
    EXPECT_EQ(mock->closed, 1U);
    EXPECT_TRUE(delivered().empty());
    EXPECT_THAT(logged("transport.atomr.link.closed"), HasSubstr("a muster node sent Hello"));
}

TEST_F(AtomrReceive, AFrameAboveTheLimitClosesTheConnection) {
    start_nodes([](AtomrOptions& options) { options.frame_bytes_max = 4096; });
    mock->send(listener, atomr_frame(std::string(4096, '\0')) + atomr_frame(std::string(4097, '\0')));
    ASSERT_TRUE(world.run_until([&] { return mock->closed == 1; }, 5s));
    EXPECT_EQ(count("frames.skipped"), 1);
    EXPECT_EQ(count("frames.too_large"), 1);
    EXPECT_THAT(logged("transport.atomr.link.closed"), HasSubstr("4097 bytes"));
}

TEST_F(AtomrReceive, StalledConnectionsAreClosedAndIdleOnesStayOpen) {
    start_nodes([](AtomrOptions& options) { options.frame_timeout = 1s; });
    const std::string tell = atomr_tell(path, std::string(200, 'x'));
    mock->send(listener, "");
    mock->send(listener, tell + tell.substr(0, 9));
    mock->send(listener, tell, Then::StayOpen, 1); // makes progress, but too slowly
    mock->send(listener, tell);
    mock->send(listener, tell.substr(0, 9), Then::Close);
    world.network.run_for(10s);
    EXPECT_EQ(count("links.timed_out"), 3);
    EXPECT_EQ(count("links.broken"), 1);
    EXPECT_EQ(count("links.inbound"), 1);
    EXPECT_EQ(count("tells.delivered"), 2);
}

TEST_F(AtomrReceive, ABurstOfConnectionsAboveTheLimitLosesNoTell) {
    start_nodes([](AtomrOptions& options) { options.connections_max = 2; });
    for (int i = 0; i < 50; ++i) mock->send(listener, atomr_tell(path, "x"), Then::Close, 10);
    std::int64_t most = 0;
    EXPECT_TRUE(world.run_until([&] {
        most = std::max(most, count("links.inbound"));
        return mock->closed == 50;
    }));
    EXPECT_EQ(most, 2);
    EXPECT_EQ(count("tells.delivered"), 50);
    EXPECT_GT(count("accepts.paused"), 0);
}

TEST_F(AtomrReceive, LargeFramesTakeTurnsWithinTheAssemblyLimit) {
    start_nodes([](AtomrOptions& options) { options.frame_bytes_max = options.assembly_bytes_max = mib; });
    const std::string payload(700 * kib, 'x');
    for (int i = 0; i < 3; ++i) mock->send(listener, atomr_tell(path, payload), Then::StayOpen, 100 * kib);
    ASSERT_TRUE(reaches("tells.delivered", 3));
    EXPECT_EQ(count("frames.waited"), 2);
    for (const RemoteTellRecord& record : delivered()) EXPECT_TRUE(record.payload.text() == payload);
}

TEST_F(AtomrReceive, AFullMailboxPausesOnlyItsConnection) {
    start_nodes();
    std::string handled;
    const auto slow = node(0).receive(path, [&](const Delivery& message) { handled += message.text(); },
                                      {.executor = context->get_executor(), .tells_max = 2});
    std::string stream;
    for (char c = '0'; c <= '9'; ++c) stream += atomr_tell(path, {c});
    mock->send(listener, stream);
    world.network.run_for(1s);
    EXPECT_EQ(count("tells.delivered"), 2);
    mock->send(listener, atomr_tell("/user/other", ""));
    EXPECT_TRUE(reaches("tells.delivered", 3));
    for (int i = 0; i < 10; ++i) {
        poll();
        world.network.run_for(10ms);
    }
    EXPECT_EQ(handled, "0123456789");
}

TEST_F(AtomrReceive, AHandlerThatThrowsHarmsNoOtherTell) {
    start_nodes();
    const auto failing = node(0).receive(path, [](const Delivery&) { throw std::runtime_error{"broken"}; });
    mock->send(listener, atomr_tell(path, "") + atomr_tell("/user/other", ""));
    ASSERT_TRUE(reaches("tells.delivered", 1));
    EXPECT_EQ(count("tells.dropped.sink_failed"), 1);
    EXPECT_THAT(logged("transport.sink.failed"), HasSubstr("broken"));
}

TEST_F(AtomrReceive, ThereIsNoListenerUnlessItIsConfigured) {
    start_nodes([](AtomrOptions& options) { options = {}; });
    EXPECT_FALSE(world[0].node->atomr_address());
    EXPECT_TRUE(world[0].runtime->listen(world.network.address(world.hosts[0], atomr_port), {}));
}

TEST_F(AtomrReceive, AWildcardListenerAdvertisesTheHostOfTheNode) {
    start_nodes([](AtomrOptions& options) { options.listen_host = "0.0.0.0"; });
    EXPECT_EQ(listener, Address::remote("akka.tcp", "test", *world.address_of(0).host, atomr_port));
    EXPECT_EQ(world[0].log->count("transport.atomr.bypasses_tls"), 0U);
}

} // namespace
} // namespace muster::test
