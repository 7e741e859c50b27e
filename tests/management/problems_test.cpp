// SPDX-License-Identifier: Apache-2.0
/// The list of problems, and that watching a cluster adds nothing to it or to the application's figures.
#include "management/problems.hpp"

#include "http_client.hpp"
#include "management/reply_fields.hpp"
#include <boost/json/parse.hpp>
#include <gmock/gmock.h>
#include <string>
#include <vector>

namespace muster::test::problems_test {
namespace {

using boost::json::parse;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

std::vector<std::string> lines_of(const boost::json::array& problems) {
    std::vector<std::string> lines;
    for (const boost::json::value& one : problems)
        lines.push_back(replies::text_at(one, "cause") + '|' + replies::text_at(one, "name") + '|' +
                        replies::text_at(one, "text"));
    return lines;
}

std::vector<std::string> served_problems(ManagedWorld& world, std::string_view token = {}) {
    const auto [status, body] = world.ask(get("/cluster/problems", token));
    EXPECT_EQ(status, 200) << body;
    return lines_of(parse(body).at("problems").as_array());
}

TEST(Problems, ComeAfterThoseThatExplainThem) {
    const replies::StatusReplies status{
        .why = parse(R"({"dataCenterOutages": [{"dataCenter": "east", "advice": "wait"}],
            "withdrawn": {"node": "x://s@a:1", "brokenLinksTo": ["x://s@b:1", "x://s@c:1"]}})"),
        .activity = parse(R"({"unanswered": ["x://s@d:1"],
            "problems": [{"cause": "Failing send", "name": "lots", "text": "a"}]})"),
        .shards = parse(R"({"types": [{"name": "lots", "count": 10, "running": 7},
            {"name": "bids", "count": 10, "running": 10}]})"),
        .workers = parse(R"({"workers": [{"stuckForMs": 0}, {"stuckForMs": 6000, "stuckIn": "/x"}], "loops": [
            {"name": "node", "load": 0.97, "full": true, "stalledForMs": 0},
            {"name": "0", "load": 0.95, "full": false, "stalledForMs": 0},
            {"name": "1", "load": 1, "full": true, "stalledForMs": 4000}]})")};
    EXPECT_THAT(lines_of(problems_in(status)),
                ElementsAre("Stalled I/O loop|1|for 4 s", "Outage|east|wait",
                            "Withdrawn host|a:1|it hosts no shards, because its link to b:1, c:1 broke",
                            "Failing send|lots|a", "Shards not running|lots|7 of 10 run",
                            "Stuck worker|1|for 6 s in /x",
                            "Full loop|node|97 % load; the log names the setting that helps",
                            "No reply|d:1|its problems are unknown"));
    EXPECT_THAT(replies::problems_in({}), IsEmpty());
}

