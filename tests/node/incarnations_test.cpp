// SPDX-License-Identifier: Apache-2.0
// What a restarted process gets from its peers, and what it must not get (internals/incarnations.md).
#include "node/messaging/watches/actor_watches.hpp"
#include <gtest/gtest.h>
#include <muster/sharding/shard_group.hpp>
#include <muster/sharding/topics.hpp>
#include <muster/sim/world.hpp>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

void discard_tell(const Delivery&) {}

/// Three members without a resolver, so a dead one stays a member.
class Successor : public testing::Test {
protected:
    void SetUp() override {
        world.start_all();
        ASSERT_TRUE(world.run_until_agreed(30s));
    }
    sim::WorldOptions options() {
        sim::WorldOptions made{.nodes = 3, .check = false};
        made.config.daemon.sbr.reset();
        made.config.transport.session_timeout = 4s;
        made.configure = [this](std::size_t, RemoteAdapterConfig& config) {
            if (!joins) config.daemon.cluster.seed_nodes.clear();
        };
        made.application = [](std::size_t, ClusterRemoteAdapter&) { return std::make_shared<Program>(); };
        return made;
    }
    struct Program {
        std::optional<Topics> topics;
        std::optional<ShardGroup> group;
        std::vector<Registration> held;
    };
    Program& program(std::size_t at) { return world[at].program<Program>(); }
    ClusterDaemonHandle& node(std::size_t at) { return world[at].daemon(); }
    std::int64_t metric(std::size_t at, std::string_view name) {
        return world[at].runtime->metrics().value(name);
    }

    void start_topics() {
        for (std::size_t i = 0; i < world.size(); ++i)
            program(i).topics.emplace(Topics::start(node(i)).value());
        world.run_for(1s);
    }
    /// Node 1 restarts and does not join, so the others go on sending to its predecessor.
    void replace_unnoticed() {
        joins = false;
        world.start(1);
        node(1).dispatcher().on_dead_letter([this](const Delivery&) { ++arrived; });
        world.run_for(100ms);
    }
    void count_arrivals(const std::string& path, std::string_view manifest) {
        const auto count = [this, manifest](const Delivery& tell) {
            arrived += tell.manifest() == manifest ? 1 : 0;
        };
        program(1).held.push_back(node(1).receive(path, count).value());
    }
    void expect_only_drops() {
        world.run_for(10s);
        EXPECT_EQ(arrived, 0);
        EXPECT_GT(metric(1, "node.tells.dropped.other_incarnation"), 0);
    }
    /// Node 1 watches a new handler of node 2.
    Registration watched_handler(const std::string& path) {
        Registration handler = node(2).receive(path, discard_tell).value();
        program(1).held.push_back(
            node(1).watch(world[2].node->actor(path), [this](ActorFate) { ++notices; }));
        world.run_for(500ms);
        return handler;
    }

    bool joins = true;
    int arrived = 0;
    int notices = 0;
    sim::World world{options()};
};

TEST_F(Successor, GetsOnlyTheNoticesOfItsOwnWatches) {
    Registration earlier = watched_handler("/user/earlier");
    // Without a session, node 2 keeps the watch until it quarantines the predecessor.
    world.reset_connections(1, 2);
    world.run_for(2s);
    world.leave(1);
    ASSERT_TRUE(world.run_until([&] { return !world[1].running(); }, 30s));
    world.run_for(2s);
    world.start(1);
    ASSERT_TRUE(world.run_until_agreed(30s));
    Registration later = watched_handler("/user/later");

    earlier.end();
    world.run_for(10s);
    EXPECT_EQ(notices, 0);
    EXPECT_GT(metric(1, "node.tells.dropped.other_incarnation"), 0);
    later.end();
    world.run_for(1s);
    EXPECT_EQ(notices, 1);
}

TEST_F(Successor, IgnoresANoticeForItsPredecessor) {
    const Registration handler = watched_handler("/user/living");
    const std::string notice = WatchMessage{WatchMessage::Kind::Ended, 1}.encode();
    ASSERT_EQ(node(2).tell(world[1].node->actor(watch_path), text(notice)), TellResult::Queued);
    world.run_for(1s);
    EXPECT_EQ(notices, 0);
}

TEST_F(Successor, GetsNoWatchOnItsPredecessor) {
    replace_unnoticed();
    const Registration watch = node(0).watch(world[1].node->actor("/user/x"), [](ActorFate) {});
    expect_only_drops();
}

TEST_F(Successor, GetsNoTopicUpdateForItsPredecessor) {
    start_topics();
    replace_unnoticed();
    count_arrivals("/temp/ask/muster/topics", "update2");
    const Registration subscription = program(0).topics->subscribe("news", discard_tell).value();
    expect_only_drops();
}

TEST_F(Successor, GetsNoSegmentOfItsPredecessorsShardGroup) {
    const ShardHost host{.begin = [](const ShardStart&) {},
                         .end = [](std::size_t) { return std::string{}; },
                         .receive = [](std::size_t, std::string_view, const Delivery&) {}};
    for (std::size_t i = 0; i < world.size(); ++i)
        program(i).group.emplace(ShardGroup::start(node(i), {.name = "test", .count = 6}, host).value());
    world.run_for(3s);
    world.power_off(1);
    replace_unnoticed();
    count_arrivals("/temp/ask/muster/shards/test", "segment");
    world.run_for(3s);
    program(2).group.reset();
    expect_only_drops();
}

using LostTopicUpdate = Successor;

TEST_F(LostTopicUpdate, IsRepeatedWhenItsSessionEnds) {
    start_topics();
    world.partition({1});
    const Registration subscription = program(0).topics->subscribe("news", discard_tell).value();
    world.reset_connections(0, 1);
    ASSERT_TRUE(world.run_until([&] { return metric(0, "transport.sessions.own_tells_dropped") > 0; }, 10s));
    world.heal();
    EXPECT_TRUE(world.run_until([&] { return program(1).topics->subscribing_nodes("news") == 1; }, 5s));
}

} // namespace
} // namespace muster::test
