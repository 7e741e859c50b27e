// SPDX-License-Identifier: Apache-2.0
/// The routes of `muster entity shapes`, `forget-shape` and `assume-shape`.
#include "http_client.hpp"

#include "entities/runtime/common/records.hpp"
#include "wire/shape.hpp"
#include <boost/json.hpp>
#include <gmock/gmock.h>
#include <muster/sharding/actors.hpp>
#include <muster/sharding/memory_entity_store.hpp>

namespace muster::test {
namespace {

struct Mile {
    static constexpr auto manifest = "mile";
};
struct Odometer : DurableActor<Odometer, Mile> {
    void on(Mile /*message*/) { ++state; }
    long state = 0;
};

/// The store has an untagged row, and the shape of a withdrawn release.
struct ShapeRoutes : testing::Test {
    ShapeRoutes() {
        put_row("muster.shapes", "odometers", sharding::encode_record(sharding::ShapeRecord{{"f64"}}));
        put_row("odometers", "old", "bytes");
    }
    void put_row(const std::string& type, const std::string& key, std::string bytes) {
        const auto state = world[0].daemon().snapshot().state;
        const StoreScope scope{state->self.address().system, state->self_data_center, type};
        const KeyClaim claim{std::make_shared<const StoreScope>(scope), key, {}};
        store->load(claim, [](const result<StoredState>& loaded) { loaded.value(); });
        store->save(claim, 1, std::move(bytes), [](const result<void>& saved) { saved.value(); });
    }
    Actors<Odometer> host_on(std::size_t node, bool is_forced) {
        auto started = Actors<Odometer>::start(
            world[node].daemon(),
            {.name = "odometers", .store = store, .allows_incompatible_states = is_forced});
        world.network.run_for(2s);
        return std::move(started).value();
    }
    std::pair<int, std::string> look(const std::string& query) {
        return world.ask(get("/cluster/entity-shapes?" + query, ManagedWorld::write_token));
    }
    std::pair<int, std::string> put(const std::string& form,
                                    std::string_view token = ManagedWorld::write_token) {
        return world.ask(get("/cluster/entity-shapes", token, "PUT", form));
    }

    const std::string own_tag = std::to_string(wire::tag_of_shape("i64"));
    const std::string withdrawn_tag = std::to_string(wire::tag_of_shape("f64"));
    ManagedWorld world{2};
    std::shared_ptr<MemoryEntityStore> store = std::make_shared<MemoryEntityStore>();
};

TEST_F(ShapeRoutes, ANodeThatIsNoHostGetsTheListFromAnOwner) {
    const auto odometers = host_on(1, true);
    odometers.tell("new", Mile{}).value();
    world.network.run_for(1s);
    const auto list = boost::json::parse(look("type=odometers").second);
    EXPECT_EQ(list.at("answeredBy").as_string(), world[1].address().to_string());
    EXPECT_EQ(list.at("untagged"),
              boost::json::parse(R"({"rows":1,"assumed":true,"tag":")" + withdrawn_tag + "\"}"));
    EXPECT_EQ(list.at("shapes").at(0).at("rows"), 0);
    EXPECT_THAT(list.at("shapes").at(0).at("misfit").as_string().c_str(),
                testing::HasSubstr("written as f64"));
    EXPECT_EQ(list.at("shapes").at(1),
              boost::json::parse(R"({"rows":1,"recorded":true,"own":true,"shape":"i64","tag":")" + own_tag +
                                 "\"}"));
}

TEST_F(ShapeRoutes, TheyRepairAClusterWhoseOnlyHostIsRefused) {
    const auto odometers = host_on(0, false);
    EXPECT_THAT(world.ask(get("/ready", ManagedWorld::write_token)),
                testing::Pair(500, testing::HasSubstr("written as f64")));
    EXPECT_THAT(world.ask(get("/cluster/why", ManagedWorld::write_token)),
                testing::Pair(200, testing::ContainsRegex("hostObstacles.*written as f64")));
    EXPECT_THAT(look("type=odometers"), testing::Pair(200, testing::HasSubstr(own_tag)));
    const std::string assume = "type=odometers&operation=assume-shape&tag=" + own_tag;
    EXPECT_EQ(put(assume, "").first, 401);
    EXPECT_EQ(put(assume).first, 200);
    EXPECT_EQ(put("type=odometers&operation=forget-shape&tag=" + withdrawn_tag).first, 200);
    world.network.run_for(10s);
    EXPECT_EQ(world.ask(get("/ready", ManagedWorld::write_token)).first, 200);
    EXPECT_THAT(look("type=odometers").second, testing::Not(testing::HasSubstr(withdrawn_tag)));
}

TEST_F(ShapeRoutes, BadRequestsNameTheirCause) {
    const auto odometers = host_on(0, true);
    const auto is_bad = [](const char* text) { return testing::Pair(400, testing::HasSubstr(text)); };
    EXPECT_THAT(look("type=odometers&from=x"), is_bad("from"));
    EXPECT_THAT(look(""), is_bad("type"));
    EXPECT_THAT(put("type=odometers&operation=erase&tag=1"), is_bad("operation"));
    EXPECT_THAT(put("type=odometers&operation=assume-shape&tag=1"), is_bad("no shape with this tag"));
    EXPECT_EQ(look("type=unknown").first, 404);
}

} // namespace
} // namespace muster::test
