// SPDX-License-Identifier: Apache-2.0
#include "http_client.hpp"

#include "entities/shards/activity/activity.hpp"
#include "entities/shards/activity/type_meter.hpp"
#include <boost/json/parse.hpp>
#include <gmock/gmock.h>
#include <muster/sharding/actors.hpp>
#include <muster/sharding/memory_entity_store.hpp>

namespace muster::test {
namespace {

struct Toil {
    static constexpr auto manifest = "toil";
    using Reply = int;
    int ms = 0;
};
struct Chime {
    static constexpr auto manifest = "chime";
    std::string tune; ///< only an empty one can fail
    std::string padding;
};
struct ArrangeChimes {
    static constexpr auto manifest = "arrange";
    int sends = 0;
    Chime chime{};
    int due_in_s = 1;
};
struct Mill : DurableActor<Mill, Toil, Chime, ArrangeChimes> {
    static inline bool is_cracked = false;
    int state = 0;

    boost::asio::awaitable<result<int>> on(Toil toil) {
        if (toil.ms < 0) co_return application_error(400, "no");
        if (toil.ms > 0) co_await sleep(std::chrono::milliseconds{toil.ms});
        co_return ++state;
    }
    void on(const Chime& chime) {
        if (is_cracked && chime.tune.empty()) throw std::runtime_error{"cracked"};
        ++state;
    }
    void on(const ArrangeChimes& chimes) {
        if (chimes.sends == 0) remind("noon", chimes.chime, std::chrono::seconds{chimes.due_in_s});
        for (int i = 0; i < chimes.sends; ++i) send("belfry", chimes.chime);
    }
};

struct Activity : testing::Test {
    Activity() {
        Mill::is_cracked = false;
        pass(2s);
    }
    Actors<Mill> start(std::size_t node) {
        return Actors<Mill>::start(world[node].daemon(), {.name = "mills", .store = store}).value();
    }
    void pass(Duration time) { world.network.run_for(time); }
    void ask(const std::string& key, int ms) const {
        mills.async_ask(key, Toil{ms}, 1s, [](const result<int>&) {});
    }
    boost::json::value report() {
        return boost::json::parse(world.ask(get("/cluster/activity", ManagedWorld::write_token)).second);
    }
    std::string problems() {
        std::string text;
        const auto all = report();
        for (const auto& one : all.at("problems").as_array())
            text.append(one.at("cause").as_string()).append(": ").append(one.at("text").as_string()) += '\n';
        return text;
    }
    double metric(const std::string& series) {
        const std::string text = world.ask(get("/metrics")).second;
        const auto at = text.find("\nmuster_" + series);
        return at == std::string::npos ? -1 : std::stod(text.substr(text.find("} ", at) + 2));
    }
    void cut_off_store() const {
        store->set_hooks({.fault = [](const auto&) { return MemoryEntityStore::Fault::Unreachable; }});
    }

    std::shared_ptr<sharding::TypeMeter> meter() {
        return sharding::TypeMeter::of(NodeInternals{world[0].daemon()}, "mills");
    }
    /// The simulator times every turn, so this adds what a busy loop records: one turn that stands for many.
    void add_sample(const std::string& key, Duration took, int turns) {
        const Instant now = sharding::time_of(NodeInternals{world[0].daemon()});
        sharding::LoopActivity& loop = meter()->loop(0);
        const std::scoped_lock lock{loop.mutex};
        loop.recent.at(now)[0].add_sample(
            std::hash<std::string>{}(key), key, "toil",
            {.turns = static_cast<std::uint64_t>(turns), .total = took * turns, .longest = took});
    }
    /// The first row of a table of keys.
    boost::json::object first_key(std::string_view table) { return report().at(table).at(0).as_object(); }

