// SPDX-License-Identifier: Apache-2.0
/// Asks to shards that are answered later, by another host, or with an error.
#include "group_fixture.hpp"

#include "node/messaging/sending/sender.hpp"

namespace muster::test {
namespace {

class LateReplies : public GroupedNodes {
protected:
    /// Node 0 is a proxy, and nodes 1 and 2 host. Returns once an ask of node 0 waits on node 1.
    void ask_host(bool follows_keys, std::chrono::milliseconds timeout = 1h) {
        form(3, 0);
        groups.emplace(0, ShardGroup::Impl::start_with({.asks_follow_keys = follows_keys}, world[0].daemon(),
                                                       options, std::nullopt)
                              .value());
        for (const std::size_t node : {1, 2}) {
            ShardHost host = host_of(node);
            host.receive = [this](std::size_t, std::string_view, const Delivery& message) {
                ++handled;
                responder = message.responder();
            };
            start(node, host);
        }
        ASSERT_TRUE(settle());
        groups.at(0).async_ask(shards_on(1).at(0), "alice", {}, timeout,
                               [this](result<Answer> a) { answer = std::move(a); });
        ASSERT_TRUE(world.run_until([&] { return handled == 1; }));
    }
    bool ends_within(Duration time) {
        return world.run_until([&] { return answer.has_value(); }, time);
    }

    Responder responder;
    std::optional<result<Answer>> answer;
};

TEST_F(LateReplies, AnAskThatFollowsItsKeyOutlastsTheLeaveOfItsHost) {
    ask_host(true);
    const ActorAddress asker = responder.release();
    ASSERT_TRUE(leave(1));
    crash(1); // the process exits
    ASSERT_FALSE(ends_within(20s));
    NodeInternals{world[2].daemon()}.responder(asker, "/user/new").reply(text("moved"));
    ASSERT_TRUE(ends_within(1s));
    EXPECT_EQ(answer->value().payload.text(), "moved");
    EXPECT_EQ(handled, 1U);
}

TEST_F(LateReplies, AnAskThatFollowsItsKeyStillTimesOut) {
    ask_host(true, 30s);
    ASSERT_TRUE(leave(1));
    ASSERT_TRUE(ends_within(30s));
    EXPECT_EQ(answer->error(), Errc::timed_out);
}

TEST_F(LateReplies, AnAskThatFollowsItsKeyFailsAtOnceWhenItsHostCrashes) {
    ask_host(true);
    crash(1);
    ASSERT_TRUE(ends_within(2s));
    EXPECT_EQ(answer->error(), Errc::reset);
}

TEST_F(LateReplies, AnAskThatFollowsItsKeyFailsWhenItsHostIsDowned) {
    ask_host(true);
    world.cut({world.hosts[1]}, {world.hosts[0], world.hosts[2]});
    ASSERT_TRUE(ends_within(60s));
    EXPECT_EQ(answer->error(), Errc::reset);
}

TEST_F(LateReplies, AnAskThatFollowsItsKeyFailsAtOnceWhenItsHostCrashesWhileLeaving) {
    ask_host(true);
    const UniqueAddress host = world[1].unique_address();
    world.cut({world.hosts[2]}, {world.hosts[0], world.hosts[1]}); // no convergence
    world[0].daemon().leave(host.address());
    run_for(100ms);
    ASSERT_EQ(world[0].snapshot().find(host.address()).value().status(), MemberStatus::Leaving);
    crash(1);
    ASSERT_TRUE(ends_within(2s));
    EXPECT_EQ(answer->error(), Errc::reset);
}

TEST_F(LateReplies, AnAskThatFollowsItsKeyAcceptsAReplyFromAMemberOnly) {
    ask_host(true);
    const ActorAddress asker = responder.release();
    world.add_host();
    RemoteAdapterConfig config = world.config(3);
    config.daemon.cluster.seed_nodes.clear();
    world.start(3, std::move(config)).daemon().tell(asker, text("non-member"));
    ASSERT_TRUE(world.run_until([&] { return metric(0, "node.asks.answers.unexpected") == 1; }));
    world[2].daemon().tell(asker, text("member"));
    ASSERT_TRUE(ends_within(1s));
    EXPECT_EQ(answer->value().payload.text(), "member");
}

TEST_F(LateReplies, AnyOtherAskEndsWithTheLeaveOfItsHost) {
    ask_host(false);
    ASSERT_TRUE(leave(1));
    ASSERT_TRUE(ends_within(10s));
    EXPECT_EQ(answer->error(), Errc::reset);
}

TEST_F(LateReplies, AnApplicationsErrorNamesKeyAndGroup) {
    ask_host(false);
    responder.fail(application_error(402, "no funds"));
    ASSERT_TRUE(ends_within(1s));
    EXPECT_EQ(answer->error().application_code(), 402);
    EXPECT_EQ(answer->error().advice, "no funds");
    EXPECT_TRUE(answer->error().subject.starts_with("key \"alice\" in shard "));
}

TEST_F(LateReplies, TheOwnersFullQueueIsNotMistakenForTheAskersOwn) {
    ask_host(false);
    responder.fail(tell_error(TellResult::Full, "a third node"));
    ASSERT_TRUE(ends_within(1s));
    EXPECT_EQ(answer->error(), Errc::limit_reached);
    run_for(5s);
    EXPECT_EQ(handled, 1U);
}

class UnhostedGroups : public GroupedNodes {
protected:
    std::size_t warnings(std::size_t node) { return world[node].log->count("sharding.group.unhosted"); }
};

TEST_F(UnhostedGroups, WarnOnceWithTheirName) {
    form(2, 1);
    options.name = "tset";
    start_proxy(1);
    run_for(4s);
    EXPECT_EQ(warnings(1), 0U);
    run_for(2s);
    ASSERT_EQ(warnings(1), 1U);
    EXPECT_NE(world[1].log->records().back().to_line().find("group=tset"), std::string::npos);
    groups.at(1).tell(0, "", {});
    run_for(30s);
    EXPECT_EQ(warnings(1), 1U);
    EXPECT_EQ(warnings(0), 0U);
}

TEST_F(UnhostedGroups, WarnIfNoMemberHasTheRole) {
    options.role = "nobody";
    form(1, 0);
    start(0);
    run_for(6s);
    EXPECT_EQ(warnings(0), 1U);
}

TEST_F(UnhostedGroups, DoNotWarnIfAHostStartsSoonAfterItsProxy) {
    form(2, 0);
    start_proxy(1);
    run_for(3s);
    start(0);
    run_for(30s);
    EXPECT_EQ(warnings(1), 0U);
}

} // namespace
} // namespace muster::test
