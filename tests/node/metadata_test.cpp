// SPDX-License-Identifier: Apache-2.0
#include <muster/node/metadata.hpp>

#include "node/metadata/service.hpp"
#include "world.hpp"
#include <deque>
#include <gmock/gmock.h>

namespace muster::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

const MemberMetadata zone_a{{"http", "8080"}, {"zone", "a"}};

class MetadataOfMembers : public testing::Test {
protected:
    struct Heard {
        std::map<UniqueAddress, std::vector<MemberMetadata>> of;
        Registration registration;
    };

    /// Node 0 has zone_a from its start.
    void SetUp() override {
        for (int i = 0; i < 4; ++i) world.add_host();
        auto first = world.config(0);
        first.daemon.metadata = zone_a;
        world.start(0, first);
        world.start(1);
        world.start(2);
        ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
        ASSERT_TRUE(knows(1, 0, zone_a) && knows(2, 0, zone_a));
    }
    bool knows(std::size_t node, std::size_t about, const MemberMetadata& expected) {
        const UniqueAddress member = world[about].unique_address();
        return world.run_until([&] { return world[node].daemon().metadata_of(member) == expected; });
    }
    Heard& listen(std::size_t node) {
        Heard& heard = listeners.emplace_back();
        heard.registration = world[node].daemon().on_metadata(
            [&heard](const MetadataChanged& event) { heard.of[event.member].push_back(event.metadata); });
        return heard;
    }
    std::int64_t metric(std::size_t node, std::string_view name) {
        return world[node].runtime->metrics().value(name);
    }

    std::deque<Heard> listeners;
    World world;
};

TEST_F(MetadataOfMembers, ReachesEveryNodeWithAnEventAndLeavesTheGossipAlone) {
    world.network.run_for(5s);
    Heard &own = listen(0), &other = listen(2);
    world.network.run_for(1s);
    const auto gossip = world[1].snapshot().state;
    const std::size_t events = world[1].events.size();
    ASSERT_TRUE(world[0].daemon().set_metadata({{"load", "0.5"}, {"http", ""}}));
    const MemberMetadata changed{{"load", "0.5"}, {"zone", "a"}};
    EXPECT_EQ(world[0].daemon().metadata_of(world[0].unique_address()), changed);
    world.network.run_for(100ms);
    for (Heard* heard : {&own, &other}) {
        EXPECT_THAT(heard->of[world[0].unique_address()], ElementsAre(zone_a, changed));
        EXPECT_EQ(heard->of.size(), 1U);
    }
    EXPECT_EQ(world[1].snapshot().state, gossip);
    EXPECT_EQ(world[1].events.size(), events);
    for (const SimNode* node : world.all()) EXPECT_TRUE(node->sink->empty());
}

TEST_F(MetadataOfMembers, AnEndedObserverReleasesItsCapturesInAQuietCluster) {
    world.network.run_for(5s);
    const auto captured = std::make_shared<int>();
    Registration observer = world[1].daemon().on_metadata([captured](const MetadataChanged&) {});
    world.network.run_for(10ms);
    ASSERT_GT(captured.use_count(), 1);
    observer.end();
    world.network.run_for(10ms);
    EXPECT_EQ(captured.use_count(), 1);
}

TEST_F(MetadataOfMembers, AnEventStaysValidWhileItsCallbackUpdatesSubscribesAndEnds) {
    ClusterDaemonHandle& node = world[1].daemon();
    int calls = 0;
    Registration observer;
    observer = node.on_metadata([&](const MetadataChanged& event) {
        const std::pair before{event.member, event.metadata};
        const std::string_view value = event.metadata.begin()->second;
        EXPECT_TRUE(node.set_metadata({{"calls", std::string(++calls, 'x')}}));
        EXPECT_TRUE(world[0].daemon().set_metadata({{"http", ""}, {"zone", std::string(calls, 'z')}}));
        listen(1);
        if (calls == 40) observer.end();

        EXPECT_FALSE(node.metadata_of(event.member).empty());
        EXPECT_EQ(std::pair(event.member, event.metadata), before);
        EXPECT_EQ(value, before.second.begin()->second);
    });
    world.network.run_for(1s);
    EXPECT_EQ(calls, 40);
    for (Heard& heard : listeners)
        EXPECT_EQ(heard.of.at(world[0].unique_address()).back(),
                  (MemberMetadata{{"zone", std::string(40, 'z')}}));
}

TEST_F(MetadataOfMembers, CallsObserversInOrderWhileOneEndsItselfAndTheNext) {
    std::vector<std::size_t> called;
    std::vector<Registration> observers(5);
    for (std::size_t i = 0; i < observers.size(); ++i)
        observers[i] = world[0].daemon().on_metadata([&, i](const MetadataChanged& event) {
            if (event.metadata == zone_a) return;
            called.push_back(i);
            if (i != 1) return;
            observers[1].end();
            observers[2].end();
        });
    observers[4].end(); // before the loop has listed it
    for (const char* const load : {"1", "2"}) {
        world.network.run_for(100ms);
        ASSERT_TRUE(world[0].daemon().set_metadata({{"load", load}}));
    }
    world.network.run_for(100ms);
    EXPECT_THAT(called, ElementsAre(0U, 1U, 3U, 0U, 3U));
}

