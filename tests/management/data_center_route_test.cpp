// SPDX-License-Identifier: Apache-2.0
/// A data center that is rebuilt: its new nodes wait, and one request clears its old members.
#include "http_client.hpp"

#include <boost/json/parse.hpp>
#include <gmock/gmock.h>
#include <muster/sharding/shard_group.hpp>

namespace muster::test {
namespace {

/// Default settings. The three nodes of data center east include the seeds.
class RebuiltSite : public testing::Test, protected World {
protected:
    using Nodes = std::vector<SimNode*>;

    SimNode* start_in(const std::string& data_center, std::size_t host) {
        RemoteAdapterConfig settings = config(host);
        settings.daemon.sbr = resolver;
        if (!has_resolver) settings.daemon.sbr.reset();
        settings.daemon.cluster.multi_dc.self_data_center = data_center;
        return &start(host, std::move(settings));
    }
    Nodes add(const std::string& data_center, std::size_t count) {
        Nodes added;
        while (added.size() < count) {
            add_host();
            added.push_back(start_in(data_center, hosts.size() - 1));
        }
        return added;
    }
    /// The nodes of west join one by one, so the first is the oldest.
    void form(std::size_t in_west) {
        east = add("east", 3);
        while (west.size() < in_west) {
            west.push_back(add("west", 1).front());
            ASSERT_TRUE(run_until([&] { return agree(all()); }));
        }
        network.run_for(10s);
    }
    static void kill(const Nodes& some) {
        for (SimNode* const node : some) node->kill();
    }
    void cut(const Nodes& left, const Nodes& right) {
        for (const SimNode* const a : left)
            for (const SimNode* const b : right) World::cut({a->host}, {b->host});
    }
    /// New nodes of west that cannot reach its old ones.
    Nodes add_cut_off(std::size_t count) {
        Nodes added = add("west", count);
        cut(added, west);
        return added;
    }
    std::pair<int, std::string> ask(SimNode* node, const std::string& request) {
        if (!servers.contains(node))
            servers.emplace(node, management::ManagementServer::start(*node->runtime, node->daemon(),
                                                                      ManagedWorld::with_writes())
                                      .value());
        const HttpClient client(*this, node->host, servers.at(node).local(), request);
        EXPECT_TRUE(run_until([&] { return client.closed(); }));
        return {client.status(), client.body()};
    }
    std::pair<int, std::string> down(SimNode* node, const std::string& name = "west",
                                     std::string_view form = "operation=down") {
        return ask(node, get("/cluster/data-centers/" + name, ManagedWorld::write_token, "PUT", form));
    }
    bool keep_waiting(const Nodes& some) {
        network.run_for(150s);
        return std::ranges::all_of(some, [](const SimNode* node) {
            return !node->stopped && node->snapshot().self_status() == MemberStatus::WeaklyUp;
        });
    }
    bool agree_with_east(Nodes some) {
        some.insert(some.end(), east.begin(), east.end());
        return run_until([&] { return agree(some); }, 90s);
    }
    static auto answer_with(int status, const std::string& text) {
        return testing::Pair(status, testing::HasSubstr(text));
    }