TEST(Problems, IncludeANodeInNoCluster) {
    EXPECT_THAT(
        lines_of(replies::problems_in({.members = parse(R"({"selfNode": "x://s@a:1", "members": []})"),
                                       .why = parse(R"({"joinWait": {"reason": "it waits"}})")})),
        ElementsAre("No cluster|a:1|it waits"));
}

TEST(Problems, LeaveOutJoinersThatOnlyWaitForConvergence) {
    EXPECT_THAT(replies::problems_in({.why = parse(R"({"converged": false,
        "leaderWaitsFor": ["1 joining member waiting for convergence"]})")}),
                IsEmpty());
}

TEST(Problems, IncludeHeldJoinersAlsoWithoutConvergence) {
    for (const std::string wait :
         {"2 joining members waiting for min-members 3",
          "5 of 6 voters are here; if the others are off, run `muster bootstrap`",
          "1 joining member cannot be admitted: the cluster is preparing for shutdown"}) {
        const std::string why = R"({"converged": false, "leaderWaitsFor": [")" + wait + R"("]})";
        EXPECT_THAT(lines_of(replies::problems_in({.why = parse(why)})),
                    ElementsAre("Members not Up|leader|" + wait));
    }
}

TEST(ProblemsRoute, NamesANodeInNoCluster) {
    World world;
    for (int i = 0; i < 2; ++i) world.add_host();
    RemoteAdapterConfig config = world.config(0);
    config.daemon.cluster.seed_nodes = {world.address_of(1)};
    world.start(0, std::move(config));
    const auto server = management::ManagementServer::start(*world[0].runtime, world[0].daemon(), {}).value();
    world.network.run_for(2s);
    const HttpClient client(world, world.hosts[0], server.local(), get("/cluster/problems"));
    ASSERT_TRUE(world.run_until([&] { return client.closed(); }));
    EXPECT_THAT(lines_of(parse(client.body()).at("problems").as_array()),
                ::testing::Contains(HasSubstr("No cluster|" + world.address_of(0).host_port() + '|')));
}

TEST(ProblemsRoute, NamesMinMembersUntilEnoughHaveJoined) {
    World world;
    for (int i = 0; i < 3; ++i) world.add_host();
    const auto start = [&world](std::size_t host) {
        RemoteAdapterConfig config = world.config(host);
        config.daemon.cluster.min_nr_of_members = 3;
        world.start(host, std::move(config));
    };
    start(0);
    start(1);
    const auto server = management::ManagementServer::start(*world[0].runtime, world[0].daemon(), {}).value();
    const auto problems = [&] {
        world.network.run_for(15s);
        const HttpClient client(world, world.hosts[0], server.local(), get("/cluster/problems"));
        EXPECT_TRUE(world.run_until([&] { return client.closed(); }));
        return lines_of(parse(client.body()).at("problems").as_array());
    };
    EXPECT_THAT(problems(), ElementsAre("Members not Up|leader|2 joining members waiting for min-members 3"));
    start(2);
    EXPECT_THAT(problems(), IsEmpty());
}

TEST(ProblemsRoute, ShowsUsersDataOnlyWithAToken) {
    ManagedWorld world{2};
    const auto handler = world[1]
                             .node
                             ->receive("/user/alice",
                                       [](const Delivery& ask) {
                                           ask.fail(Error{Errc::overloaded, {}, {}});
                                       })
                             .value();
    world[0].daemon().async_ask(world[1].node->actor("/user/alice"), {}, 1s, [](const result<Answer>&) {});
    world.network.run_for(1s);
    EXPECT_THAT(served_problems(world, ManagedWorld::write_token), ElementsAre(HasSubstr("alice")));
    EXPECT_THAT(served_problems(world), ElementsAre(Not(HasSubstr("alice"))));
    EXPECT_EQ(world.ask(get("/cluster/problems", "a-wrong-token-a-wrong")).first, 401);
}

std::int64_t metric(SimNode& node, std::string_view name) { return node.runtime->metrics().value(name); }

void poll_like_the_page(ManagedWorld& world) {
    for (const char* const route :
         {"why", "versions", "shards", "activity", "problems", "owner?type=t&key=k"})
        world.ask(get(std::string{"/cluster/"} + route));
    world.network.run_for(1s);
}

TEST(Polling, IsAllThatTheCountersOfReportsCount) {
    for (const std::size_t threads : {0, 2}) {
        ManagedWorld world{3, {}, threads, threads};
        poll_like_the_page(world);
        const auto handler =
            world[1]
                .node
                ->receive("/user/a", [](const Delivery& ask) { static_cast<void>(ask.reply(text("ok"))); })
                .value();
        world[0].daemon().async_ask(world[1].node->actor("/user/a"), {}, 1s, [](const result<Answer>&) {});
        poll_like_the_page(world);

        for (std::size_t index = 0; index < 3; ++index) {
            SimNode& node = world[index];
            const int of_application = index < 2 ? 1 : 0;
            EXPECT_GT(metric(node, "node.reports.sent"), 0);
            EXPECT_EQ(metric(node, "transport.tells.sent") - metric(node, "node.reports.sent"),
                      of_application)
                << index;
            EXPECT_EQ(metric(node, "transport.tells.delivered") - metric(node, "node.reports.delivered"),
                      of_application)
                << index;
        }
        EXPECT_EQ(metric(world[0], "node.asks"), 1);
    }
}

TEST(Polling, OfASilentMemberIsNoTimeoutOfTheApplication) {
    ManagedWorld world{3, {}};
    world.cut({world.hosts[2]}, {world.hosts[0], world.hosts[1]});
    world[0].daemon().async_ask(world[2].node->actor("/user/a"), {}, 500ms, [](const result<Answer>&) {});
    EXPECT_THAT(served_problems(world),
                ::testing::Contains(HasSubstr("No reply|" + world.address_of(2).host_port())));
    EXPECT_EQ(metric(world[0], "node.asks.timed_out"), 1);
}

} // namespace
} // namespace muster::test::problems_test