TEST_F(MetadataOfMembers, CostsNothingWhileNothingChanges) {
    world.network.run_for(15s); // until each pair has compared its tables
    const std::int64_t sent = metric(0, "node.metadata.messages.sent");
    ASSERT_TRUE(world[0].daemon().set_metadata(zone_a));
    world.network.run_for(30s);
    EXPECT_EQ(metric(0, "node.metadata.messages.sent"), sent);
}

TEST_F(MetadataOfMembers, ReachesALateJoinerInAnotherDataCenter) {
    auto config = world.config(3);
    config.daemon.cluster.multi_dc.self_data_center = "west";
    config.daemon.metadata = {{"zone", "w"}};
    world.start(3, config);
    EXPECT_TRUE(knows(3, 0, zone_a));
    for (std::size_t node = 0; node < 3; ++node) EXPECT_TRUE(knows(node, 3, config.daemon.metadata));
}

TEST_F(MetadataOfMembers, IsRepairedAfterACut) {
    world.cut({world.hosts[0]}, {world.hosts[1], world.hosts[2]});
    ASSERT_TRUE(world[0].daemon().set_metadata({{"zone", "b"}}));
    world.network.run_for(1200ms);
    ASSERT_TRUE(world[0].daemon().set_metadata({{"zone", "c"}}));
    world.heal();
    EXPECT_TRUE(knows(1, 0, {{"http", "8080"}, {"zone", "c"}}));
}

TEST_F(MetadataOfMembers, EndsWithItsIncarnation) {
    const MemberMetadata before{{"life", "1"}};
    ASSERT_TRUE(world[2].daemon().set_metadata({{"life", "0"}}));
    ASSERT_TRUE(world[2].daemon().set_metadata(before));
    ASSERT_TRUE(knows(1, 2, before));
    Heard& heard = listen(1);
    const UniqueAddress old = world[2].unique_address();
    world[2].kill();
    auto config = world.config(2);
    config.daemon.metadata = {{"life", "2"}};
    world.start(2, config);
    EXPECT_TRUE(knows(1, 3, config.daemon.metadata));
    EXPECT_TRUE(knows(3, 0, zone_a));
    EXPECT_THAT(world[1].daemon().metadata_of(old), IsEmpty());
    EXPECT_THAT(heard.of[old], ElementsAre(before, MemberMetadata{}));
}

TEST_F(MetadataOfMembers, SendsAFloodOfUpdatesInBatches) {
    const std::int64_t sent = metric(0, "node.metadata.messages.sent");
    for (int i = 1; i <= 10'000; ++i) {
        ASSERT_TRUE(world[0].daemon().set_metadata({{"load", std::to_string(i)}}));
        if (i % 10 == 0) world.network.run_for(1ms);
    }
    EXPECT_TRUE(knows(2, 0, {{"http", "8080"}, {"load", "10000"}, {"zone", "a"}}));
    // Two links have a batch every 10 ms for a second. A window may cut a batch in two.
    EXPECT_LE(metric(0, "node.metadata.messages.sent") - sent, 2 * 2 * 110);
    EXPECT_TRUE(world.agree(world.all()));
}

TEST_F(MetadataOfMembers, CountsOwnUpdatesThatAreMergedBeforeTheLoopRuns) {
    world.network.run_for(1s);
    const std::int64_t merged = metric(0, "node.metadata.entries.merged");
    for (std::size_t i = 1; i < metadata::History::changes_max + 10; ++i)
        ASSERT_TRUE(world[0].daemon().set_metadata({{"load", std::to_string(i)}}));
    ASSERT_TRUE(world[0].daemon().set_metadata({{"load", "last"}}));
    EXPECT_TRUE(knows(2, 0, {{"http", "8080"}, {"load", "last"}, {"zone", "a"}}));
    EXPECT_EQ(metric(0, "node.metadata.entries.merged") - merged, 10);
}

TEST_F(MetadataOfMembers, RefusesBadKeysValuesAndSizesAndChangesNothing) {
    ClusterDaemonHandle& node = world[0].daemon();
    EXPECT_THAT(node.set_metadata({{"a b", "1"}, {"ok", "1"}}).error().message(), HasSubstr("key \"a b\""));
    EXPECT_EQ(node.set_metadata({{"", "1"}}).error(), Errc::invalid_argument);
    EXPECT_EQ(node.set_metadata({{"k", "a\nb"}}).error(), Errc::invalid_argument);
    EXPECT_EQ(node.set_metadata({{"k", "\xff"}}).error(), Errc::invalid_argument);
    const std::size_t room = metadata_bytes_max - std::string_view{"http8080zoneak"}.size();
    EXPECT_THAT(node.set_metadata({{"k", std::string(room + 1, 'x')}}).error().message(),
                HasSubstr("at most 1024"));
    MemberMetadata many;
    for (std::size_t i = zone_a.size(); i <= metadata_keys_max; ++i) many[std::to_string(i)] = "x";
    EXPECT_EQ(node.set_metadata(many).error(), Errc::too_large);
    EXPECT_EQ(node.metadata_of(node.unique_address()), zone_a);

    ASSERT_TRUE(node.set_metadata({{"k", std::string(room, 'x')}}));
    EXPECT_TRUE(knows(1, 0, node.metadata_of(node.unique_address())));
    DaemonConfig config;
    config.metadata = {{"k", ""}};
    EXPECT_THAT(config.validate().error().message(), HasSubstr("setting metadata"));
}

