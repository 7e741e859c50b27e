// SPDX-License-Identifier: Apache-2.0
/// The queues that stay full, as /cluster/activity and /metrics show them.
#include "http_client.hpp"

#include "mailbox/backlog_monitor.hpp"
#include "node/node_internals.hpp"
#include "wire/service_path.hpp"
#include <boost/asio/io_context.hpp>
#include <boost/json/parse.hpp>
#include <gmock/gmock.h>
#include <muster/sharding/entities.hpp>
#include <muster/sharding/topics.hpp>

namespace muster::test {
namespace {

struct UnreadQuote {
    static constexpr auto manifest = "quote";
    int price = 0;
};

/// Node 0 serves the requests.
struct BacklogReport : testing::Test {
    BacklogReport() { pass(2s); }
    void pass(Duration time) { world.network.run_for(time); }
    ClusterDaemonHandle& node(std::size_t i) { return world[i].daemon(); }
    std::string problems(bool has_token = true) {
        const std::string route = "/cluster/activity";
        const auto report = boost::json::parse(
            world.ask(has_token ? get(route, ManagedWorld::write_token) : get(route)).second);
        std::string lines;
        for (const auto& one : report.at("problems").as_array()) {
            lines.append(one.at("cause").as_string()).append(": ").append(one.at("name").as_string());
            lines.append(" ").append(one.at("text").as_string()) += '\n';
        }
        return lines;
    }
    /// On an executor that does not run.
    MailboxOptions hung(MailboxOverflow overflow = MailboxOverflow::Backpressure) {
        return {.executor = executor.get_executor(), .tells_max = 4, .overflow = overflow};
    }
    Registration fill_mailbox(std::size_t on, const std::string& path) {
        auto handler = node(on)
                           .receive(
                               path, [](const Delivery&) {}, hung(MailboxOverflow::Reject))
                           .value();
        for (int i = 0; i < 10; ++i) node(1 - on).tell(node(on).address(), {.target_path = path});
        return handler;
    }

