// SPDX-License-Identifier: Apache-2.0
/// What the command line makes of its arguments and of a node's answers.
#include "tools/muster/views.hpp"

#include "tools/muster/client.hpp"
#include "tools/muster/options.hpp"
#include "tools/muster/table.hpp"
#include "tools/muster/waiting.hpp"
#include <boost/json/parse.hpp>
#include <gmock/gmock.h>

namespace muster::tools {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

const boost::json::value two_members =
    boost::json::parse(R"({"selfNode":"akka.tcp://s@a:1","leader":"akka.tcp://s@a:1",
  "members":[{"node":"akka.tcp://s@a:1","nodeUid":"1","status":"Up","roles":["dc-default"]},
             {"node":"akka.tcp://s@b:22","nodeUid":"2","status":"Joining","roles":[]}],
  "unreachable":[{"node":"akka.tcp://s@b:22","observedBy":["akka.tcp://s@a:1"]}],"oldestPerRole":{}})");

TEST(Table, AlignsItsColumnsAndCannotSteerTheTerminal) {
    Table table({"A", "B"});
    table.add({"long text", "x"});
    table.add({"\xc3\xa9", "\x1b[2J\n\xc2\x9bz"});
    EXPECT_EQ(table.text(false), "A          B\nlong text  x\n\xc3\xa9          ?[2J??z\n");
}

TEST(MembersView, ShowsWhoAnswersLeadsAndIsUnreachable) {
    const std::string text = members_view(two_members, false);
    EXPECT_THAT(text, HasSubstr("a:1   Up       dc-default  answers, leader"));
    EXPECT_THAT(text, HasSubstr("b:22  Joining"));
    EXPECT_THAT(text, Not(HasSubstr("\x1b")));
    EXPECT_THAT(members_view(two_members, true), HasSubstr("\x1b[32mUp\x1b[0m"));
}

TEST(MembersView, HasAColumnForMetadataIfAnyMemberHasSome) {
    EXPECT_THAT(members_view(two_members, false), Not(HasSubstr("METADATA")));
    boost::json::value members = two_members;
    members.at("members").at(1).as_object()["metadata"] = {{"http", "80"}, {"zone", "\x1b[2J"}};
    EXPECT_THAT(members_view(members, false), HasSubstr("METADATA\n"));
    EXPECT_THAT(members_view(members, false), HasSubstr("http=80 zone=?[2J\n"));
}

TEST(MembersView, LetsNoValueChangeItsNeighbours) {
    boost::json::value members = two_members;
    members.at("members").at(1).as_object()["metadata"] =
        boost::json::parse(R"({"a": "1 b=2", "c": "x\u202ey\u200f\u2069\u061c\u2026", "d": "4"})");
    EXPECT_THAT(members_view(members, false), HasSubstr("a=\"1 b=2\" c=x?y???\u2026 d=4\n"));
}

TEST(MembersView, HidesMustersOwnRolesButMarksANonVotingMember) {
    boost::json::value members = two_members;
    members.at("members").at(1).as_object()["roles"] = {"a,b", "muster:failover", "muster:non-voting", "web"};
    const std::string text = members_view(members, false);
    EXPECT_THAT(text, HasSubstr("\"a,b\",web   non-voting"));
    EXPECT_THAT(text, Not(HasSubstr("muster:")));
}

TEST(Views, TakeAnythingThatANodeMaySay) {
    for (const char* const text :
         {"null", "[]", "7", "{}",
          R"({"members":3,"peers":[1],"rows":[null],"decisions":[{}],"settings":[[]]})"}) {
        const auto value = boost::json::parse(text);
        for (const auto view : {members_view, why_view, reachability_view, peers_view, decisions_view,
                                config_view, log_levels_view, event_view})
            EXPECT_NE(view(value, false), "");
        EXPECT_NE(status_view(value, value, false), "");
    }
}

