// SPDX-License-Identifier: Apache-2.0
/// The routes of a node that has no shard group, and so no GroupReporter.
#include "http_client.hpp"

#include <array>
#include <boost/json/parse.hpp>
#include <gmock/gmock.h>
#include <set>

namespace muster::test {
namespace {

struct GrouplessCase {
    std::string_view method;
    std::string_view target;
    int status = 0;
    std::string_view body_part{};
    std::string_view form{};
};

constexpr std::string_view nobody_runs_it = "no member of this data center runs 'jars'";

constexpr auto groupless_cases = std::to_array<GrouplessCase>({
    {"GET", "/", 200},
    {"GET", "/alive", 200},
    {"GET", "/ready", 200},
    {"GET", "/startup", 200},
    {"GET", "/metrics", 200},
    {"GET", "/openapi.json", 200},
    {"GET", "/log-level", 200},
    {"PUT", "/log-level", 200, "WARNING", "level=warning"},
    {"PUT", "/cluster", 400, "Operation not supported", "operation=none"},
    {"PUT", "/cluster/bootstrap", 409, "no cluster was formed"},
    {"PUT", "/cluster/data-centers/x:1", 404, "x:1", "operation=down"},
    {"GET", "/cluster/decisions", 200},
    {"GET", "/cluster/members", 200},
    {"POST", "/cluster/members", 400, "'address' is missing"},
    {"GET", "/cluster/members/x:1", 404},
    {"PUT", "/cluster/members/x:1", 404, "not found", "operation=down"},
    {"DELETE", "/cluster/members/x:1", 404},
    {"GET", "/cluster/metadata", 200},
    {"GET", "/cluster/peers", 200},
    {"GET", "/cluster/problems", 200, R"({"problems":[]})"},
    {"GET", "/cluster/reachability", 200},
    {"GET", "/cluster/versions", 200},
    {"GET", "/cluster/why", 200},
    {"GET", "/cluster/workers", 200},
    {"GET", "/cluster/shards", 200, R"("types":[],"unanswered":[])"},
    {"GET", "/cluster/activity", 200,
     R"({"problems":[],"types":[],"busiest":[],"slowest":[],"stores":[],"unanswered":[]})"},
    {"GET", "/cluster/owner?type=jars&key=a", 404, nobody_runs_it},
    {"GET", "/cluster/entity?type=jars&key=a", 404, nobody_runs_it},
    {"PUT", "/cluster/entity", 404, nobody_runs_it, "type=jars&key=a&operation=stop"},
    {"GET", "/cluster/entity-keys?type=jars", 404, nobody_runs_it},
    {"GET", "/cluster/entity-failures?type=jars", 404, nobody_runs_it},
    {"PUT", "/cluster/entity-failures", 404, nobody_runs_it, "type=jars&messages=72:a"},
    {"GET", "/cluster/entity-shapes?type=jars", 404, nobody_runs_it},
    {"PUT", "/cluster/entity-shapes", 404, nobody_runs_it, "type=jars&operation=forget-shape&tag=1"},
});

TEST(WithoutShardGroups, EveryRouteAnswers) {
    ManagedWorld world(2);
    std::set<std::string> asked{"/cluster/domain-events"}; // its response never ends
    for (const GrouplessCase& one : groupless_cases) {
        EXPECT_THAT(world.ask(get(one.target, ManagedWorld::write_token, one.method, one.form)),
                    testing::Pair(one.status, testing::HasSubstr(std::string{one.body_part})))
            << one.method << ' ' << one.target;
        asked.emplace(one.target.substr(0, std::min(one.target.find('?'), one.target.find("x:1"))));
    }

    const boost::json::value document = boost::json::parse(world.ask(get("/openapi.json")).second);
    for (const auto& path : document.at("paths").as_object())
        EXPECT_THAT(asked, testing::Contains(std::string{path.key().substr(0, path.key().find('{'))}));
}

TEST(WithoutShardGroups, MetricsNameFailingRecipientsButNoTypeOrStore) {
    ManagedWorld world(2);
    world[0].daemon().async_ask(world[1].address(), {.target_path = "/user/nobody"}, 1s,
                                [](const result<Answer>&) {});
    world.network.run_for(2s);

    const std::string metrics = world.ask(get("/metrics", ManagedWorld::write_token)).second;
    EXPECT_THAT(metrics, testing::HasSubstr("\nmuster_recipient_failed_asks_total{"));
    for (const char* const front : {"\nmuster_type_", "\nmuster_store_", "\nmuster_sharding_"})
        EXPECT_THAT(metrics, testing::Not(testing::HasSubstr(front)));
}

} // namespace
} // namespace muster::test