    boost::asio::io_context executor;
    ManagedWorld world{2, ManagedWorld::with_writes(), 2};
};

TEST_F(BacklogReport, NamesAMailboxOfAMemberWithoutEntitiesOnlyWithAToken) {
    Registration handler = fill_mailbox(1, "/user/alice");
    pass(7s);
    const std::string figures = " on [^ ]+ for [0-9] s: 4 messages, 1 KiB waiting, 6 dropped\n";
    EXPECT_THAT(problems(), testing::MatchesRegex("Full mailbox: /user/alice" + figures));
    EXPECT_THAT(problems(false), testing::MatchesRegex("Full mailbox: .its name needs a token." + figures));
    handler.end();
    pass(5s);
    EXPECT_EQ(problems(), "");
}

TEST_F(BacklogReport, NamesOnlyShardsLanesAndDeadlocksWithoutAToken) {
    using Kind = muster::detail::Backlog::Kind;
    const NodeInternals services{node(1)};
    for (int second = 0; second < 7; ++second) {
        for (const Kind kind :
             {Kind::Deadlock, Kind::Mailbox, Kind::Topic, Kind::Shard, Kind::Lane, Kind::Recipient})
            services.messenger().backlogs().add({.kind = kind, .name = "queue"});
        pass(1s);
    }
    for (const std::string cause : {"Full shard", "Full lane", "Likely deadlock"})
        EXPECT_THAT(problems(false), testing::HasSubstr(cause + ": queue "));
    for (const std::string cause : {"Full mailbox", "Full topic", "Paused recipient"}) {
        EXPECT_THAT(problems(false), testing::HasSubstr(cause + ": (its name needs a token) "));
        EXPECT_THAT(problems(), testing::HasSubstr(cause + ": queue "));
    }
    for (const std::string_view token : {ManagedWorld::write_token, std::string_view{}})
        EXPECT_THAT(world.ask(get("/cluster/activity", token)).second,
                    testing::Not(testing::HasSubstr("publicName")));
}

TEST_F(BacklogReport, ShowsANameWithoutATokenOnlyIfItsNodeCallsItPublic) {
    const auto report = [](const Delivery& ask) {
        ask.reply(text(R"({"problems":[
            {"cause":"Full mailbox","name":"/user/bob","text":"a","waitingBytes":1},
            {"cause":"Full lane","name":"/user/alice","text":"b","waitingBytes":1,"publicName":0},
            {"cause":"New cause","name":"network","text":"c","waitingBytes":1,"publicName":1}]})"));
    };
    const Registration peer = node(1).receive(std::string{activity_path}, report).value();
    EXPECT_EQ(problems(false), "Full mailbox: (its name needs a token) a\n"
                               "Full lane: (its name needs a token) b\n"
                               "New cause: network c\n");
    EXPECT_EQ(problems(), "Full mailbox: /user/bob a\nFull lane: /user/alice b\nNew cause: network c\n");
}

TEST_F(BacklogReport, SumsUpWhatItDoesNotNameAndHasMetricsForAll) {
    std::vector<Registration> handlers;
    handlers.reserve(20);
    for (int i = 0; i < 20; ++i) handlers.push_back(fill_mailbox(0, "/user/" + std::to_string(i)));
    pass(7s);
    EXPECT_EQ(std::ranges::count(problems(), '\n'), 6);
    EXPECT_THAT(problems(), testing::ContainsRegex("Full mailbox: 15 more [^\n]* 90 dropped"));
    const std::string metrics = world.ask(get("/metrics")).second;
    EXPECT_THAT(metrics, testing::HasSubstr("\nmuster_node_backlog_queues 20\n"));
    EXPECT_THAT(metrics, testing::HasSubstr("\nmuster_node_backlog_overflow_total 120\n"));
}

TEST_F(BacklogReport, NamesAHungSubscriberAndTheTopicWhosePublicationsItMisses) {
    const auto publisher = Topics::start(node(0)).value();
    auto subscriber = Topics::start(node(1)).value();
    const std::string topic = R"(a "quoted" topic)";
    const auto subscription = subscriber
                                  .subscribe(
                                      topic, [](const Delivery&) {}, hung())
                                  .value();
    pass(1s);
    const std::string payload(100'000, ' ');
    std::size_t dropped = 0;
    for (int i = 0; i < 300; ++i) {
        dropped += publisher.publish(topic, text(payload)).value().dropped;
        pass(10ms);
    }
    pass(7s);
    ASSERT_GT(dropped, 0U);
    EXPECT_THAT(problems(), testing::MatchesRegex("Full mailbox: [^\n]*" + topic + " on [^\n]* 0 dropped\n" +
                                                  "Full topic: " + topic + " to [^\n]* KiB waiting, " +
                                                  std::to_string(dropped) + " dropped\n"));
}

TEST_F(BacklogReport, NamesATypedSubscriptionThatNobodyReads) {
    auto topics = Topics::start(node(1)).value();
    const auto unread = topics.subscribe<UnreadQuote>("quotes", 3).value();
    pass(1s);
    for (int i = 0; i < 10; ++i) ASSERT_TRUE(topics.publish_value("quotes", UnreadQuote{i}));
    pass(7s);
    EXPECT_THAT(problems(), testing::MatchesRegex(
                                "Full topic: subscription to quotes [^\n]* 3 messages, [^\n]* 7 dropped\n"));
}

TEST_F(BacklogReport, NamesAShardWithoutRoomBesideAMailboxOfANodeWithEntities) {
    const auto orphans = Entities::start_proxy(node(1), {.name = "orphans", .count = 1}).value();
    const Registration handler = fill_mailbox(1, "/user/alice");
    const std::string payload(100'000, ' ');
    while (orphans.tell("key", text(payload)) == TellResult::Queued) {
    }
    std::optional<result<void>> waited;
    orphans.async_tell("key", text(payload), 10s, [&](result<void> outcome) { waited = std::move(outcome); });
    pass(7s);
    EXPECT_THAT(problems(), testing::MatchesRegex("Full mailbox: /user/alice [^\n]*\n"
                                                  "Full shard: 0 of orphans [^\n]* 1 refused\n"));
    pass(4s);
    EXPECT_TRUE(waited);
}

} // namespace
} // namespace muster::test
