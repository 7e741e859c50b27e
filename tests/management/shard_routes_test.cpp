// SPDX-License-Identifier: Apache-2.0
#include "http_client.hpp"

#include "sharding/report.hpp"
#include <boost/json/parse.hpp>
#include <muster/sharding/entities.hpp>

namespace muster::test {
namespace {

boost::json::value shards_of(ManagedWorld& world) {
    const auto [status, body] = world.ask(get("/cluster/shards"));
    EXPECT_EQ(status, 200);
    return boost::json::parse(body);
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
