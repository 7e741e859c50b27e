// SPDX-License-Identifier: Apache-2.0
/// Failing plain asks, as /cluster/activity and /metrics show them.
#include "http_client.hpp"

#include <boost/json/parse.hpp>
#include <gmock/gmock.h>

namespace muster::test {
namespace {

/// Two asks of node `from` to /user/alice on the other node fail with `why`.
void fail_two_asks(ManagedWorld& world, std::size_t from, const Error& why) {
    world.network.run_for(2s);
    const auto& asked = world[1 - from].node;
    const auto handler = asked->receive("/user/alice", [why](const Delivery& ask) { ask.fail(why); }).value();
    for (int i = 0; i < 2; ++i)
        world[from].daemon().async_ask(asked->actor("/user/alice"), {}, 1s, [](const result<Answer>&) {});
    world.network.run_for(1s);
}

boost::json::array reported_problems(ManagedWorld& world) {
    return boost::json::parse(world.ask(get("/cluster/activity", ManagedWorld::write_token)).second)
        .at("problems")
        .as_array();
}

TEST(FailingAsksReport, NamesTheRecipientOfAnotherMemberWithTheErrorAsTextAndThenForgetsIt) {
    ManagedWorld world{2, ManagedWorld::with_writes(), 2};
    fail_two_asks(world, 1, {Errc::overloaded, {}, "\"}{}\\\x1b\xff" + std::string(3000, 'x')});
    const boost::json::array problems = reported_problems(world);
    ASSERT_EQ(problems.size(), 1U);
    const std::string asked = world[0].address().host_port();
    const std::string detail{problems[0].at("text").as_string()};
    EXPECT_EQ(problems[0].at("cause"), "Failing asks");
    EXPECT_EQ(problems[0].at("name"), asked.c_str());
    EXPECT_THAT(detail, testing::StartsWith("2 asks of " + world[1].address().host_port()));
    EXPECT_THAT(detail, testing::HasSubstr(asked + "/user/alice: overloaded; \"}{}\\\x1b\uFFFDxxx"));
    EXPECT_LT(detail.size(), 400U);

    world.network.run_for(10s);
    EXPECT_TRUE(reported_problems(world).empty());
}

TEST(FailingAsksReport, HasASeriesForTheCauseAndOneForTheRecipient) {
    ManagedWorld world{2, {}, 2};
    fail_two_asks(world, 0, {Errc::overloaded, {}, {}});
    const std::string metrics = world.ask(get("/metrics")).second;
    EXPECT_THAT(metrics, testing::HasSubstr("\nmuster_node_asks_failed_total{reason=\"overloaded\"} 2\n"));
    EXPECT_THAT(metrics, testing::HasSubstr("\nmuster_recipient_failed_asks_total{recipient=\"" +
                                            world[1].address().host_port() + "/user/alice\"} 2\n"));
}

TEST(FailingAsksReport, ShowsNoPathWithoutATokenIfOneIsSet) {
    ManagedWorld world{2, ManagedWorld::with_writes(), 2};
    fail_two_asks(world, 0, {Errc::overloaded, {}, {}});
    const std::string shown = world.ask(get("/metrics")).second + world.ask(get("/cluster/activity")).second;
    EXPECT_THAT(shown, testing::HasSubstr(world[1].address().host_port() + " #0\"} 2\n"));
    EXPECT_THAT(shown, testing::HasSubstr("Failing asks"));
    EXPECT_THAT(shown, testing::Not(testing::HasSubstr("alice")));
}

} // namespace
} // namespace muster::test
