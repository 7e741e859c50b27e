// SPDX-License-Identifier: Apache-2.0
/// Clients that are slow, greedy or hostile: each gets its answer, and the node does not notice.
#include "http_client.hpp"

#include "management/event_stream.hpp"
#include <algorithm>
#include <gmock/gmock.h>

namespace muster::test {
namespace {

using testing::HasSubstr;

TEST(ManagementLimits, HalfARequestIsAnsweredWith408) {
    ManagedWorld world(1);
    HttpClient half(world, world.hosts[0], world.at(), "GET /alive HTTP/1.1\r\nHost: lo");
    HttpClient silent(world, world.hosts[0], world.at(), "");
    ASSERT_TRUE(world.run_until([&] { return half.closed(); }, 15s));
    EXPECT_EQ(half.status(), 408);
    EXPECT_FALSE(silent.closed()) << "an idle connection may stay longer";
    ASSERT_TRUE(world.run_until([&] { return silent.closed(); }, 60s));
    EXPECT_EQ(silent.received(), "");
}

TEST(ManagementLimits, ARequestThatDripsIsAsLateAsOneThatStops) {
    ManagedWorld world(1);
    HttpClient drips(world, world.hosts[0], world.at(), "GET /alive HTTP/1.1\r\n");
    const Instant begun = world.network.now();
    while (!drips.closed() && world.network.now() - begun < 30s) {
        drips.send("X: y\r\n");
        world.network.run_for(500ms);
    }
    EXPECT_EQ(drips.status(), 408);
    EXPECT_LT(world.network.now() - begun, 15s);
}

TEST(ManagementLimits, OneConnectionServesManyRequestsAlsoSentAhead) {
    ManagedWorld world(1);
    const std::string request = "GET /alive HTTP/1.1\r\nHost: localhost\r\n\r\n";
    HttpClient client(world, world.hosts[0], world.at(),
                      request + request + "GET /nowhere HTTP/1.1\r\nHost: localhost\r\n\r\n");
    ASSERT_TRUE(
        world.run_until([&] { return client.received().find("404 Not Found") != std::string::npos; }, 5s));
    EXPECT_FALSE(client.closed());
    client.send(get("/alive"));
    ASSERT_TRUE(world.run_until([&] { return client.closed(); }, 5s));
    std::size_t answers = 0;
    for (auto at = client.received().find("200 OK"); at != std::string::npos;
         at = client.received().find("200 OK", at + 1))
        ++answers;
    EXPECT_EQ(answers, 3U);
}

TEST(ManagementLimits, ATurnOfTheLoopAnswersOneRequestHoweverManyWait) {
    ManagedWorld world(1);
    const Metrics& metrics = world[0].runtime->metrics();
    std::int64_t answered = 0;
    std::int64_t most = 0;
    world.on_turn([&] {
        const std::int64_t before = std::exchange(answered, metrics.value("management.requests"));
        most = std::max(most, answered - before);
    });
    std::string requests;
    for (int i = 0; i < 500; ++i) requests += "HEAD /alive HTTP/1.1\r\nHost: localhost\r\n\r\n";
    HttpClient one(world, world.hosts[0], world.at(), requests + get("/alive"));
    HttpClient another(world, world.hosts[0], world.at(), requests + get("/alive"));
    EXPECT_TRUE(world.run_until([&] { return one.closed() && another.closed(); }, 10s));
    world.on_turn({});
    EXPECT_EQ(answered, 1002);
    EXPECT_EQ(most, 1);
}

TEST(ManagementLimits, EmptyLinesKeepNoConnectionOpen) {
    ManagedWorld world(1);
    HttpClient client(world, world.hosts[0], world.at(), "");
    const Instant begun = world.network.now();
    while (!client.closed() && world.network.now() - begun < 100s) {
        client.send("\r\n");
        world.network.run_for(5s);
    }
    EXPECT_LT(world.network.now() - begun, 70s);
}

TEST(ManagementLimits, BadRequestsGetTheirStatusAndTheConnectionEnds) {
    ManagedWorld world(1);
    const std::pair<std::string, int> cases[] = {
        {"\x16\x03\x01 no HTTP\r\n\r\n", 400},
        {"GET /" + std::string(100'000, 'a') + " HTTP/1.1\r\n\r\n", 431},
        {"PUT /log-level HTTP/1.1\r\nHost: a\r\nContent-Length: 99999999\r\n\r\n" + std::string(300'000, 'x'),
         413},
        {get("/cluster/../config"), 404},
        {get("/cluster/members/%2e%2e%2f%2e%2e%2fetc%2fpasswd"), 404},
        {get("/%00"), 404},
        {"GET /cluster/members HTTP/1.1\r\nHost: evil.example\r\nConnection: close\r\n\r\n", 421},
        {"GET /cluster/members HTTP/1.1\r\nHost: localhost\r\nOrigin: http://evil.example\r\nConnection: "
         "close\r\n\r\n",
         403},
        {"GET /alive HTTP/1.0\r\n\r\n", 200},
    };
    for (const auto& [request, status] : cases) {
        HttpClient client(world, world.hosts[0], world.at(), request);
        EXPECT_TRUE(world.run_until([&] { return client.closed(); }, 5s)) << request.substr(0, 60);
        EXPECT_EQ(client.status(), status) << request.substr(0, 60);
    }
}

TEST(ManagementLimits, ThousandsOfIdleConnectionsMakeRoomForWhoAsks) {
    auto options = ManagedWorld::with_writes();
    options.connections_max = 50;
    options.streams_max = 10;
    ManagedWorld world(3, std::move(options));
    const auto before = world[0].events.size();
    std::vector<std::unique_ptr<HttpClient>> idle;
    for (int i = 0; i < 1000; ++i)
        idle.push_back(std::make_unique<HttpClient>(world, world.hosts[0], world.at(), ""));
    world.network.run_for(1s);
    EXPECT_EQ(world.ask(get("/alive")).first, 200);
    EXPECT_LE(world[0].runtime->metrics().value("management.connections.open"), 51);
    EXPECT_GE(world[0].runtime->metrics().value("management.connections.displaced"), 950);
    EXPECT_EQ(world[0].events.size(), before) << "the cluster does not notice";
}

TEST(ManagementLimits, ConnectionsThatClientsLeaveOpenAreLimited) {
    auto options = ManagedWorld::with_writes();
    options.connections_max = 50;
    options.streams_max = 10;
    ManagedWorld world(1, std::move(options));
    std::vector<std::unique_ptr<HttpClient>> answered;
    for (int i = 0; i < 200; ++i) {
        answered.push_back(
            std::make_unique<HttpClient>(world, world.hosts[0], world.at(), "GET /alive HTTP/1.0\r\n\r\n"));
        ASSERT_TRUE(world.run_until([&] { return answered.back()->status() == 200; }, 5ms)) << i;
    }
    EXPECT_LE(world[0].runtime->metrics().value("management.connections.open"), 50 + 32);
}

TEST(ManagementLimits, ClientsThatDoNotReadMakeRoomForWhoAsks) {
    auto options = ManagedWorld::with_writes();
    options.connections_max = 4;
    options.streams_max = 1;
    ManagedWorld world(1, std::move(options));
    std::string requests; // whose answers are more than a connection takes unread
    for (int i = 0; i < 200; ++i) requests += "GET /openapi.json HTTP/1.1\r\nHost: localhost\r\n\r\n";
    std::vector<std::unique_ptr<HttpClient>> deaf;
    for (int i = 0; i < 4; ++i)
        deaf.push_back(std::make_unique<HttpClient>(world, world.hosts[0], world.at(), requests,
                                                    HttpClient::Reads::Nothing));
    world.network.run_for(1s);
    EXPECT_EQ(world.ask(get("/alive")).first, 200);
    EXPECT_EQ(world[0].runtime->metrics().value("management.connections.displaced"), 1);
}

TEST(ManagementLimits, StreamsHaveTheirOwnLimitAndABoundedBuffer) {
    auto options = ManagedWorld::with_writes();
    options.streams_max = 2;
    ManagedWorld world(2, std::move(options));
    HttpClient first(world, world.hosts[0], world.at(), get("/cluster/domain-events"));
    HttpClient second(world, world.hosts[0], world.at(), get("/cluster/domain-events"),
                      HttpClient::Reads::Nothing);
    world.network.run_for(1s);
    EXPECT_EQ(world.ask(get("/cluster/domain-events")).first, 503);
    EXPECT_EQ(world.ask(get("/alive")).first, 200);
}

TEST(ManagementLimits, AStreamsPlaceIsFreeAsSoonAsItsClientIsGone) {
    auto options = ManagedWorld::with_writes();
    options.streams_max = 1;
    ManagedWorld world(1, std::move(options));
    for (int i = 0; i < 5; ++i) {
        HttpClient client(world, world.hosts[0], world.at(), get("/cluster/domain-events"));
        EXPECT_TRUE(world.run_until([&] { return client.status() != 0; }, 1s));
        EXPECT_EQ(client.status(), 200) << i;
    }
    world.network.run_for(1s);
    EXPECT_EQ(world[0].runtime->metrics().value("management.connections.open"), 0);
}

TEST(EventStream, EndsWhenItsClientIsTooSlow) {
    management::EventStream stream(300);
    stream.state_is_complete();
    stream.add(UnreachableDataCenter{"east"});
    stream.add(ReachableDataCenter{"east"});
    EXPECT_THAT(stream.take(),
                testing::MatchesRegex("event: UnreachableDataCenter\ndata: [^\n]*east[^\n]*\n\n"
                                      "event: ReachableDataCenter\ndata: [^\n]*east[^\n]*\n\n"));
    for (int i = 0; i < 100; ++i) stream.add(ReachableDataCenter{"east"});
    EXPECT_TRUE(stream.overflown());
    EXPECT_EQ(stream.take(), "");
}

TEST(EventStream, GivesTheCurrentStateInPiecesBeforeWhatFollows) {
    constexpr std::size_t piece = management::EventStream::piece_events_max;
    management::EventStream stream(300);
    for (std::size_t i = 0; i < 2 * piece + 1; ++i) stream.add(UnreachableDataCenter{"east"});
    stream.state_is_complete();
    stream.add(ReachableDataCenter{"east"});
    EXPECT_FALSE(stream.overflown()) << "the current state has room whatever its size";
    std::vector<std::size_t> events;
    while (stream.has_state_left()) events.push_back(std::ranges::count(stream.take(), '\n') / 3);
    EXPECT_THAT(events, testing::ElementsAre(piece, piece, 1U));
    EXPECT_THAT(stream.take(), testing::StartsWith("event: ReachableDataCenter"));
}

TEST(ManagementServer, EndsInTheMiddleOfEverything) {
    ManagedWorld world(2);
    HttpClient half(world, world.hosts[0], world.at(), "GET /al");
    HttpClient stream(world, world.hosts[0], world.at(), get("/cluster/domain-events"));
    HttpClient asks(world, world.hosts[0], world.at(), get("/cluster/why"));
    world.network.run_for(200us);
    world.server.reset();
    ASSERT_TRUE(world.run_until([&] { return half.closed() && stream.closed() && asks.closed(); }, 5s));
    EXPECT_TRUE(world.agree(world.all()));
}

TEST(ManagementServer, MayOutliveItsRuntime) {
    ManagedWorld world(2);
    HttpClient stream(world, world.hosts[0], world.at(), get("/cluster/domain-events"));
    world.network.run_for(100ms);
    world[0].kill();
    EXPECT_TRUE(world.server->set_tokens(world.server->tokens()));
    world.server.reset();
    EXPECT_TRUE(world.run_until([&] { return stream.closed(); }, 5s));
}

TEST(ManagementServer, MayEndWithItsRuntime) {
    ManagedWorld world(2);
    HttpClient stream(world, world.hosts[0], world.at(), get("/cluster/domain-events"));
    HttpClient asks(world, world.hosts[0], world.at(), get("/cluster/why"));
    world.network.run_for(200us);
    world.server.reset();
    world[0].kill(); // nothing that the server has begun is left to end
    EXPECT_TRUE(world.run_until([&] { return stream.closed() && asks.closed(); }, 5s));
}

} // namespace
} // namespace muster::test
