// SPDX-License-Identifier: Apache-2.0
/// Sends and reminders as a queue: what a backlog, a failure and a slow recipient cost.
#include "journals.hpp"

namespace muster::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class Backlog : public Journals {
protected:
    /// The sends of "source" to "sink" wait behind an "x" that fails.
    void pile_up(int turns, int sends_per_turn, std::size_t bytes = 0) {
        let_fail("x");
        let_send("first", "sink", Append{"x"});
        let_send("more", "sink", Append{".", std::string(bytes, ' ')}, sends_per_turn);
        start();
        ASSERT_TRUE(append("source", "first"));
        kit.advance(100ms);
        for (; turns > 0; --turns) ASSERT_TRUE(append("source", "more"));
    }
    void end_failure() {
        scripts.by_text.erase("x");
        calls->reset();
    }
};

TEST_F(Backlog, IsReadInBoundedPagesWhileTheKeyAnswersAsks) {
    pile_up(3, 3000, 2000);
    ASSERT_TRUE(kit.passivate<Journal>("sink"));
    end_failure();
    ASSERT_TRUE(kit.world().run_until([&] { return calls->of("sink").commits > 1; }, 10s));
    EXPECT_LT(read("sink").size(), 4500U);
    EXPECT_LT(append("sink", "+").value(), 9000U);
    kit.advance(1s);
    EXPECT_EQ(read("sink").size(), 9002U);
    EXPECT_LE(calls->of("sink").largest_page_bytes, (std::size_t{4} << 20) + 3000);
    EXPECT_LE(calls->of("sink").rows_read, 9100U);
}

TEST_F(Backlog, DrainsInBatchesAfterAFailure) {
    pile_up(2, 4000);
    kit.advance(15s);
    end_failure();
    kit.advance(10s);
    EXPECT_EQ(read("sink").size(), 8001U);
    EXPECT_LE(calls->of("sink").commits, 24); // 8 full ones, and some at the ends of pages
}

TEST_F(Backlog, BehindAFailureIsNeitherWrittenNorReadWhileItWaits) {
    pile_up(2, 2000);
    kit.advance(100s); // the next attempt is at 189 s
    calls->reset();
    ASSERT_TRUE(append("source", "more"));
    kit.advance(60s);
    EXPECT_EQ(calls->of("sink").commits, 0);
    EXPECT_EQ(calls->of("sink").offers, 0);
    EXPECT_EQ(calls->of("sink").page_reads, 0);
    end_failure();
    kit.advance(40s);
    EXPECT_EQ(read("sink").size(), 6001U);
}

