// SPDX-License-Identifier: Apache-2.0
#include <muster/node/metadata.hpp>

#include "node/metadata/service.hpp"
#include "world.hpp"
#include <deque>
#include <gmock/gmock.h>

namespace muster::test {
namespace {

using metadata::Message;
using metadata::Table;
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
    void send(std::size_t from, std::size_t to, const std::string& bytes) {
        const Tell tell{
            .target_path = "/temp/ask/0", .manifest = metadata::manifest, .payload = payload_of(bytes)};
        ASSERT_EQ(world[from].daemon().tell(world[to].address(), tell), TellResult::Queued);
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

TEST_F(MetadataOfMembers, CostsNothingWhileNothingChanges) {
    world.network.run_for(5s);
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
    world.links->cut({world.hosts[0]}, {world.hosts[1], world.hosts[2]});
    ASSERT_TRUE(world[0].daemon().set_metadata({{"zone", "b"}}));
    world.network.run_for(1200ms);
    ASSERT_TRUE(world[0].daemon().set_metadata({{"zone", "c"}}));
    world.links->heal();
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

TEST_F(MetadataOfMembers, CoalescesAFloodOfUpdates) {
    const std::int64_t sent = metric(0, "node.metadata.messages.sent");
    for (int i = 1; i <= 10'000; ++i) {
        ASSERT_TRUE(world[0].daemon().set_metadata({{"load", std::to_string(i)}}));
        if (i % 10 == 0) world.network.run_for(1ms);
    }
    EXPECT_TRUE(knows(2, 0, {{"http", "8080"}, {"load", "10000"}, {"zone", "a"}}));
    EXPECT_LE(metric(0, "node.metadata.messages.sent") - sent, 2 * 12);
    EXPECT_TRUE(world.agree(world.all()));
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

TEST_F(MetadataOfMembers, IgnoresMalformedMessagesAndNonMembers) {
    auto config = world.config(3);
    config.daemon.cluster.seed_nodes.clear();
    world.start(3, config);
    const auto update = [&](std::size_t node, const MemberMetadata& pairs) {
        return Message{Message::Kind::Update, world[node].unique_address().uid(), 9, pairs}.encode();
    };
    const std::int64_t ignored = metric(1, "node.metadata.messages.ignored");
    send(0, 1, "junk");
    send(0, 1, update(0, {{"k", std::string(metadata_bytes_max, 'x')}}));
    send(0, 1, update(2, {{"k", "of another incarnation"}}));
    send(3, 1, update(3, {{"k", "of a non-member"}}));
    world.network.run_for(1s);
    EXPECT_EQ(metric(1, "node.metadata.messages.malformed"), 2);
    EXPECT_EQ(metric(1, "node.metadata.messages.ignored") - ignored, 2);
    EXPECT_TRUE(knows(1, 0, zone_a));
    EXPECT_TRUE(knows(1, 3, {}));
}

TEST_F(MetadataOfMembers, CannotBeSetOnceTheNodeHasStopped) {
    world[0].daemon().leave();
    ASSERT_TRUE(world.run_until([&] { return world[0].stopped.has_value(); }));
    EXPECT_EQ(world[0].daemon().set_metadata({{"k", "v"}}).error(), Errc::closed);
    EXPECT_TRUE(knows(1, 0, {}));
}

UniqueAddress table_node(int number) {
    return {Address::parse("akka.tcp://test@h:" + std::to_string(number)).value(), Uid{number}};
}

TEST(MetadataTable, ConvergesDespiteLossDuplicatesAndReordering) {
    const std::vector<Table::Listed> members{{table_node(1)}, {table_node(2)}, {table_node(3)}};
    for (std::uint64_t seed = 0; seed < 50; ++seed) {
        sim::Random random{seed};
        std::map<UniqueAddress, Table> tables;
        for (const auto& member : members) tables[member.node].set_members(member.node, members);
        std::vector<std::pair<UniqueAddress, Table::Send>> under_way;
        std::map<std::pair<UniqueAddress, UniqueAddress>, int> last_seen;
        Instant now{};
        for (int step = 1; step < 240; ++step, now += 1s) {
            const bool is_calm = step >= 200;
            for (auto& [node, table] : tables) {
                if (!is_calm && random.below(4) == 0) table.set_own({{"step", std::to_string(step)}});
                for (auto& send : table.take_sends(now)) under_way.emplace_back(node, std::move(send));
                for (const MetadataChanged& change : table.take_changes()) {
                    const int seen = std::stoi(change.metadata.at("step"));
                    ASSERT_GT(seen, std::exchange(last_seen[{node, change.member}], seen)) << "seed " << seed;
                }
            }
            for (auto& [from, send] : std::exchange(under_way, {})) {
                const auto fate = is_calm ? 0 : random.below(4); // delivered, repeated, delayed or lost
                if (fate < 2)
                    tables[send.to].on_message(from, Message::decode(send.message.encode()).value());
                if (fate == 1 || fate == 2) under_way.emplace_back(from, send);
            }
        }
        for (const auto& [node, table] : tables) {
            EXPECT_FALSE(table.next_send());
            for (const auto& [other, its] : tables)
                ASSERT_EQ(other == node ? table.own() : table.of(other), its.own()) << "seed " << seed;
        }
    }
}

TEST(MetadataTable, BacksOffFromAMemberThatNeverAcknowledges) {
    Table table;
    table.set_members(table_node(1), {{table_node(1)}, {table_node(2)}, {table_node(3), false}});
    std::size_t sent = 0;
    for (Instant now{}; now < Instant{100s}; now += 100ms) {
        table.set_own({{"at", std::to_string(now.time_since_epoch().count())}});
        for (const Table::Send& send : table.take_sends(now)) {
            EXPECT_EQ(send.to, table_node(2));
            EXPECT_FALSE(table.on_message(send.to, {Message::Kind::Acknowledgement, Uid{77}, 1}));
            ++sent;
        }
    }
    EXPECT_EQ(sent, 15U);
}

TEST(MetadataMessage, DecodesOnlyWhatItWouldEncode) {
    const Message good{Message::Kind::Update, Uid{-7}, 3, {{"a", "x=y"}, {"b/c", "ü, <i>"}}};
    ASSERT_EQ(Message::decode(good.encode()), good);
    sim::Random random{1};
    for (int round = 0; round < 5000; ++round) {
        std::string bytes = good.encode();
        bytes[random.below(bytes.size())] = static_cast<char>(random.below(256));
        if (random.below(2) == 0) bytes.resize(random.below(bytes.size()));
        const auto decoded = Message::decode(bytes);
        ASSERT_TRUE(!decoded || (decoded->encode() == bytes && metadata::check(decoded->metadata)));
    }
}

} // namespace
} // namespace muster::test
