// SPDX-License-Identifier: Apache-2.0
/// What /cluster/why tells an operator during a split, and after a downing.
#include "http_client.hpp"

#include "management/cluster_json.hpp"
#include "node/node_internals.hpp"
#include <boost/json/parse.hpp>
#include <gmock/gmock.h>
#include <muster/sharding/shard_group.hpp>

namespace muster::test::aftermath_test {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

class Aftermath : public ::testing::Test, protected World {
protected:
    void form(std::size_t count, const std::function<void(DaemonConfig&)>& change = {}) {
        for (std::size_t host = 0; host < count; ++host) add_host();
        for (std::size_t host = 0; host < count; ++host) {
            RemoteAdapterConfig settings = config(host);
            if (change) change(settings.daemon);
            start(host, std::move(settings));
        }
        ASSERT_TRUE(run_until([&] { return agree(all()); }));
        network.run_for(5s);
    }
    std::string command_for(std::size_t host) const {
        return "`muster down " + address_of(host).host_port() + '`';
    }
    void cut_off_first(std::ptrdiff_t count) {
        cut({hosts.begin(), hosts.begin() + count}, {hosts.begin() + count, hosts.end()});
    }
    void await_unreachable(const SimNode& node, std::size_t count) {
        ASSERT_TRUE(
            run_until([&] { return node.snapshot().state->unreachable_addresses().size() >= count; }));
    }
    /// Replaces the downed node on machine 0, as run_service does.
    SimNode& rejoin_first() {
        RemoteAdapterConfig settings = config(0);
        settings.daemon.former_cluster = NodeInternals{*nodes[0]->node}.former_cluster();
        nodes[0]->kill();
        SimNode& successor = start(0, std::move(settings));
        EXPECT_TRUE(run_until([&] { return agree(all_but(*nodes[0])); }));
        return successor;
    }
    std::string why(SimNode& node) { return body_of(node, "/cluster/why"); }
    std::string body_of(SimNode& node, const std::string& path, bool ready_needs_quorum = true) {
        management::ManagementOptions options = ManagedWorld::with_writes();
        options.ready_needs_quorum = ready_needs_quorum;
        const auto server =
            management::ManagementServer::start(*node.runtime, node.daemon(), options).value();
        const HttpClient client(*this, node.host, server.local(), get(path, ManagedWorld::write_token));
        EXPECT_TRUE(run_until([&] { return client.closed(); }));
        return client.body();
    }
};

TEST_F(Aftermath, OnlyTheMajorityAdvisesToDownTheOtherSide) {
    form(3);
    cut_off_first(1);
    await_unreachable(*nodes[0], 2);
    await_unreachable(*nodes[1], 1);
    EXPECT_THAT(why(*nodes[0]),
                AllOf(HasSubstr("no majority: this side has 1 of 3"), Not(HasSubstr("must be downed"))));
    EXPECT_THAT(why(*nodes[1]), AllOf(HasSubstr("must be downed"), Not(HasSubstr("no majority:"))));
    for (const std::size_t node : {0, 1}) EXPECT_THAT(why(*nodes[node]), Not(HasSubstr("command")));
}

TEST_F(Aftermath, WithoutAResolverEveryLostMemberHasACommandAndAMinorityIsWarned) {
    form(3, [](DaemonConfig& daemon) { daemon.sbr.reset(); });
    cut_off_first(1);
    await_unreachable(*nodes[0], 2);
    await_unreachable(*nodes[1], 1);
    EXPECT_THAT(why(*nodes[0]), AllOf(HasSubstr("two clusters can result"), HasSubstr(command_for(1)),
                                      HasSubstr(command_for(2))));
    EXPECT_THAT(why(*nodes[1]), HasSubstr(command_for(0) + "; a command needs write access, so pass"));
}

TEST_F(Aftermath, ADryRunGivesTheCommandAndAReadOnlyPortSaysThatItCannotTakeIt) {
    form(3, [](DaemonConfig& daemon) { daemon.sbr.value().dry_run = true; });
    cut_off_first(1);
    await_unreachable(*nodes[1], 1);
    const auto server =
        management::ManagementServer::start(*nodes[1]->runtime, nodes[1]->daemon(), {}).value();
    const HttpClient client(*this, nodes[1]->host, server.local(), get("/cluster/why"));
    ASSERT_TRUE(run_until([&] { return client.closed(); }));
    EXPECT_THAT(std::string{boost::json::parse(client.body()).at("report").as_string()},
                AllOf(HasSubstr(command_for(0)), HasSubstr("--management-writes")));
}

TEST_F(Aftermath, AHalfIsNoMajority) {
    form(4);
    cut_off_first(2);
    await_unreachable(*nodes[3], 2);
    EXPECT_THAT(why(*nodes[3]), HasSubstr("no majority: this side has 2 of 4"));
}

TEST_F(Aftermath, AMinorityWarnsBeforeItHasNoticedAllOfItsLosses) {
    form(24);
    cut_off_first(1);
    await_unreachable(*nodes[0], 1);
    EXPECT_THAT(why(*nodes[0]), HasSubstr("have yet to confirm this view"));
}

TEST_F(Aftermath, AHostBehindABrokenLinkNamesItsWithdrawalWhichDoesNotFailReady) {
    for (std::size_t node = 0; node < 3; ++node) add_host();
    std::vector<ShardGroup> groups;
    for (std::size_t node = 0; node < 3; ++node) {
        ShardHost host{.begin = [](const ShardStart&) {}, .end = [](std::size_t) { return std::string{}; }};
        SimNode& started = start(node);
        groups.push_back(ShardGroup::start(started.daemon(), {.name = "carts"}, std::move(host)).value());
        ASSERT_TRUE(run_until([&] { return agree(all()); }));
    }
    network.run_for(5s);
    cut({hosts[0]}, {hosts[1]});
    network.run_for(8s);

    const boost::json::object expected{{"node", address_of(1).to_string()},
                                       {"types", boost::json::array{"carts"}},
                                       {"brokenLinksTo", boost::json::array{address_of(0).to_string()}}};
    EXPECT_EQ(boost::json::parse(why(*nodes[1])).at("withdrawn"), expected);
    EXPECT_THAT(why(*nodes[0]), Not(HasSubstr("brokenLinksTo")));

    // While the link is broken, /ready fails only because the resolver would down this node.
    EXPECT_EQ(body_of(*nodes[1], "/ready", /*ready_needs_quorum=*/false), "OK\n");
    heal();
    ASSERT_TRUE(run_until([&] { return agree(all()); }));
    network.run_for(2s);
    EXPECT_EQ(body_of(*nodes[1], "/ready"), "OK\n");
    EXPECT_TRUE(groups[1].status().is_failing);
}

TEST_F(Aftermath, EveryNodeShowsADowningAndTheReturn) {
    form(3);
    SimNode& victim = *nodes[0];
    const UniqueAddress downed = victim.unique_address();
    cut_off_first(1);
    ASSERT_TRUE(run_until([&] { return victim.stopped && agree(all_but(victim)); }));
    heal();

    rejoin_first();
    for (SimNode* const node : all_but(victim)) {
        const boost::json::value listed = boost::json::parse(why(*node)).at("recentDownings");
        ASSERT_EQ(listed.as_array().size(), 1U) << listed;
        EXPECT_EQ(listed.at(0).at("nodeUid").as_string(), std::to_string(downed.uid().value));
        EXPECT_LT(listed.at(0).at("downedAt").as_string(), listed.at(0).at("backAt").as_string());
    }
    EXPECT_EQ(nodes.back()->log->count("node.rejoined"), 1U);
}

TEST_F(Aftermath, ANodeThatHasDownedItselfShowsThatDecisionAfterItsRejoin) {
    form(3);
    cut_off_first(1);
    ASSERT_TRUE(run_until([&] { return nodes[0]->stopped && agree(all_but(*nodes[0])); }));
    heal();
    const auto decisions = nodes[0]->daemon().decisions();
    ASSERT_FALSE(decisions.empty());

    SimNode& successor = rejoin_first();
    EXPECT_EQ(successor.daemon().decisions(), decisions);
    const boost::json::value shown = boost::json::parse(body_of(successor, "/cluster/decisions"));
    EXPECT_EQ(shown.at("decisions").as_array().size(), decisions.size());
}

TEST_F(Aftermath, AFrozenMemberShowsTheTimeOfItsRemovalAndNotOfItsWaking) {
    form(3);
    nodes[0]->runtime->pause();
    ASSERT_TRUE(run_until([&] { return agree(all_but(*nodes[0])); }));
    const WallTime removed_by = nodes[1]->runtime->wall_now();
    network.run_for(60s);
    nodes[0]->runtime->resume();
    ASSERT_TRUE(run_until([&] { return nodes[0]->stopped.has_value(); }));

    const std::vector<DownedMember> listed = RecentDownings::of(rejoin_first().daemon()).list();
    ASSERT_EQ(listed.size(), 1U);
    EXPECT_LE(listed[0].downed_at.ms, removed_by.ms);
    EXPECT_TRUE(listed[0].back_at.has_value());
}

TEST_F(Aftermath, AMergeKeepsTheEarlierTimeOfADowning) {
    RecentDownings downings{nullptr};
    downings.merge("7 0 2 akka.tcp://test@b:1\n8 9 1 akka.tcp://test@a:1\n");
    downings.merge("5 0 1 akka.tcp://test@a:1\n8 0 2 akka.tcp://test@b:1\n");
    EXPECT_EQ(downings.encode(), "5 9 1 akka.tcp://test@a:1\n7 0 2 akka.tcp://test@b:1\n");
}

TEST_F(Aftermath, AProcessThatWasRestartedAfterACrashShowsItsOwnDowning) {
    form(3);
    const std::string uid = std::to_string(nodes[2]->unique_address().uid().value);
    nodes[2]->kill();
    SimNode& restarted = start(2);
    ASSERT_TRUE(run_until([&] { return agree(all_but(*nodes[2])); }));
    EXPECT_THAT(why(restarted), AllOf(HasSubstr(uid), HasSubstr("backAt")));
}

TEST_F(Aftermath, AMergeEndsAtAMalformedLine) {
    const std::string good = "5 0 -7 akka.tcp://test@a:1\n";
    for (const char* const bad :
         {"", "x", "6 0 8", "6 0 8 ://", "99999999999999999999 0 8 akka.tcp://test@a:1"}) {
        RecentDownings downings{nullptr};
        downings.merge(good + bad);
        EXPECT_EQ(downings.encode(), good) << bad;
    }
}

TEST_F(Aftermath, AGracefulLeaveIsNoDowning) {
    form(3);
    nodes[2]->node->leave();
    ASSERT_TRUE(run_until([&] { return nodes[2]->stopped && agree(all_but(*nodes[2])); }));
    for (SimNode* const node : all()) EXPECT_TRUE(RecentDownings::of(node->daemon()).list().empty());
}

TEST_F(Aftermath, ALostClientIsNotListed) {
    form(3);
    add_host();
    RemoteAdapterConfig settings = config(3);
    settings.daemon.cluster.voting = false;
    SimNode& client = start(3, std::move(settings));
    ASSERT_TRUE(run_until([&] { return agree(all()); }));
    client.kill();
    ASSERT_TRUE(run_until([&] { return agree(all_but(client)); }));
    EXPECT_THAT(why(*nodes[0]), Not(HasSubstr("recentDownings")));
}

TEST_F(Aftermath, ARemovalWhoseDownWasMissedCountsUnlessTheMemberTurnsOutToBeUp) {
    form(3);
    cut_off_first(1);
    await_unreachable(*nodes[1], 1);
    const auto state = nodes[1]->snapshot().state;
    const Member& lost = *state->latest().find(nodes[0]->unique_address());
    RecentDownings downings{nullptr};
    const auto listed_after = [&](const ClusterEvent& event) {
        downings.on_published(*state, {state, {event}}, {}, nodes[1]->runtime->log());
        return downings.list().size();
    };
    EXPECT_EQ(listed_after(MemberRemoved{lost, MemberStatus::Exiting}), 0U);
    EXPECT_EQ(listed_after(MemberRemoved{lost, MemberStatus::Up}), 1U);
    EXPECT_EQ(listed_after(MemberUp{lost}), 0U);
}

TEST_F(Aftermath, OnlyTheLatestDowningsOfTheLastDayAreShown) {
    add_host();
    RecentDownings downings{nullptr};
    for (int hour = 1; hour <= 100; ++hour) downings.add({address_of(0), Uid{hour}}, WallTime{} + hour * 1h);
    EXPECT_EQ(downings.list().size(), RecentDownings::entries_max);

    const boost::json::array shown = management::downings_json(downings.list(), WallTime{} + 100h + 1s);
    ASSERT_EQ(shown.size(), 24U);
    EXPECT_EQ(shown.front().at("nodeUid").as_string(), "100");
}

} // namespace
} // namespace muster::test::aftermath_test