TEST_F(Backlog, BehindAFailureSlowsNeitherItsSenderNorOtherSendersAlsoWhileItDrains) {
    pile_up(4, 4000);
    let_send("one", "sink", Append{"1"});
    const auto send_twice = [&] { EXPECT_TRUE(append("source", "one") && append("source", "one")); };
    EXPECT_LT(time_of(send_twice), 10ms);
    ASSERT_TRUE(append("other", "one"));
    kit.advance(20ms);
    EXPECT_EQ(read("sink"), "1");

    end_failure();
    ASSERT_TRUE(kit.world().run_until([&] { return calls->of("sink").commits > 1; }, 10s));
    for (int round = 0; round < 3; ++round) EXPECT_LT(time_of(send_twice), 10ms);
    kit.advance(5s);
    EXPECT_EQ(read("sink"), "1x" + std::string(16'000, '.') + "11111111");
    EXPECT_THAT(logged("sharding.sends.slowed"), IsEmpty());
}

TEST_F(Journals, OlderSendsGoFirstAcrossSenders) {
    bool can_start = false;
    scripts.on_start = [&can_start](Journal& self) {
        if (self.key() == "sink" && !can_start) throw std::runtime_error{"not yet"};
    };
    for (const std::string digit : {"1", "2", "3", "4", "5", "6"})
        let_send("send " + digit, "sink", Append{digit});
    start();
    int count = 0;
    for (const char* const sender : {"c", "a", "b", "a", "c", "b"})
        ASSERT_TRUE(append(sender, "send " + std::to_string(++count)));
    kit.advance(5s);
    can_start = true;
    kit.advance(20s);
    EXPECT_EQ(read("sink"), "123456");
}

TEST_F(Journals, ASlowRecipientSlowsItsSendersWritesButNotItsReadsSendsAndReminders) {
    let_send("!", "slow", Nap{}, 4096);
    let_send("s", "fast", Append{"r"});
    scripts.by_text["r"] = [](Journal& self) { self.remind("r", Append{"t"}, 1ms); };
    start();
    for (int turn = 0; turn < 11; ++turn) ASSERT_TRUE(append("fast", "!"));
    EXPECT_THAT(logged("sharding.sends.slowed"), ElementsAre(HasSubstr("recipient=journals key=slow")));

    const Outcome write = begin_append("fast", "w");
    ASSERT_TRUE(append("other", "s"));
    kit.advance(1100ms);
    EXPECT_EQ(read("fast"), "!!!!!!!!!!!rt");
    EXPECT_FALSE(*write);
    kit.advance(5s);
    EXPECT_TRUE(write->value());
}

// --- attempts

class Attempts : public Journals {
protected:
    /// The seconds between the attempts of "x", which its entity's start or its turn notes.
    std::vector<std::int64_t> pauses() const {
        std::vector<std::int64_t> seconds;
        for (std::size_t index = 1; index < times.size(); ++index)
            seconds.push_back((times[index] - times[index - 1]) / 1s);
        return seconds;
    }
    void break_start_of(const std::string& key) {
        scripts.on_start = [this, key](Journal& self) {
            if (self.key() != key) return;
            times.push_back(kit.world().now());
            throw std::runtime_error{"not yet"};
        };
    }

    std::vector<Instant> times;
};

TEST_F(Attempts, AreNumberedSoThatATurnCanGiveUp) {
    std::string numbers;
    scripts.by_text["x"] = [&numbers](Journal& self) {
        numbers += std::to_string(self.entity_context().attempt());
        if (self.entity_context().attempt() < 3) throw std::runtime_error{"not yet"};
    };
    let_send("s", "b", Append{"x"}, 2);
    scripts.by_text["r"] = [](Journal& self) { self.remind("r", Append{"x"}, 1s); };
    start();
    ASSERT_TRUE(append("a", "s"));
    kit.advance(1s);
    ASSERT_TRUE(kit.passivate<Journal>("b"));
    kit.advance(30s);
    EXPECT_EQ(std::exchange(numbers, {}), "123123");
    ASSERT_TRUE(append("b", "r"));
    kit.advance(30s);
    EXPECT_FALSE(append("b", "x"));
    EXPECT_EQ(numbers, "1231");
    EXPECT_EQ(read("b"), "xxrx");
}

TEST_F(Attempts, OfAReminderWhoseEntityCannotStartHaveGrowingPauses) {
    scripts.by_text["r"] = [](Journal& self) { self.remind("r", Append{"x"}, 2s); };
    start();
    ASSERT_TRUE(append("a", "r") && kit.passivate<Journal>("a"));
    break_start_of("a");
    kit.advance(60s);
    EXPECT_THAT(pauses(), ElementsAre(3, 6, 12, 24));
    scripts.on_start = {};
    kit.advance(40s);
    EXPECT_EQ(read("a"), "rx");
}

TEST_F(Attempts, OfASendWhoseRecipientCannotStartBecomeRare) {
    let_send("s", "b", Append{"x"}, 100);
    break_start_of("b");
    start();
    ASSERT_TRUE(append("a", "s"));
    kit.advance(100s);
    times.clear();
    kit.advance(100s);
    EXPECT_THAT(times.size(), testing::AllOf(testing::Ge(1U), testing::Le(3U)));
    scripts.on_start = {};
    kit.advance(200s);
    EXPECT_EQ(read("b").size(), 100U);
}

// --- what a turn can ask for

TEST_F(Journals, APeriodicReminderBeginsAtItsFirstTime) {
    std::vector<std::int64_t> seconds;
    std::chrono::system_clock::time_point set_at;
    scripts.by_text["r"] = [&set_at](Journal& self) {
        set_at = self.entity_context().now();
        self.entity_context().remind_every("r", Append{"t"}, 10s, set_at + 25s);
    };
    scripts.by_text["t"] = [&](Journal& self) {
        seconds.push_back((self.entity_context().now() - set_at) / 1s);
    };
    scripts.by_text["no period"] = [](Journal& self) {
        self.entity_context().remind_every("r", Append{"t"}, 0s, self.entity_context().now());
    };
    start();
    ASSERT_TRUE(append("a", "r"));
    EXPECT_EQ(append("a", "no period").error().code, Errc::invalid_argument);
    kit.advance(50s);
    EXPECT_THAT(seconds, ElementsAre(25, 35, 45));
}

TEST_F(JournalsOnThreeNodes, ASendCarriesTheTraceContextOfItsTurnAlsoThroughTheStore) {
    std::vector<std::string> seen;
    let_send("first", "b", Append{"second"});
    let_send("second", "c", Append{"third"});
    scripts.by_text["third"] = [&seen](Journal& self) {
        seen.emplace_back(Slice{self.trace_context()}.text());
        if (self.entity_context().attempt() == 1) throw std::runtime_error{"not yet"};
    };
    start();
    const std::string context = "trace";
    kit.actors<Journal>().with_trace_context(payload_of(context)).tell("a", Append{"first"}).value();
    kit.advance(5s);
    ASSERT_TRUE(append("a", "first"));
    kit.advance(1s);
    EXPECT_THAT(seen, ElementsAre("trace", "trace", ""));
}

// --- carried sends

TEST_F(JournalsOnThreeNodes, ASendWithoutFaultsNeedsNoReadAlsoIfItStartsItsRecipient) {
    const std::array<std::string, 4> recipients{"b", "c", "d", "e"};
    scripts.by_text["s"] = [&recipients](Journal& self) {
        for (const std::string& to : recipients) self.send(to, Append{"."});
    };
    start();
    ASSERT_TRUE(append("a", "s"));
    kit.advance(100ms);
    for (int step = 0; step < 100; ++step, kit.advance(1ms)) {
        begin_append(std::to_string(step % 7), "s");
        begin_append(recipients.at(step % recipients.size()), "+");
    }
    kit.advance(10s);
    for (const std::string& key : recipients) {
        EXPECT_EQ(read(key).size(), 126U) << key;
        EXPECT_EQ(calls->of(key).page_reads + calls->of(key).offers, 0) << key;
    }
    EXPECT_EQ(total("sharding.sends.carried"), 404);
}

class RefusedSend : public Journals {
protected:
    RefusedSend() {
        let_send("send 1", "b", Append{"1"});
        let_send("send 2", "b", Append{"2"});
        start();
    }

    /// "b" gets asks all the while. Returns its journal without them.
    std::string after_refusal() {
        std::vector<Outcome> asks;
        for (int step = 0; step < 40; ++step, kit.advance(500us)) asks.push_back(begin_append("b", "+"));
        kit.advance(10s);
        for (const Outcome& ask : asks) EXPECT_TRUE(ask->value());
        EXPECT_EQ(total("sharding.sends.refused"), 1);
        EXPECT_THAT(logged("sharding.key.save_failed"), testing::Not(testing::Contains(HasSubstr("key=b"))));
        EXPECT_THAT(logged("sharding.store.rewound"), IsEmpty());
        std::string journal = read("b");
        EXPECT_EQ(std::erase(journal, '+'), asks.size());
        return journal;
    }
};

TEST_F(RefusedSend, ThatHasRunAlreadyDoesNotRunAgain) {
    held_key = "a";
    begin_append("a", "send 1");
    kit.advance(4500ms); // the poller finds it
    ASSERT_TRUE(kit.passivate<Journal>("b"));
    ASSERT_EQ(read("b"), "1");
    release_held_steps();
    EXPECT_EQ(after_refusal(), "1");
}

TEST_F(RefusedSend, ThatIsAheadOfAnEarlierOneRunsAfterIt) {
    ASSERT_EQ(read("b"), "");
    faulty_key = "a";
    // The commit lands and its repetition fails, so no Wake follows it.
    next_fault = Store::Fault::TimedOut;
    kit.world().after(50ms, [this] { next_fault = Store::Fault::DiskFull; });
    ASSERT_FALSE(append("a", "send 1"));
    ASSERT_TRUE(append("a", "send 2"));
    EXPECT_EQ(after_refusal(), "12");
}

TEST_F(RefusedSend, ThatWasDiscardedHasNoEffect) {
    ASSERT_EQ(read("b"), "");
    held_key = "a";
    begin_append("a", "send 1");
    kit.advance(100ms);
    const Store::Row recipient = row("b");
    kit.store().clear_reminder({scope, "b", recipient.fence}, recipient.reminders.at(0).name, 1000,
                               [](const result<void>& cleared) { EXPECT_TRUE(cleared); });
    kit.advance(100ms);
    release_held_steps();
    EXPECT_EQ(after_refusal(), "");
}

} // namespace
} // namespace muster::test
