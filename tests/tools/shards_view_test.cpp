// SPDX-License-Identifier: Apache-2.0
#include "tools/muster/shards_view.hpp"

#include <boost/json/parse.hpp>
#include <gtest/gtest.h>

namespace muster::tools {
namespace {

TEST(ShardsView, ShowsEachNodesShareAndWhatIsMissing) {
    const auto shards = boost::json::parse(R"({"types":[
      {"name":"accounts","dataCenter":"default","count":10,"running":7,"nodes":[
        {"node":"x://s@a:1","host":true,"count":10,"shards":7,"suspended":0,"entities":512,"bufferedBytes":0},
        {"node":"x://s@b:1","host":false,"count":10,"shards":0,"suspended":0,"entities":0,"bufferedBytes":96},
        {"node":"x://s@c:1","host":true,"count":12,"shards":0,"suspended":0,"entities":0,"bufferedBytes":0}
      ]}], "unanswered":["x://s@d:1"]})");
    EXPECT_EQ(shards_view(shards, false),
              "accounts: 7 of 10 shards running\n"
              "NODE  SHARDS  SUSPENDED  ENTITIES  BUFFERED BYTES  KIND\n"
              "a:1   7       0          512       0               host\n"
              "b:1   0       0          0         96              proxy\n"
              "c:1   0       0          0         0               started with 12 shards\n"
              "no response from d:1\n");
}

TEST(ActivityView, ShowsTheWorstProblemOfEachKindAndKeysAsText) {
    const auto activity = boost::json::parse(R"({"problems":[
      {"cause":"Slow key","name":"lots","text":"a\u001b"},{"cause":"Slow key","name":"lots","text":"b"}],
      "slowest":[{"name":"lots","key":"a\u001b","message":"bid","turnRate":4.96E0,"turnMsMax":2.004E2,
                  "waitMsMax":0E0,"node":"x://s@a:1"}]})");
    EXPECT_EQ(activity_view(activity, false),
              "SLOWEST KEY  TYPE  MESSAGE  TURNS/S  MAX MS  WAIT MS  HOST\n"
              "a?           lots  bid      5        200     0        a:1\n\n");
    EXPECT_EQ(activity_view({}, false), "");
}

TEST(OwnerView, TellsARunningShardFromOneThatIsCutOffOrRunsNowhere) {
    const auto view = [](const std::string& more) {
        return owner_view(boost::json::parse(R"({"type":"a\u001b","shard":7)" + more + "}"), false);
    };
    EXPECT_EQ(view(R"(,"owner":"x://s@b:1","reachable":true)"), "shard 7 of a? runs on b:1\n");
    EXPECT_EQ(view(R"(,"owner":"x://s@b:1","reachable":false)"),
              "shard 7 of a? belongs to b:1, which is unreachable\n");
    EXPECT_EQ(view(""), "shard 7 of a? has no owner\n");
}

TEST(ShardsView, CannotSteerTheTerminal) {
    const auto shards = boost::json::parse(R"({"types":[{"name":"\u001b[2J"},7],"unanswered":["\u001b"]})");
    EXPECT_EQ(shards_view(shards, false).find('\x1b'), std::string::npos);
    EXPECT_EQ(shards_view(nullptr, false), "no member reports shards\n");
}

} // namespace
} // namespace muster::tools