TEST_F(MetadataOfMembers, CannotBeSetOnceTheNodeHasStopped) {
    world[0].daemon().leave();
    ASSERT_TRUE(world.run_until([&] { return world[0].stopped.has_value(); }));
    EXPECT_EQ(world[0].daemon().set_metadata({{"k", "v"}}).error(), Errc::closed);
    EXPECT_TRUE(knows(1, 0, {}));
}

class MetadataInALargerCluster : public testing::Test {
protected:
    static constexpr std::size_t size = 24;

    void start() {
        for (std::size_t node = 0; node < size; ++node) world.add_host();
        for (std::size_t node = 0; node < size; ++node) {
            ClusterDaemonHandle& daemon = world.start(node).daemon();
            observers.push_back(daemon.on_metadata([this, node](const MetadataChanged& event) {
                if (!event.metadata.empty()) heard[{node, event.member}].push_back(event.metadata.at("n"));
            }));
        }
        ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
        for (std::size_t node = 0; node < size; ++node) members.push_back(world[node].unique_address());
        world.network.run_for(40s); // until only the links of an idle cluster are open
    }
    void update(std::size_t node, int n) {
        ASSERT_TRUE(world[node].daemon().set_metadata({{"n", std::to_string(n)}}));
    }
    /// The nodes whose last report of `owner` is not `n`.
    std::vector<std::size_t> lacking(std::size_t owner, int n) {
        std::vector<std::size_t> nodes;
        for (std::size_t node = 0; node < size; ++node) {
            const std::vector<std::string>& reports = heard[{node, members[owner]}];
            if (reports.empty() || reports.back() != std::to_string(n)) nodes.push_back(node);
        }
        return nodes;
    }
    std::int64_t total(std::string_view name) {
        std::int64_t sum = 0;
        for (const SimNode* node : world.all()) sum += node->runtime->metrics().value(name);
        return sum;
    }

    std::map<std::pair<std::size_t, UniqueAddress>, std::vector<std::string>> heard;
    std::vector<UniqueAddress> members;
    World world;
    std::vector<Registration> observers;
};

TEST_F(MetadataInALargerCluster, AnUpdateByEachMemberOpensNoConnection) {
    start();
    const std::int64_t handshakes = total("transport.handshakes.done");
    for (std::size_t node = 0; node < size; ++node) update(node, 1);
    world.network.run_for(50ms);
    for (std::size_t node = 0; node < size; ++node) EXPECT_THAT(lacking(node, 1), IsEmpty()) << node;
    // A gossip round of the membership may dial meanwhile.
    EXPECT_LE(total("transport.handshakes.done") - handshakes, 4);
}

TEST_F(MetadataInALargerCluster, BurstsOfUpdatesArriveUnmerged) {
    start();
    for (int n = 1; n <= 200; ++n) {
        update(size - 1, n);
        if (n % 10 == 0) world.network.run_for(100ms);
    }
    for (std::size_t node = 0; node < size; ++node) {
        const std::vector<std::string>& reports = heard[{node, members.back()}];
        EXPECT_EQ(reports.size(), 200U) << node;
    }
}

TEST_F(MetadataInALargerCluster, AFrozenRootDelaysUpdatesOnlyUntilItIsUnreachable) {
    start();
    update(size - 1, 1);
    world.network.run_for(1s);
    world.cut({world.hosts[0]}, {world.hosts.begin() + 1, world.hosts.end()});
    update(size - 1, 2);
    ASSERT_TRUE(world.run_until([&] { return world[size - 1].saw<UnreachableMember>(members[0]); }));
    world.network.run_for(100ms);
    EXPECT_THAT(lacking(size - 1, 2), ElementsAre(0));
}

TEST_F(MetadataInALargerCluster, TheLastUpdateBeforeALeaveArrives) {
    start();
    update(size - 1, 1);
    world.network.run_for(2ms);
    update(size - 1, 2);
    world[size - 1].daemon().leave();
    ASSERT_TRUE(world.run_until([&] { return world[size - 1].stopped.has_value(); }));
    EXPECT_THAT(lacking(size - 1, 2), IsEmpty());
    EXPECT_EQ(total("node.metadata.leaves.unconfirmed"), 0);
}

} // namespace
} // namespace muster::test