    SbrSettings resolver;
    bool has_resolver = true;
    Nodes east;
    Nodes west;
    std::map<SimNode*, management::ManagementServer> servers;
};

TEST_F(RebuiltSite, NewNodesWaitAndNameTheOldMembersAndTheCommand) {
    form(3);
    kill(west);
    const Nodes fresh = add("west", 3);
    ASSERT_TRUE(keep_waiting(fresh));

    const auto advice = testing::AllOf(testing::HasSubstr(address_of(3).host_port()),
                                       testing::HasSubstr(address_of(5).host_port()),
                                       testing::HasSubstr("muster down --data-center west"));
    for (SimNode* const node : fresh) {
        std::vector<std::string> lines;
        for (const auto& record : node->log->records())
            if (record.code == "cluster.data_center.waiting") lines.push_back(record.to_line());
        EXPECT_THAT(lines, testing::ElementsAre(advice, advice, advice)) << "once a minute";
        EXPECT_THAT(ask(node, get("/ready", ManagedWorld::write_token)), testing::Pair(500, advice));
    }
    for (SimNode* const node : {east[0], fresh[0]}) {
        const auto why = boost::json::parse(ask(node, get("/cluster/why")).second);
        EXPECT_THAT(std::string{why.at("dataCenterOutages").at(0).at("advice").as_string()}, advice);
        EXPECT_THAT(std::string{why.at("dataCenterOutages").at(0).at("advice").as_string()},
                    testing::HasSubstr("needs write access"));
        EXPECT_FALSE(why.as_object().contains("resolverWaitsFor"));
    }
    EXPECT_EQ(ask(east[0], get("/ready")).first, 200);

    EXPECT_THAT(down(east[2]), answer_with(200, "Downing 3 members"));
    EXPECT_TRUE(agree_with_east(fresh));
    EXPECT_EQ(ask(fresh[0], get("/ready")).first, 200);
    EXPECT_EQ(down(east[2]).first, 409) << "a repeated command spares the new members";
}

TEST_F(RebuiltSite, NewNodesWithoutAResolverGiveNoCommandForSingleOldMembers) {
    has_resolver = false;
    form(3);
    kill(west);
    const Nodes fresh = add("west", 1);
    network.run_for(60s);
    EXPECT_THAT(ask(fresh[0], get("/cluster/why")).second,
                testing::AllOf(testing::HasSubstr(R"("blocks":true)"),
                               testing::HasSubstr("muster down --data-center west"),
                               testing::Not(testing::HasSubstr("no resolver downs"))));
}

TEST_F(RebuiltSite, WatchingItsOutageDropsNoTellOfTheApplication) {
    form(8);
    int reported = 0;
    east[0]->daemon().on_session_ended([&reported](const SessionEnd&) { ++reported; }).detach();
    const auto poll = [this] {
        for (const char* const route : {"problems", "versions"})
            EXPECT_EQ(ask(east[0], get(std::string{"/cluster/"} + route)).first, 200);
        network.run_for(5s);
    };
    poll();
    cut(east, west);
    for (const Instant end = network.now() + 100s; network.now() < end;) poll();

    const Metrics& metrics = east[0]->runtime->metrics();
    EXPECT_GT(metrics.value("transport.sessions.own_tells_dropped"), 0);
    for (const char* const name : {"dropped.unconfirmed", "dropped.unreachable", "refused.no_route"})
        EXPECT_EQ(metrics.value(std::string{"transport.tells."} + name), 0) << name;
    EXPECT_EQ(east[0]->log->count("transport.session.ended") + east[0]->log->count("transport.tells.unsent"),
              0U);
    EXPECT_EQ(reported, 0);
}

TEST_F(RebuiltSite, ShowsEveryMemberAsUnreachableDuringItsOutageOnly) {
    form(8);
    const auto unreachable = [this](SimNode* viewer) {
        const auto members = boost::json::parse(ask(viewer, get("/cluster/members")).second);
        std::vector<std::string> listed;
        for (const auto& one : members.at("unreachable").as_array())
            listed.emplace_back(one.at("node").as_string().c_str());
        return listed;
    };
    std::vector<std::string> expected;
    expected.reserve(west.size());
    for (const SimNode* const node : west) expected.push_back(node->address().to_string());

    cut(east, west);
    network.run_for(40s);
    for (SimNode* const node : east)
        EXPECT_THAT(unreachable(node), testing::UnorderedElementsAreArray(expected));
    const std::int64_t polls = east[0]->runtime->metrics().value("node.reports.sent");
    ask(east[0], get("/cluster/shards"));
    EXPECT_EQ(east[0]->runtime->metrics().value("node.reports.sent") - polls, 4)
        << "3 asks, and its own reply";

    heal();
    ASSERT_TRUE(agree_with_east(west));
    EXPECT_THAT(unreachable(east[0]), testing::IsEmpty());
}

TEST_F(RebuiltSite, ShardsWaitForTheCommandAndTheRemovalsSettleAfterTheMargin) {
    form(3);
    kill(west);
    const Nodes fresh = add("west", 3);
    std::size_t begun = 0;
    const auto begin = [&begun](const ShardStart&) { ++begun; };
    const auto end = [](std::size_t) { return std::string{}; };
    std::vector<ShardGroup> shards;
    shards.reserve(fresh.size());
    for (SimNode* const node : fresh)
        shards.push_back(
            ShardGroup::start(node->daemon(), {.name = "lots", .count = 6}, {.begin = begin, .end = end})
                .value());
    ASSERT_TRUE(keep_waiting(fresh));
    EXPECT_EQ(begun, 0U);

    ASSERT_EQ(down(fresh[1]).first, 200);
    network.run_for(resolver.stable_after - 1s);
    EXPECT_EQ(fresh[0]->snapshot().self_status(), MemberStatus::Up);
    EXPECT_FALSE(fresh[0]->daemon().are_removals_settled());
    EXPECT_TRUE(run_until([&] { return begun >= 6 && fresh[0]->daemon().are_removals_settled(); }));
}

TEST_F(RebuiltSite, MayHaveMoreMembersThanOtherSitesMonitor) {
    form(8);
    kill(west);
    const Nodes fresh = add("west", 3);
    ASSERT_TRUE(keep_waiting(fresh));
    EXPECT_THAT(down(east[0]), answer_with(200, "Downing 8 members"));
    EXPECT_TRUE(agree_with_east(fresh));
}

TEST_F(RebuiltSite, NeedsNoCommandAtItsOldAddressesHoweverSlowlyTheyReturn) {
    form(8);
    kill(west);
    Nodes fresh;
    while (fresh.size() < west.size()) {
        network.run_for(45s);
        fresh.push_back(start_in("west", east.size() + fresh.size()));
    }
    EXPECT_TRUE(agree_with_east(fresh));
}

TEST_F(RebuiltSite, TheCommandAlsoClearsANewNodeThatHasDied) {
    form(3);
    kill(west);
    const Nodes fresh = add("west", 3);
    ASSERT_TRUE(keep_waiting(fresh));
    fresh[0]->kill();
    ASSERT_TRUE(keep_waiting({fresh[1], fresh[2]}));
    EXPECT_THAT(down(fresh[2]), answer_with(200, "Downing 4 members"));
    EXPECT_TRUE(agree_with_east({fresh[1], fresh[2]}));
}

TEST_F(RebuiltSite, ANewNodeThatLeavesStopsAlone) {
    form(3);
    kill(west);
    const Nodes fresh = add("west", 3);
    ASSERT_TRUE(keep_waiting(fresh));
    fresh[0]->daemon().leave(fresh[0]->address());
    ASSERT_TRUE(keep_waiting({fresh[1], fresh[2]}));
    EXPECT_EQ(down(east[0]).first, 200);
    EXPECT_TRUE(agree_with_east({fresh[1], fresh[2]}));
    EXPECT_TRUE(run_until([&] { return fresh[0]->stopped.has_value(); }));
}

TEST_F(RebuiltSite, NewNodesJoinOldMembersThatWereOnlyCutOff) {
    form(3);
    cut(east, west);
    ASSERT_TRUE(keep_waiting(add_cut_off(2)));
    heal();
    EXPECT_TRUE(run_until([&] { return agree(all()); }, 120s));
}

TEST_F(RebuiltSite, AJoinerThatIsCutOffFromALivingSiteStopsAndCannotDownIt) {
    form(3);
    cut({east[2]}, west); // one observer proves nothing
    network.run_for(30s);
    SimNode* const joiner = add_cut_off(1).front();
    ASSERT_TRUE(run_until([&] { return joiner->snapshot().joined; }));
    cut({joiner}, east); // so it cannot hear that west has downed it
    network.run_for(20s);
    EXPECT_THAT(down(joiner), answer_with(409, "is still reachable"));
    EXPECT_TRUE(run_until([&] { return joiner->stopped.has_value(); }, 35s));
}

TEST_F(RebuiltSite, TheCommandRefusesASiteThatAThirdOneReaches) {
    const Nodes north = add("north", 2);
    form(3);
    cut(east, west);
    network.run_for(40s);
    EXPECT_THAT(down(east[0]), answer_with(409, "is still reachable"));
    kill(north);
    kill(west);
    network.run_for(40s);
    EXPECT_EQ(down(east[0]).first, 200);
}

TEST_F(RebuiltSite, TheCommandRefusesIfAMemberRepliesThatNoOtherSiteMonitors) {
    form(6);
    cut(east, {west.begin(), west.end() - 1});
    // The command comes as soon as the outage is reported. Later, gossip through that member shows that west
    // runs.
    auto answer = down(east[0]);
    for (int tries = 0; tries < 400 && answer.second.find("is still reachable") != std::string::npos;
         ++tries) {
        network.run_for(100ms);
        answer = down(east[0]);
    }
    EXPECT_THAT(answer, answer_with(409, west.back()->address().host_port() + " has replied"));
    network.run_for(40s);
    EXPECT_EQ(down(east[0]).first, 409);
    heal();
    EXPECT_TRUE(agree_with_east(west));
}

TEST_F(RebuiltSite, TheCommandRefusesBadRequestsAndHealthySites) {
    form(1);
    EXPECT_EQ(down(east[0], "south").first, 404);
    EXPECT_EQ(down(east[0], "west", "operation=leave").first, 400);
    EXPECT_EQ(down(east[0], "east").first, 409);
    EXPECT_EQ(down(east[0]).first, 409);
    EXPECT_TRUE(agree_with_east(west));
}

} // namespace
} // namespace muster::test
