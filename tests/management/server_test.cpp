// SPDX-License-Identifier: Apache-2.0
/// Every route, against a cluster in the simulated world.
#include "http_client.hpp"

#include "management/router.hpp"
#include "net/io_loops.hpp"
#include <boost/json/array.hpp>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <gmock/gmock.h>

namespace muster::test {
namespace {

namespace json = boost::json;
using testing::HasSubstr;

constexpr std::string_view read_routes[] = {
    "/cluster/members", "/cluster/why",  "/cluster/decisions", "/cluster/reachability", "/cluster/peers",
    "/log-level",       "/openapi.json", "/cluster/shards",    "/cluster/versions",     "/cluster/metadata"};

TEST(ManagementServer, ShowsMembersInPekkosForm) {
    ManagedWorld world(3);
    const auto [status, body] = world.ask(get("/cluster/members"));
    ASSERT_EQ(status, 200);
    const json::object data = json::parse(body).as_object();
    const std::string self = world[0].address().to_string();
    EXPECT_EQ(data.at("selfNode").as_string(), self);
    ASSERT_EQ(data.at("members").as_array().size(), 3U);
    const auto& first = data.at("members").as_array().front().as_object();
    EXPECT_EQ(first.at("node").as_string(), self);
    EXPECT_EQ(first.at("nodeUid").as_string(), std::to_string(world[0].unique_address().uid().value));
    EXPECT_EQ(first.at("status").as_string(), "Up");
    EXPECT_EQ(first.at("roles").as_array(),
              (json::array{"dc-default", "muster:crash-after=4000ms", "muster:failover"}));
    EXPECT_TRUE(data.at("unreachable").as_array().empty());
    EXPECT_EQ(data.at("oldest").as_string(), data.at("oldestPerRole").at("dc-default").as_string());
    EXPECT_TRUE(data.contains("leader"));
}

TEST(ManagementServer, FindsAMemberByWholeAddressAndByHostAndPort) {
    ManagedWorld world(2);
    const Address other = world[1].address();
    for (const std::string& path :
         {other.to_string(), other.host_port(), "akka.tcp%3A%2F%2Ftest%40" + other.host_port()}) {
        const auto [status, body] = world.ask(get("/cluster/members/" + path));
        EXPECT_EQ(status, 200) << path;
        EXPECT_EQ(json::parse(body).at("node").as_string(), other.to_string());
    }
    const auto [status, body] = world.ask(get("/cluster/members/10.9.9.9:1"));
    EXPECT_EQ(status, 404);
    EXPECT_EQ(body, R"({"message":"Member [10.9.9.9:1] not found"})");
}

TEST(ManagementServer, ReadsAnswerJsonAndNeverAcceptAnotherMethod) {
    ManagedWorld world(1);
    for (const std::string_view route : read_routes) {
        const auto [status, body] = world.ask(get(route));
        EXPECT_EQ(status, 200) << route;
        boost::system::error_code failed;
        json::parse(body, failed);
        EXPECT_FALSE(failed) << route << ' ' << body;
        EXPECT_EQ(world.ask(get(route, {}, "PATCH")).first, 405) << route;
        EXPECT_EQ(world.ask(get(route, {}, "HEAD")), std::pair(200, std::string{})) << route;
    }
}

TEST(ManagementServer, APutMakesAMemberLeave) {
    ManagedWorld world(3);
    const auto path = "/cluster/members/" + world[2].address().to_string();
    EXPECT_EQ(world.ask(get(path, {}, "PUT", "operation=LEAVE")).first, 401);
    const auto [bad, why] = world.ask(get(path, ManagedWorld::write_token, "PUT", "operation=jump"));
    EXPECT_EQ(bad, 400);
    EXPECT_EQ(why, R"({"message":"Operation not supported"})");
    EXPECT_EQ(world.ask(get(path, ManagedWorld::write_token, "PUT", "x=y")).first, 400);
    ASSERT_FALSE(world[2].stopped);
    const auto [status, body] = world.ask(get(path, ManagedWorld::write_token, "PUT", "operation=LEAVE"));
    EXPECT_EQ(status, 200);
    EXPECT_THAT(body, HasSubstr("Leaving akka.tcp://test@"));
    EXPECT_TRUE(world.run_until([&] { return world[2].stopped.has_value(); }));
    EXPECT_EQ(world[0].log->count("management.write"), 3U) << "every use of the token, refused or not";
}

TEST(ManagementServer, ADeleteMakesAMemberLeaveAndADownRemovesIt) {
    ManagedWorld world(4);
    const auto path = [&](std::size_t node) {
        return "/cluster/members/" + world[node].address().host_port();
    };
    EXPECT_EQ(world.ask(get(path(3), ManagedWorld::write_token, "DELETE")).first, 200);
    EXPECT_TRUE(world.run_until([&] { return world[3].stopped.has_value(); }));
    EXPECT_EQ(world[3].stopped, ShutdownReason::Leaving);
    EXPECT_EQ(world.ask(get(path(2), ManagedWorld::write_token, "PUT", "operation=Down")).first, 200);
    EXPECT_TRUE(world.run_until([&] { return world[2].stopped.has_value(); }));
    EXPECT_EQ(world[2].stopped, ShutdownReason::Downed);
}

TEST(ManagementServer, PreparesTheWholeClusterForShutdown) {
    ManagedWorld world(2);
    EXPECT_EQ(world.ask(get("/cluster/", ManagedWorld::write_token, "PUT", "operation=no")).first, 400);
    EXPECT_EQ(
        world.ask(get("/cluster/", ManagedWorld::write_token, "PUT", "operation=Prepare-For-Full-Shutdown"))
            .first,
        200);
    EXPECT_TRUE(
        world.run_until([&] { return world[1].snapshot().self_status() == MemberStatus::ReadyForShutdown; }));
}

TEST(ManagementServer, WritesAreOffByDefault) {
    ManagedWorld world(1, {});
    EXPECT_EQ(world.ask(get("/cluster/members/" + world[0].address().host_port(), "x", "DELETE")).first, 405);
    EXPECT_EQ(world.ask(get("/log-level", {}, "PUT", "level=debug")).first, 405);
}

TEST(ManagementServer, TheLogLevelChangesAtRunTimeAlsoForAPrefix) {
    ManagedWorld world(1);
    const auto put = [&](std::string_view form) {
        return world.ask(get("/log-level", ManagedWorld::write_token, "PUT", form));
    };
    EXPECT_EQ(put("level=error").second, R"({"level":"ERROR","prefixes":{}})");
    EXPECT_EQ(put("level=debug&prefix=cluster").second,
              R"({"level":"ERROR","prefixes":{"cluster":"DEBUG"}})");
    EXPECT_EQ(put("level=default&prefix=cluster").second, R"({"level":"ERROR","prefixes":{}})");
    EXPECT_EQ(put("level=loud").first, 400);
    EXPECT_EQ(put("level=default").first, 400);
}

TEST(ManagementServer, PeersShowWhatLinksHaveCarriedAndWhatWaits) {
    ManagedWorld world(2);
    const auto peer = [&] {
        const json::value all = json::parse(world.ask(get("/cluster/peers")).second);
        return all.at("peers").as_array().at(0).as_object();
    };
    const json::object before = peer();
    EXPECT_GT(before.at("sentBytes").to_number<int>(), 0);
    EXPECT_GT(before.at("receivedBytes").to_number<int>(), 0);
    EXPECT_EQ(before.at("waitingBytes").to_number<int>(), 0);
    world.network.run_for(10s);
    const json::object later = peer();
    EXPECT_GT(later.at("sentBytes").to_number<int>(), before.at("sentBytes").to_number<int>());
    EXPECT_GT(later.at("receivedBytes").to_number<int>(), before.at("receivedBytes").to_number<int>());
    world.cut({world.hosts[0]}, {world.hosts[1]});
    const std::vector<std::byte> payload(1'000'000);
    for (int i = 0; i < 6; ++i)
        EXPECT_EQ(world[0].daemon().tell(world[1].address(), Tell{"/user/x", "m", payload, {}}),
                  TellResult::Queued);
    world.network.run_for(100ms);
    EXPECT_GT(peer().at("waitingBytes").to_number<int>(), 1'000'000);
}

TEST(ManagementServer, KeepsTheMetricsInEitherFormatForAMoment) {
    ManagedWorld world(1);
    const std::string open_metrics = "GET /metrics HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n"
                                     "Accept: application/openmetrics-text\r\n\r\n";
    const std::string first = world.ask(get("/metrics")).second;
    const std::string other = world.ask(open_metrics).second;
    EXPECT_THAT(first, HasSubstr("muster_management_requests_total 1\n"));
    EXPECT_EQ(world.ask(get("/metrics")).second, first);
    EXPECT_EQ(world.ask(open_metrics).second, other);
    EXPECT_NE(first, other);
    world.network.run_for(50ms);
    EXPECT_THAT(world.ask(get("/metrics")).second, HasSubstr("muster_management_requests_total 5\n"));
}

TEST(ManagementServer, MembersAnswerWithEachNewState) {
    ManagedWorld world(3);
    const auto count = [&] {
        return json::parse(world.ask(get("/cluster/members")).second).at("members").as_array().size();
    };
    EXPECT_EQ(count(), 3U);
    EXPECT_EQ(count(), 3U);
    world[2].daemon().leave();
    ASSERT_TRUE(world.run_until([&] {
        return world[2].stopped.has_value() && world.agree({&world[0], &world[1]});
    }));
    EXPECT_EQ(count(), 2U);
}

TEST(ManagementServer, EventsBeginWithTheCurrentStateAndGoOn) {
    ManagedWorld world(3);
    HttpClient all(world, world.hosts[0], world.at(), get("/cluster/domain-events"));
    HttpClient some(world, world.hosts[0], world.at(),
                    get("/cluster/domain-events?type=MemberLeft&type=ReachabilityEvent"));
    ASSERT_TRUE(
        world.run_until([&] { return all.received().find("event: LeaderChanged") != std::string::npos; }));
    EXPECT_THAT(all.received(), HasSubstr("Content-Type: text/event-stream"));
    EXPECT_THAT(all.received(), HasSubstr("event: MemberUp\ndata: {\"type\":\"MemberUp\",\"member\":{"));
    world[2].daemon().leave();
    ASSERT_TRUE(
        world.run_until([&] { return all.received().find("event: MemberRemoved") != std::string::npos; }));
    EXPECT_THAT(some.body(), HasSubstr("event: MemberLeft"));
    EXPECT_EQ(some.body().find("MemberRemoved"), std::string::npos);
    world.network.run_for(11s);
    EXPECT_THAT(some.body(), HasSubstr("\n:\n\n")) << "a comment every ten seconds";
    EXPECT_FALSE(all.closed());
}

TEST(Probes, FollowTheNodesOwnState) {
    ManagedWorld world(3);
    for (const std::string_view probe : {"/alive", "/ready", "/startup"})
        EXPECT_EQ(world.ask(get(probe)), std::pair(200, std::string{"OK\n"})) << probe;
    world[0].daemon().leave();
    ASSERT_TRUE(world.run_until([&] { return world[0].snapshot().shutdown_reason.has_value(); }));
    EXPECT_EQ(world.ask(get("/ready")), std::pair(500, std::string{"Not Healthy\n"}));
    EXPECT_THAT(world.ask(get("/ready", ManagedWorld::write_token)).second,
                HasSubstr("the node is shutting down"));
    ASSERT_TRUE(world.run_until([&] { return world[0].stopped.has_value(); }));
    EXPECT_EQ(world.ask(get("/alive")).first, 500);
    EXPECT_EQ(world.ask(get("/startup")).first, 200);
}

TEST(Probes, AWorkerThatIsStuckForItsTimeoutFailsAlive) {
    ManagedWorld world(1, ManagedWorld::with_writes(), 2);
    auto& worker = dynamic_cast<sim::Runtime&>(*world[0].daemon().workers()[1]);
    worker.pause();
    world.network.run_for(29s);
    EXPECT_EQ(world.ask(get("/alive")).first, 200);
    world.network.run_for(2s);
    EXPECT_EQ(world.ask(get("/alive", ManagedWorld::write_token)),
              std::pair(500, std::string{"Not Healthy\nworker 1 is stuck\n"}));
    EXPECT_THAT(world.ask(get("/cluster/workers")).second, HasSubstr(R"("failed":true}])"));
    worker.resume();
    world.network.run_for(1s);
    EXPECT_EQ(world.ask(get("/alive")).first, 200);
}

TEST(Probes, AStalledIoLoopFailsReadyAndAfterTheWorkerTimeoutAlive) {
    ManagedWorld world(1, ManagedWorld::with_writes(), 0, 2);
    auto& loop = dynamic_cast<sim::Runtime&>(*net::io_loop_of(*world[0].runtime, 1).value());
    const std::pair stalled{500, std::string{"Not Healthy\nI/O loop 1 has stalled\n"}};
    loop.pause();
    world.network.run_for(2s);
    EXPECT_EQ(world.ask(get("/ready", ManagedWorld::write_token)), stalled);
    world.network.run_for(27s);
    EXPECT_EQ(world.ask(get("/alive")).first, 200);
    world.network.run_for(2s);
    EXPECT_EQ(world.ask(get("/alive", ManagedWorld::write_token)), stalled);

    const json::array loops = json::parse(world.ask(get("/cluster/workers")).second).at("loops").as_array();
    ASSERT_EQ(loops.size(), 3U);
    EXPECT_EQ(loops[2].at("name").as_string(), "1");
    EXPECT_GE(loops[2].at("stalledForMs").as_int64(), 30'000);
    EXPECT_TRUE(loops[2].at("failed").as_bool());
    EXPECT_THAT(world.ask(get("/metrics")).second,
                testing::AllOf(HasSubstr("\nmuster_node_io_loops_stalled 1\n"),
                               HasSubstr("\nmuster_node_loops_load_percent{loop=\"1\"} 0\n"),
                               HasSubstr("\nmuster_transport_io_loops_reports_dropped_total 0\n")));

    loop.resume();
    world.network.run_for(1s);
    EXPECT_EQ(world.ask(get("/alive")).first, 200);
    EXPECT_EQ(world.ask(get("/ready")).first, 200);
}

TEST(ManagementServer, ShowsTheLoadOfTheNodesLoopByDefault) {
    ManagedWorld world(1);
    world.network.run_for(2s);
    const json::array loops = json::parse(world.ask(get("/cluster/workers")).second).at("loops").as_array();
    ASSERT_EQ(loops.size(), 1U);
    EXPECT_EQ(loops[0].at("name").as_string(), "node");
    EXPECT_EQ(loops[0].at("load").to_number<double>(), 0);
    EXPECT_THAT(world.ask(get("/metrics")).second,
                testing::AllOf(HasSubstr("\nmuster_node_loops_load_percent{loop=\"node\"} 0\n"),
                               testing::Not(HasSubstr("io_loops"))));
}

TEST(Probes, ACutOffMinorityIsAliveAndNotReady) {
    ManagedWorld world(3);
    world.cut({world.hosts[0]}, {world.hosts[1], world.hosts[2]});
    int ready = 200;
    for (const Instant until = world.network.now() + 5s; ready == 200 && world.network.now() < until;) {
        world.network.run_for(50ms);
        ready = world.ask(get("/ready")).first;
    }
    EXPECT_EQ(ready, 500);
    EXPECT_EQ(world.ask(get("/alive")).first, 200);
    EXPECT_THAT(world.ask(get("/ready", ManagedWorld::write_token)).second, HasSubstr("losing side"));
}

TEST(Probes, AskTheApplicationAndDoNotWaitForever) {
    auto options = ManagedWorld::with_writes();
    bool warm = false;
    options.ready_checks.push_back({"cache", [&warm](UniqueFunction<void(bool)> done) { done(warm); }});
    UniqueFunction<void(bool)> kept;
    options.alive_checks.push_back(
        {"silent", [&kept](UniqueFunction<void(bool)> done) { kept = std::move(done); }});
    ManagedWorld world(1, std::move(options));
    EXPECT_EQ(world.ask(get("/ready")).first, 500);
    warm = true;
    EXPECT_EQ(world.ask(get("/ready")).first, 200);
    const Instant before = world.network.now();
    EXPECT_THAT(world.ask(get("/alive", ManagedWorld::write_token)).second, HasSubstr("silent"));
    EXPECT_GE(world.network.now() - before, 1s);
    EXPECT_LT(world.network.now() - before, 2s);
}

TEST(Probes, ACheckThatThrowsHasFailed) {
    auto options = ManagedWorld::with_writes();
    const auto passes = [](UniqueFunction<void(bool)> done) { done(true); };
    const auto throws = [](UniqueFunction<void(bool)>) { throw std::runtime_error("cold"); };
    options.ready_checks = {{"disk", passes}, {"cache", throws}, {"queue", passes}};
    ManagedWorld world(1, std::move(options));
    EXPECT_EQ(world.ask(get("/ready", ManagedWorld::write_token)),
              std::pair(500, std::string{"Not Healthy\ncache\n"}));
    EXPECT_EQ(world[0].log->count("management.callback.threw"), 1U);
}

TEST(ManagementServer, OutlivesWhatTheApplicationsCallbacksThrow) {
    auto options = ManagedWorld::with_writes();
    options.config = []() -> std::string { throw 1; };
    options.decorate_connection = [calls = 0](std::unique_ptr<net::Connection> connection) mutable {
        if (++calls == 1) throw std::runtime_error("not this one");
        return connection;
    };
    ManagedWorld world(1, std::move(options));
    EXPECT_EQ(world.exchange(get("/alive")), "") << "the connection is closed";
    EXPECT_EQ(world.ask(get("/config")).first, 500);
    EXPECT_EQ(world.ask(get("/alive")).first, 200);
    EXPECT_EQ(world[0].runtime->metrics().value("management.callbacks.threw"), 2);
}

TEST(Probes, HaveAPortOfTheirOwnWithNothingElse) {
    ManagedWorld world(1);
    auto options = ManagedWorld::with_writes();
    options.port = 0;
    options.probe_host = "0.0.0.0";
    const auto second =
        management::ManagementServer::start(*world[0].runtime, world[0].daemon(), options).value();
    ASSERT_TRUE(second.probes());
    const auto ask = [&](std::string_view path) {
        HttpClient client(world, world.hosts[0], net::Endpoint::loopback_v4(second.probes()->port),
                          get(path));
        EXPECT_TRUE(world.run_until([&] { return client.closed(); }, 10s));
        return client.status();
    };
    EXPECT_EQ(ask("/ready"), 200);
    EXPECT_EQ(ask("/cluster/members"), 404);
}

TEST(OpenApi, DescribesEveryRouteThatAnswers) {
    ManagedWorld world(1);
    const json::object document = json::parse(world.ask(get("/openapi.json")).second).as_object();
    const auto& paths = document.at("paths").as_object();
    EXPECT_EQ(paths.size(), 28U);
    for (const auto& [path, operations] : paths) {
        for (const auto& [method, operation] : operations.as_object()) {
            std::string name = method;
            for (char& c : name) c = static_cast<char>(c & ~0x20);
            std::string at = path;
            if (const auto brace = at.find('{'); brace != std::string::npos)
                at.replace(brace, std::string::npos, "x:1");
            if (at == "/cluster/domain-events") continue; // never ends
            const int status = world.ask(get(at, {}, name)).first;
            EXPECT_TRUE(status == 200 || status == 401 || (status == 404 && at.ends_with("x:1")) ||
                        (status == 400 && at == "/cluster/owner"))
                << name << ' ' << at << ' ' << status;
        }
    }
    for (const std::string_view route : read_routes) EXPECT_TRUE(paths.contains(route)) << route;
    // Every schema that a route names is there.
    const std::string text = json::serialize(document);
    for (auto at = text.find("#/components/schemas/"); at != std::string::npos;
         at = text.find("#/components/schemas/", at)) {
        at += 21;
        const std::string name = text.substr(at, text.find('"', at) - at);
        EXPECT_TRUE(document.at("components").at("schemas").as_object().contains(name)) << name;
    }
}

} // namespace
} // namespace muster::test
