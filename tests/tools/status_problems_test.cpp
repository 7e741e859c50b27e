// SPDX-License-Identifier: Apache-2.0
#include "tools/muster/status_problems.hpp"

#include "tools/muster/answers.hpp"
#include <gtest/gtest.h>

namespace muster::tools {
namespace {

TEST(StatusProblems, AreAllThatThePageShowsInRed) {
    const auto activity = parsed(R"({"unanswered": ["x://s@d:1"], "problems": [
        {"cause": "Failing send", "name": "lots", "text": "a\u001b"},
        {"cause": "Failing send", "name": "lots", "text": "b"}]})");
    const auto shards = parsed(R"({"types": [{"name": "lots", "count": 10, "running": 7},
                                             {"name": "bids", "count": 10, "running": 10}]})");
    const auto workers = parsed(R"({"workers": [{"stuckForMs": 0}, {"stuckForMs": 6000, "stuckIn": "/x"}]})");
    EXPECT_EQ(status_problems_view(status_problems(activity, shards, workers), false),
              "problem      Failing send: lots  a?\n"
              "problem      Failing send: lots  b\n"
              "problem      Shards not running: lots  7 of 10 run\n"
              "problem      Stuck worker: 1  for 6 s in /x\n"
              "problem      No reply: d:1  its problems are unknown\n");
    EXPECT_EQ(status_problems_view(status_problems({}, {}, {}), false), "problems     none\n");
}

TEST(StatusProblems, IncludeFullAndStalledLoops) {
    const auto threads = parsed(R"({"workers": [], "loops": [
        {"name": "node", "load": 0.97, "full": true, "stalledForMs": 0},
        {"name": "0", "load": 0.95, "full": false, "stalledForMs": 0},
        {"name": "1", "load": 1, "full": true, "stalledForMs": 4000}]})");
    EXPECT_EQ(status_problems_view(status_problems({}, {}, threads), false),
              "problem      Full loop: node  97 % load; the log names the setting that helps\n"
              "problem      Stalled I/O loop: 1  for 4 s\n");
}

} // namespace
} // namespace muster::tools
