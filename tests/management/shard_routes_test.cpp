// SPDX-License-Identifier: Apache-2.0
#include "http_client.hpp"

#include "node/messaging/asks/asks.hpp"
#include "wire/service_path.hpp"
#include "wire/shard_report.hpp"
#include <boost/json/parse.hpp>
#include <gmock/gmock.h>
#include <muster/sharding/actors.hpp>
#include <muster/sharding/entities.hpp>
#include <muster/sharding/memory_entity_store.hpp>
#include <muster/version.hpp>

namespace muster::test {
namespace {

boost::json::value shards_of(ManagedWorld& world) {
    const auto [status, body] = world.ask(get("/cluster/shards"));
    EXPECT_EQ(status, 200);
    return boost::json::parse(body);
}

struct Knock {
    static constexpr auto manifest = "knock";
};
struct Door : Actor<Door, Knock> {
    void on(Knock /*message*/) {}
};
struct Porter : Actor<Porter, Knock> {
    void on(Knock message) { actors<Door>().tell(key(), message).value(); }
};

std::pair<int, std::string> readiness_after(ManagedWorld& world, Duration time) {
    world.network.run_for(time);
    EXPECT_EQ(world.ask(get("/alive")).first, 200);
    return world.ask(get("/ready", ManagedWorld::write_token));
}

TEST(Probes, AHostWithAnotherDatabaseIsNotReady) {
    ManagedWorld world(2);
    const auto start = [&world](std::size_t node) {
        return Actors<Door>::start(world[node].daemon(),
                                   {.name = "doors", .store = std::make_shared<MemoryEntityStore>()})
            .value();
    };
    const auto first = start(1);
    EXPECT_EQ(readiness_after(world, 1s).first, 200);
    const auto second = start(0);
    EXPECT_THAT(readiness_after(world, 1s), testing::Pair(500, testing::HasSubstr("another database")));
}

TEST(Probes, AHostIsNotReadyBeforeItHasStartedTheTypeThatItsEntitiesCall) {
    ManagedWorld world(2);
    const auto doors = Actors<Door>::start(world[1].daemon(), {.name = "doors"}).value();
    const auto porters = Actors<Porter>::start(world[1].daemon(), {.name = "porters"}).value();
    EXPECT_EQ(readiness_after(world, 1s).first, 200);
    const auto early = Actors<Porter>::start(world[0].daemon(), {.name = "porters"}).value();
    EXPECT_THAT(readiness_after(world, 5s), testing::Pair(500, testing::HasSubstr("Door")));
    const auto late = Actors<Door>::start_proxy(world[0].daemon(), {.name = "doors"}).value();
    EXPECT_EQ(readiness_after(world, 1s).first, 200);
}

TEST(ShardsRoute, IsEmptyWithoutShardsAndLeavesTheSinksAlone) {
    ManagedWorld world(3);
    const auto shards = shards_of(world);
    EXPECT_TRUE(shards.at("types").as_array().empty());
    EXPECT_TRUE(shards.at("unanswered").as_array().empty());
    for (const SimNode* node : world.all()) EXPECT_TRUE(node->sink->empty());
}

TEST(ShardsRoute, ShowsTheWholeClusterOnANodeWithoutShards) {
    struct Mute final : Entity {
        void receive(const Delivery&) override {}
    };
    ManagedWorld world(4);
    const ShardGroupOptions options{.name = "accounts", .count = 20};
    const EntityHost host{.create = [](const EntityStart&) { return std::make_unique<Mute>(); }};
    const std::array types{Entities::start(world[1].daemon(), options, host).value(),
                           Entities::start(world[2].daemon(), options, host).value(),
                           Entities::start_proxy(world[3].daemon(), options).value()};
    const auto orphan = Entities::start_proxy(world[3].daemon(), {.name = "orphan"}).value();
    for (int key = 0; key < 50; ++key) types[2].tell(std::to_string(key), {});
    orphan.tell("key", {});
    world.run_until([] { return false; }, 3s);

    const auto shards = shards_of(world);
    const auto& accounts = shards.at("types").at(0);
    EXPECT_EQ(accounts.at("name"), "accounts");
    EXPECT_EQ(accounts.at("count"), 20);
    EXPECT_EQ(accounts.at("running"), 20);
    std::int64_t entities = 0;
    for (std::size_t i = 0; i < types.size(); ++i) {
        const auto& node = accounts.at("nodes").at(i);
        EXPECT_EQ(node.at("node").as_string(), world[i + 1].address().to_string());
        EXPECT_EQ(node.at("host"), i < 2);
        EXPECT_EQ(node.at("shards"), types[i].group().status().running.size());
        entities += node.at("entities").as_int64();
    }
    EXPECT_EQ(entities, 50);
    EXPECT_EQ(shards.at("types").at(1).at("running"), 0);
    EXPECT_GT(shards.at("types").at(1).at("nodes").at(0).at("bufferedBytes").as_int64(), 0);
}

TEST(ShardsRoute, NamesMembersThatAreSilentOrMalformed) {
    ManagedWorld world(3);
    const std::string path{sharding::report_path};
    const auto silent = world[1].daemon().receive(path, [](const Delivery&) {}).value();
    const auto odd =
        world[2].daemon().receive(path, [](const Delivery& d) { d.reply(text("1 2\n")); }).value();
    const boost::json::array expected{world[1].address().to_string(), world[2].address().to_string()};
    EXPECT_EQ(shards_of(world).at("unanswered"), expected);
}

TEST(ShardsRoute, AsksTheMembersOnceForRequestsInQuickSuccession) {
    ManagedWorld world(2);
    int asked = 0;
    const auto count = [&](const Delivery& ask) {
        ++asked;
        ask.reply({});
    };
    const auto counter = world[1].daemon().receive(std::string{sharding::report_path}, count).value();
    for (int i = 0; i < 3; ++i) shards_of(world);
    EXPECT_EQ(asked, 1);
    world.run_until([] { return false; }, 250ms);
    shards_of(world);
    EXPECT_EQ(asked, 2);
}

struct Inert final : Entity {
    void receive(const Delivery&) override {}
};

TEST(OwnerRoute, FindsTheMemberThatRunsAKeyFromANodeWithoutTheType) {
    ManagedWorld world(4);
    const EntityHost host{.create = [](const EntityStart&) { return std::make_unique<Inert>(); }};
    const std::array types{Entities::start(world[1].daemon(), {.name = "a/b c"}, host).value(),
                           Entities::start(world[2].daemon(), {.name = "a/b c"}, host).value()};
    const auto other = Entities::start_proxy(world[3].daemon(), {.name = "orphan"}).value();
    world.run_until([] { return false; }, 3s);
    const auto look_up = [&](const std::string& query) {
        return boost::json::parse(world.ask(get("/cluster/owner?" + query)).second);
    };
    std::string key_on_first;
    for (int number = 0; number < 20; ++number) {
        const std::string key = std::to_string(number);
        const std::size_t shard = types[0].group().shard_of("k\n" + key);
        const auto found = look_up("type=a%2Fb+c&key=k%0A" + key);
        EXPECT_EQ(found.at("shard"), shard);
        EXPECT_EQ(found.at("owner").as_string(),
                  world[types[0].group().runs(shard) ? 1 : 2].address().to_string());
        EXPECT_EQ(found.at("reachable"), true);
        if (types[0].group().runs(shard)) key_on_first = key;
    }
    const auto binary = look_up("type=a%2Fb+c&key=Jos%E9%00%FF");
    EXPECT_EQ(binary.at("shard"), types[0].group().shard_of(std::string_view{"Jos\xe9\0\xff", 6}));
    EXPECT_TRUE(binary.at("key").as_string().starts_with("Jos\uFFFD"));
    EXPECT_FALSE(look_up("type=orphan").as_object().contains("owner"));
    EXPECT_EQ(world.ask(get("/cluster/owner?type=unknown")).first, 404);

    world.cut({world.hosts[1]}, {world.hosts[0], world.hosts[2], world.hosts[3]});
    ASSERT_TRUE(world.run_until([&] {
        return !world[0].snapshot().state->latest().reachability().is_reachable(
            world[1].daemon().unique_address());
    }));
    EXPECT_EQ(look_up("type=a%2Fb+c&key=k%0A" + key_on_first).at("reachable"), false);
    EXPECT_EQ(world.ask(get("/cluster/owner?type=unknown")).first, 503);
}

TEST(OwnerRoute, RefusesAMissingTypeAndAnOversizedKey) {
    ManagedWorld world(1);
    for (const std::string& query :
         {std::string{"key=a"}, std::string{"type=a%0Ab"}, "type=a&key=" + std::string(1025, 'k')})
        EXPECT_EQ(world.ask(get("/cluster/owner?" + query)).first, 400) << query;
}

TEST(OwnerReply, ToleratesFurtherLinesAndRejectsCutText) {
    const sharding::KeyOwner owner{7, Address::remote("akka.tcp", "t", "h", 1)};
    const std::string encoded = encode_owner(owner);
    EXPECT_EQ(sharding::decode_owner(encoded + "more\n"), owner);
    EXPECT_EQ(sharding::decode_owner("7 \n"), sharding::KeyOwner{7});
    for (std::size_t length = 0; length < encoded.size(); ++length)
        EXPECT_FALSE(sharding::decode_owner(encoded.substr(0, length))) << length;
    EXPECT_FALSE(sharding::decode_owner("7 nowhere\n"));
}

TEST(VersionsRoute, AsksEachIncarnationUntilItHasReplied) {
    ManagedWorld world(4);
    int asked = 0;
    const auto reply_late = [&](const Delivery& ask) {
        if (++asked > 1) ask.reply(text("9.8.7"));
    };
    const auto newer = world[2].daemon().receive(std::string{version_path}, reply_late).value();
    const auto versions = [&] {
        return boost::json::parse(world.ask(get("/cluster/versions")).second).at("members").as_array();
    };
    const auto first = versions();
    for (const std::size_t node : {0U, 1U, 3U}) {
        EXPECT_EQ(first.at(node).at("node").as_string(), world[node].address().to_string());
        EXPECT_EQ(first.at(node).at("musterVersion").as_string(), version());
        EXPECT_EQ(first.at(node).at("appVersion"), "0.0.0");
    }
    EXPECT_FALSE(first.at(2).as_object().contains("musterVersion"));
    for (int i = 0; i < 3; ++i) EXPECT_EQ(versions().at(2).at("musterVersion"), "9.8.7");
    EXPECT_EQ(asked, 2);
    for (const SimNode* node : world.all()) EXPECT_TRUE(node->sink->empty());
}

TEST(MetadataRoute, ShowsTheMetadataOfEveryMember) {
    ManagedWorld world(2);
    ASSERT_TRUE(world[1].daemon().set_metadata({{"zone", "\"a\" <b>"}}));
    world.network.run_for(1s);
    const auto members = boost::json::parse(world.ask(get("/cluster/metadata")).second).at("members");
    EXPECT_EQ(members.at(0).at("metadata"), boost::json::object{});
    EXPECT_EQ(members.at(1).at("node").as_string(), world[1].address().to_string());
    EXPECT_EQ(members.at(1).at("metadata").at("zone"), "\"a\" <b>");
}

TEST(ShardReport, ToleratesFurtherNumbersAndRejectsCutText) {
    const std::vector<sharding::TypeReport> types{{"1 a b", true, 100, 33, 1, 7000, 96}};
    const std::string encoded = encode_report(types);
    EXPECT_EQ(sharding::decode_report(encoded), types);
    EXPECT_EQ(sharding::decode_report("1 100 33 1 7000 96 5 \t1 a b\n"), types);
    for (std::size_t length = 1; length < encoded.size(); ++length)
        EXPECT_FALSE(sharding::decode_report(encoded.substr(0, length))) << length;
    EXPECT_FALSE(sharding::decode_report("1 100 \tname\n"));
}

} // namespace
} // namespace muster::test