    ManagedWorld world{2, ManagedWorld::with_writes(), 2};
    std::shared_ptr<MemoryEntityStore> store = std::make_shared<MemoryEntityStore>();
    Actors<Mill> mills = start(0);
};

TEST_F(Activity, CountsTurnsWithTheirTimesAndTakesAnApplicationErrorForNoProblem) {
    for (const int ms : {100, 100, -1}) ask("alice", ms);
    pass(20ms);
    EXPECT_EQ(metric("type_waiting_letters"), 2);
    pass(1s);
    EXPECT_EQ(metric("type_waiting_letters"), 0);
    EXPECT_EQ(metric(R"(type_turns_total{type="mills")"), 3);
    EXPECT_EQ(metric(R"(type_turn_seconds_bucket{type="mills",le="0.065536")"), 1);
    EXPECT_NEAR(metric("type_turn_seconds_sum"), 0.2, 0.01);
    EXPECT_NEAR(metric("type_wait_seconds_sum"), 0.3, 0.01);
    EXPECT_EQ(metric("type_entities"), 1);
    EXPECT_EQ(problems(), "");
    EXPECT_EQ(world.ask(get("/metrics")).second.find("alice"), std::string::npos);
}

TEST_F(Activity, NamesTheSlowAndTheBusyKeyOfAllHostsAndThenForgetsThem) {
    const auto second = start(1);
    pass(3s);
    for (int i = 0; i < 2000; ++i) {
        ask(std::to_string(i), 0);
        if (i % 10 == 0) ask("busy", 0);
        if (i % 40 == 0) ask("slow\x1b", 200);
        pass(1ms);
    }
    const auto all = report();
    EXPECT_EQ(all.at("types").at(0).at("entities"), 2002.0);
    EXPECT_EQ(all.at("busiest").at(0).at("key"), "\"busy\"");
    EXPECT_EQ(all.at("slowest").as_array().size(), 3U);
    EXPECT_THAT(problems(),
                testing::StartsWith(R"(Slow key: key --encoded "slow%1B", toil: turns take up to 200 ms)"));
    EXPECT_THAT(problems(),
                testing::AllOf(testing::HasSubstr("Overload"), testing::HasSubstr("Failing asks")));
    EXPECT_THAT(world[0].log->count("sharding.key.slow") + world[1].log->count("sharding.key.slow"),
                testing::AnyOf(1U, 2U));
    pass(12s);
    EXPECT_EQ(problems(), "");
}

TEST_F(Activity, CountsOnePreemptedSampleOnceAndStillScalesTheSamplesOfASlowKey) {
    pass(3s);
    for (int i = 0; i < 21; ++i) {
        add_sample("quick", i == 10 ? 11'000us : 2us, 500);
        add_sample("slow", 100us, 100);
    }
    add_sample("rare", 11ms, 500);
    const auto slowest = report().at("slowest").as_array();
    ASSERT_EQ(slowest.size(), 3U);
    EXPECT_EQ(slowest[0].at("key"), "\"slow\"");
    EXPECT_NEAR(slowest[0].at("totalMs").to_number<double>(), 20 * 10 + 0.1, 0.01);
    EXPECT_EQ(slowest[1].at("key"), "\"quick\"");
    EXPECT_NEAR(slowest[1].at("totalMs").to_number<double>(), 20 * 1 + 11, 0.01);
    EXPECT_NEAR(slowest[1].at("turnMsMax").to_number<double>(), 11, 0.01);
    EXPECT_NEAR(slowest[2].at("totalMs").to_number<double>(), 11, 0.01);
    EXPECT_EQ(first_key("busiest").at("totalMs"), slowest[1].at("totalMs"));
}

TEST_F(Activity, CountsThePreemptedSampleOnceAlsoForAKeyThatReplacesAnotherInTheSketch) {
    pass(3s);
    for (std::size_t i = 0; i < sharding::KeySketch::entries_max; ++i)
        add_sample(std::to_string(i), 10ms, 500);
    add_sample("newcomer", 11ms, 400);
    const auto slowest = first_key("slowest");
    EXPECT_EQ(slowest.at("key"), "\"newcomer\"");
    EXPECT_NEAR(slowest.at("totalMs").to_number<double>(), 11, 0.01);
}

TEST_F(Activity, NamesAHangingTurnButOnlyToAClientWithAToken) {
    EXPECT_EQ(world.ask(get("/cluster/activity", "mistyped-mistyped")).first, 401);
    EXPECT_EQ(world[0].log->count("management.token.wrong"), 1U);
    ask("alice", 9000);
    pass(2s);
    EXPECT_THAT(problems(), testing::HasSubstr(R"(Slow key: key "alice")"));
    EXPECT_THAT(world.ask(get("/cluster/activity")).second,
                testing::AllOf(testing::HasSubstr("Slow key"), testing::Not(testing::HasSubstr("alice"))));
}

TEST_F(Activity, ListsFailingRemindersAndSendsBetweenTheirAttemptsUntilTheySucceed) {
    Mill::is_cracked = true;
    mills.tell("tower", ArrangeChimes{}).value();
    mills.tell("ringer", ArrangeChimes{3}).value();
    pass(80s);
    EXPECT_THAT(problems(),
                testing::ContainsRegex("Failing reminder: key \"tower\", reminder noon: [^\n]*cracked"));
    EXPECT_THAT(problems(), testing::HasSubstr(R"(Failing send: key "belfry", send chime)"));
    EXPECT_EQ(metric("type_failing_reminders"), 2);
    EXPECT_EQ(metric("type_pending_sends"), 3);
    Mill::is_cracked = false;
    pass(20s);
    EXPECT_EQ(problems(), "");
    EXPECT_EQ(metric("type_pending_sends"), 0);
}

TEST_F(Activity, CountsTheSendsThatAreStuckWhileThoseOfAnotherSenderSucceed) {
    Mill::is_cracked = true;
    mills.tell("ringer", ArrangeChimes{3, {.padding = std::string(100'000, 'p')}}).value();
    pass(30s);
    mills.tell("other", ArrangeChimes{1, {.tune = "fine"}}).value();
    pass(100ms);
    EXPECT_THAT(problems(), testing::HasSubstr(R"(Failing send: key "belfry", send chime)"));
    EXPECT_EQ(metric("type_pending_sends"), 3);
}

TEST_F(Activity, ForgetsAFailingReminderThatIsErasedOrReplaced) {
    Mill::is_cracked = true;
    for (const char* key : {"erased", "replaced"}) mills.tell(key, ArrangeChimes{}).value();
    pass(80s);
    ASSERT_EQ(metric("type_failing_reminders"), 2);
    world.ask(
        get("/cluster/entity", ManagedWorld::write_token, "PUT", "type=mills&operation=erase&key=erased"));
    mills.tell("replaced", ArrangeChimes{.due_in_s = 3600}).value();
    pass(1s);
    EXPECT_EQ(problems(), "");
}

TEST_F(Activity, ShowsAnOutageOfAnIdleStoreAndTheRemindersThatItHasDelayed) {
    mills.tell("tower", ArrangeChimes{}).value();
    pass(100ms);
    cut_off_store();
    pass(10s);
    EXPECT_THAT(problems(), testing::StartsWith("Store unavailable"));
    EXPECT_EQ(metric("store_connected"), 0);
    store->set_hooks({});
    pass(4s);
    EXPECT_EQ(metric("store_connected"), 1);
    EXPECT_EQ(metric("type_late_reminders"), 1);
}

TEST_F(Activity, BlamesAStoreThatHangsAndNotItsKeys) {
    store->set_hooks({.schedule = [](const auto&, auto, auto) {}});
    ask("a", 0);
    pass(2s);
    EXPECT_THAT(problems(), testing::AllOf(testing::StartsWith("Slow store"),
                                           testing::Not(testing::HasSubstr("Slow key"))));
    EXPECT_GE(metric("store_waiting_calls"), 1);
}

TEST_F(Activity, NamesTheWholeKeyOfAFailureAsTextAndItsExceptionInItsOwnWords) {
    Mill::is_cracked = true;
    const std::string key = "Zoë/" + std::string(900, 'k');
    mills.tell(key, ArrangeChimes{}).value();
    mills.async_ask("Zoë", Chime{}, 1s,
                    [](const result<void>& outcome) { EXPECT_EQ(outcome.error(), Errc::closed); });
    pass(3s);
    EXPECT_THAT(problems(),
                testing::HasSubstr("Failing reminder: key \"" + key + "\", reminder noon: cracked\n"));
    EXPECT_THAT(problems(), testing::ContainsRegex(
                                "Failing asks: key \"Zoë\" in [^\n]*: cracked; the ask may have run\n"));
    EXPECT_THAT(problems(), testing::Not(testing::HasSubstr("closed")));
}

TEST_F(Activity, NamesTheLargestOversizedStatesForTenMinutes) {
    meter()->note_stranded_rows("old", 70s);
    for (std::size_t kib = 2000; kib > 1000; --kib)
        meter()->note_oversized_state(std::to_string(kib), kib << 10U);
    meter()->note_oversized_state("1999", std::size_t{3000} << 10U);
    EXPECT_EQ(meter()->read(sharding::time_of(NodeInternals{world[0].daemon()})).notices.size(), 17U);
    pass(590s);
    EXPECT_THAT(problems(),
                testing::MatchesRegex("Stranded messages: [^\n]* 70 s overdue\n"
                                      "Oversized state: key \"1999\": its state had 3000 KiB[^\n]*\n"
                                      "Oversized state: key \"2000\"[^\n]*\n"
                                      "Oversized state: key \"1998\"[^\n]*\n"));
    pass(20s);
    EXPECT_EQ(problems(), "");
}

TEST_F(Activity, PutsARewoundStoreFirstAndOnce) {
    for (const char* key : {"a", "b"}) meter()->note_rewound_store(key);
    cut_off_store();
    pass(10s);
    EXPECT_THAT(problems(), testing::ContainsRegex("^Rewound store: key \"b\": [^\n]*\nStore unavailable"));
}

TEST_F(Activity, SurvivesMalformedReports) {
    for (const std::string_view odd : {"[", R"({"types":[1,{"entities":"x"}],"problems":[{}],"stores":2})"}) {
        const auto reply = [odd](const Delivery& question) { question.reply(text(odd)); };
        const auto handler = world[1].daemon().receive(std::string{sharding::activity_path}, reply).value();
        pass(1s);
        EXPECT_EQ(report().at("unanswered").as_array().size(), odd == "[" ? 1U : 0U);
    }
}

} // namespace
} // namespace muster::test