TEST(Views, NameWhomANodeInNoClusterWaitsForAndTheAdviceOnce) {
    auto why = boost::json::parse(
        R"({"converged":false,"joinWait":{"reason":"no member replies","advice":"start them",
      "nodes":[{"node":"akka.tcp://s@b:2","reason":"it is terminating",
                "advice":"delete the pod","terminating":true}]}})");
    boost::json::array& nodes = why.at("joinWait").at("nodes").as_array();
    nodes.resize(1000, boost::json::parse(
                           R"({"node":"akka.tcp://s@c:3","reason":"it is silent","advice":"start them"})"));
    EXPECT_THAT(why_view(why, false), testing::StartsWith("in no cluster: no member replies\n"));
    for (const std::string& text : {why_view(why, false), status_view(nullptr, why, false)}) {
        EXPECT_THAT(text, HasSubstr("b:2: it is terminating; delete the pod\n"));
        EXPECT_THAT(text, HasSubstr("c:3: it is silent\n"));
        EXPECT_THAT(text, HasSubstr("990 more"));
        EXPECT_THAT(text, testing::EndsWith(" start them\n"));
    }
}

TEST(WhyView, SaysWhyTheNodeTakesNoShards) {
    const auto why =
        boost::json::parse(R"({"converged":true,"hostObstacles":["apply this: BEGIN; COMMIT;"]})");
    EXPECT_THAT(why_view(why, false), HasSubstr("this node takes no shards: apply this: BEGIN; COMMIT;\n"));
}

TEST(StatusView, CallsNoNodeWithoutMembersConverged) {
    const auto why_of_previous_release = boost::json::parse(R"({"converged":true})");
    EXPECT_THAT(status_view(nullptr, why_of_previous_release, false), HasSubstr("converged    no\n"));
}

TEST(WaitFor, HoldsOnlyWhenANodeHasAnswered) {
    const auto why = boost::json::parse(R"({"converged":false})");
    const auto holds = [&](const char* condition, const boost::json::value& seen = two_members) {
        return is_fulfilled(Condition::parse(condition).value(), seen, why);
    };
    EXPECT_TRUE(holds("up=a:1"));
    EXPECT_TRUE(holds("up=akka.tcp://s@a:1"));
    EXPECT_FALSE(holds("up=b:22"));
    EXPECT_FALSE(holds("gone=b:22"));
    EXPECT_TRUE(holds("gone=c:3"));
    EXPECT_FALSE(holds("gone=c:3", nullptr));
    EXPECT_FALSE(holds("members=2")) << "one of them is not Up";
    EXPECT_FALSE(holds("converged"));
    for (const char* const bad :
         {"", "up", "up=", "members=", "members=x", "members=3x", "converged=1", "else"})
        EXPECT_FALSE(Condition::parse(bad)) << bad;
}

TEST(WaitFor, ComparesAddressesAsValues) {
    for (const std::string name : {"B:22", "s@b:22", "S@B:022", "AKKA.TCP://s@b:22", "b.:22", " b:22\n"})
        EXPECT_FALSE(is_fulfilled(Condition::parse("gone=" + name).value(), two_members, {})) << name;
    for (const std::string name : {"b", "$(POD_NAME):22", "http://b:22", "b:22/user/x", "a:1,b:22"})
        EXPECT_FALSE(Condition::parse("gone=" + name)) << name;
    EXPECT_TRUE(check_cluster(Condition::parse("gone=s@c:3").value(), two_members));
    EXPECT_FALSE(check_cluster(Condition::parse("gone=other@b:22").value(), two_members));
    EXPECT_FALSE(check_cluster(Condition::parse("gone=pekko://s@b:22").value(), two_members));
}

TEST(MusterOptions, WatchEveryTwoSecondsUnlessToldOtherwise) {
    const auto watch = [](std::vector<const char*> args) -> std::int64_t {
        args.insert(args.begin(), "muster");
        const auto parsed = parse_muster_options(static_cast<int>(args.size()), args.data());
        const auto* const options = std::get_if<MusterOptions>(&parsed);
        return options != nullptr && options->watch ? options->watch->count() : -1;
    };
    EXPECT_EQ(watch({"members", "--watch"}), 2000);
    EXPECT_EQ(watch({"--watch", "members"}), 2000);
    EXPECT_EQ(watch({"members", "--watch", "--json"}), 2000);
    EXPECT_EQ(watch({"members", "--watch", "0.5"}), 500);
    EXPECT_EQ(watch({"--watch", "5", "members"}), 5000);
    EXPECT_EQ(watch({"members", "--watch=1m30s"}), 90'000);
    for (const char* const bad : {"0", "10ms", "2h", "5x"})
        EXPECT_EQ(watch({"members", "--watch", bad}), -1) << bad;
}

TEST(MusterOptions, GiveTheCommandWhatFollowsTheValueOfAFlag) {
    const auto parsed = [](std::vector<const char*> args) {
        args.insert(args.begin(), "muster");
        return std::get<MusterOptions>(parse_muster_options(static_cast<int>(args.size()), args.data()));
    };
    const MusterOptions leave = parsed({"leave", "--url", "http://a:1", "--url=http://b:1", "c:2"});
    EXPECT_THAT(leave.client.urls, ElementsAre("http://a:1", "http://b:1"));
    EXPECT_EQ(leave.argument, "c:2");
    const MusterOptions down = parsed({"--url", "a:1", "down", "--wait-for", "converged", "c:2", "--wait"});
    EXPECT_EQ(down.conditions.size(), 1U);
    EXPECT_EQ(down.argument, "c:2");
    EXPECT_TRUE(down.wait);
    EXPECT_EQ(parsed({"log-level", "--url", "a:1", "debug"}).argument, "debug");
    EXPECT_THAT(parsed({"events", "--type", "MemberUp", "--type", "MemberLeft"}).types,
                ElementsAre("MemberUp", "MemberLeft"));
}

TEST(MusterOptions, RefuseAValueThatAShellHasLeftEmpty) {
    const std::vector<std::vector<const char*>> lines{{"muster", "leave", ""},
                                                      {"muster", "leave", "--url=", "c:2"},
                                                      {"muster", "leave", "--url", "", "c:2"}};
    for (const auto& args : lines) {
        const auto parsed = parse_muster_options(static_cast<int>(args.size()), args.data());
        const auto* const early = std::get_if<MusterEarlyExit>(&parsed);
        ASSERT_TRUE(early && early->is_error) << args[2];
        EXPECT_THAT(early->output, HasSubstr("value is empty")) << args[2];
    }
}

TEST(MusterOptions, NameAMistypedCommand) {
    const std::vector<const char*> args{"muster", "--json", "membrs"};
    const auto parsed = parse_muster_options(static_cast<int>(args.size()), args.data());
    EXPECT_THAT(std::get<MusterEarlyExit>(parsed).output, HasSubstr("'membrs' is not a command"));
}

TEST(Url, TakesWhatPeopleWrite) {
    const auto parts = [](const char* text) {
        const auto url = parse_management_url(text);
        return url ? (url->tls ? "tls|" : "") + url->host + '|' + std::to_string(url->port) + '|' + url->base
                   : "bad";
    };
    EXPECT_EQ(parts("http://h:1/base/"), "h|1|/base");
    EXPECT_EQ(parts("https://h:1/base"), "tls|h|1|/base");
    EXPECT_EQ(parts("h"), "h|8558|");
    EXPECT_EQ(parts("[::1]:9"), "::1|9|");
    for (const char* const bad :
         {"", "http://", "https://", "ftp://h", "h:", "h:x", "[::1", "[::1]x", "http://:1"})
        EXPECT_EQ(parts(bad), "bad") << bad;
}

TEST(Views, WhyNamesAWithdrawalWithBothEndsOfItsLink) {
    const auto why = boost::json::parse(R"({"converged":true,"withdrawn":{"node":"akka.tcp://s@b:22",
        "types":["carts","users"],"brokenLinksTo":["akka.tcp://s@a:1"]}})");
    EXPECT_EQ(why_view(why, false),
              "converged\n  b:22 has withdrawn as a host: its link to a:1 broke; types: carts,users\n");
}

TEST(Views, AMemberOfALostDataCenterIsUnreachableWithoutAnObserver) {
    const auto members = boost::json::parse(R"({"members":[{"node":"akka.tcp://s@b:22","status":"Up"}],
        "unreachable":[{"node":"akka.tcp://s@b:22","observedBy":[]}]})");
    EXPECT_THAT(members_view(members, false), HasSubstr("its data center is out"));
    EXPECT_THAT(status_view(members, {}, false), HasSubstr("unreachable  1\n"));
}

TEST(Views, StatusListsRecentDowningsOfAConvergedCluster) {
    const auto why = boost::json::parse(R"({"converged":true,"recentDownings":[
        {"node":"akka.tcp://s@c:3","downedAt":"T3"},
        {"node":"akka.tcp://s@b:22","downedAt":"T1","backAt":"T2"},{},{},{},{},{}]})");
    const std::string text = status_view(two_members, why, false);
    EXPECT_THAT(text, HasSubstr("downed       c:3 at T3, not back\ndowned       b:22 at T1, back at T2\n"));
    EXPECT_THAT(text, HasSubstr("2 more"));
}

} // namespace
} // namespace muster::tools
