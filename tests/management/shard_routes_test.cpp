// SPDX-License-Identifier: Apache-2.0
#include "http_client.hpp"

#include "sharding/report.hpp"
#include <boost/json/parse.hpp>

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
