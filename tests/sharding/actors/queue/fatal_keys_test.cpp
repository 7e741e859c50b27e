// SPDX-License-Identifier: Apache-2.0
/// A key that crashes its process backs off, and a key that is only late pays nothing for that.
#include "journals.hpp"

#include "entities/runtime/durable_messages/row_tasks.hpp"

namespace muster::test {
namespace {

/// One node, which a supervisor restarts.
class FatalKey : public Journals {
protected:
    FatalKey() {
        const auto fault = [this](const Store::Call&) {
            return is_dying_ ? Store::Fault::Unreachable : Store::Fault::None;
        };
        const auto schedule = [this](const Store::Call&, Store::Step, UniqueFunction<void()> work) {
            kit.world().after(1ms, std::move(work));
        };
        kit.store().set_hooks({.fault = fault, .schedule = schedule});
        scripts.by_text["r"] = [](Journal& self) { self.remind(self.state, Append{"x"}, 10s); };
    }

    /// Nothing that the process does from now on reaches the store.
    void crash() {
        if (std::exchange(is_dying_, true)) return;
        ++crashes;
        for (std::string& line : logged("sharding.reminders.repeated")) warnings.push_back(std::move(line));
        kit.world().after(0s, [this] { kit.world().crash(0); });
        kit.world().after(1s, [this] {
            is_dying_ = false;
            kit.world().start(0);
        });
    }
    void crash_in_start_of(const std::string& key) {
        scripts.on_start = [this, key](Journal& self) {
            if (self.key() == key) crash();
        };
    }
    void remind(const std::string& key, int reminders = 1) {
        for (int count = 0; count < reminders; ++count) ASSERT_TRUE(append(key, "r"));
        ASSERT_TRUE(kit.passivate<Journal>(key));
    }
    void expect_back_off() {
        kit.world().run_for(5min);
        EXPECT_THAT(crashes, testing::AllOf(testing::Ge(5), testing::Le(10)));
        EXPECT_THAT(warnings, testing::Contains(testing::HasSubstr("key=bad")));
    }
    void repair() {
        scripts.on_start = {};
        kit.world().run_for(10s);
        kit.skip(13min);
        kit.advance(5s);
    }

    int crashes = 0;
    std::vector<std::string> warnings;

private:
    bool is_dying_ = false;
};

TEST_F(FatalKey, BacksOffAsAWholeHoweverManyOfItsRemindersAreDue) {
    start();
    remind("bad", 20);
    crash_in_start_of("bad");
    expect_back_off();
    repair();
    EXPECT_EQ(read("bad"), std::string(20, 'r') + std::string(20, 'x'));
}

TEST_F(FatalKey, BacksOffWhileFurtherSendsArrive) {
    scripts.by_text["e"] = [](Journal& self) { self.remind_every("e", Append{"s"}, 5s); };
    let_send("s", "bad", Append{"."});
    scripts.by_text["c"] = [](Journal& self) { self.remind("e", Append{""}, 1h); };
    crash_in_start_of("bad");
    start();
    ASSERT_TRUE(append("sender", "e"));
    expect_back_off();
    repair();
    ASSERT_TRUE(append("sender", "c"));
    kit.advance(1s);
    EXPECT_EQ(std::ssize(read("bad")), std::ranges::count(read("sender"), 's'));
}

TEST_F(FatalKey, DoesNotHoldBackTheKeysThatAreDueWithIt) {
    start();
    for (const char* const key : {"a", "bad", "c"}) remind(key);
    crash_in_start_of("bad");
    expect_back_off();
    EXPECT_TRUE(row("a").reminders.empty() && row("c").reminders.empty());
}

TEST_F(FatalKey, AFatalTurnIsNumberedAndHoldsBackNoOtherSender) {
    std::string numbers;
    scripts.by_text["!"] = [this, &numbers](Journal& self) {
        numbers += std::to_string(self.entity_context().attempt());
        crash();
    };
    scripts.by_text["x"] = [](Journal& self) { self.send("bad", Append{self.key() == "a" ? "!" : "."}); };
    start();
    remind("a");
    kit.advance(2s);
    remind("b");
    expect_back_off();
    EXPECT_THAT(numbers, testing::HasSubstr("12345"));
    EXPECT_EQ(row("bad").reminders.size(), 1U);
    EXPECT_EQ(read("bad"), ".");
}

TEST_F(FatalKey, ALateHealthyKeyNeedsTwoCommitsAndIsNeverListedAsFailing) {
    start();
    remind("a");
    scripts.on_start = [this](Journal&) {
        EXPECT_EQ(calls->of("a").commits, 1);
        const auto stored = sharding::parse_row(row("a").reminders.at(0));
        EXPECT_FALSE(sharding::has_failed(std::get<sharding::ReminderMessage>(stored)));
    };
    calls->reset();
    kit.skip(1h);
    EXPECT_EQ(read("a"), "rx");
    EXPECT_EQ(calls->of("a").commits, 2);
    EXPECT_EQ(total("sharding.reminders.repeated"), 0);
}

TEST_F(FatalKey, AStartThatThrowsStoresItsOwnErrorAndIsNoAttempt) {
    scripts.by_text["x"] = [](Journal& self) { EXPECT_EQ(self.entity_context().attempt(), 1U); };
    start();
    remind("a");
    scripts.on_start = [](Journal&) { throw std::runtime_error{"no rates"}; };
    kit.skip(1h);
    kit.advance(14s);
    const auto stored = std::get<sharding::ReminderMessage>(sharding::parse_row(row("a").reminders.at(0)));
    EXPECT_EQ(stored.postponements, 3U);
    EXPECT_THAT(stored.last_error, testing::HasSubstr("no rates"));
    repair();
    EXPECT_EQ(read("a"), "rx");
    EXPECT_EQ(total("sharding.reminders.repeated"), 0);
}

TEST_F(FatalKey, AStartThatThrowsCostsOneCommit) {
    start();
    remind("a");
    scripts.on_start = [](Journal&) { throw std::runtime_error{"no rates"}; };
    calls->reset();
    kit.advance(2min);
    EXPECT_GE(total("sharding.key.start_failed"), 5);
    EXPECT_EQ(calls->of("a").commits, total("sharding.key.start_failed"));
}

TEST_F(FatalKey, BacksOffAlsoIfItsStartHasOnlyThrownBefore) {
    start();
    remind("bad");
    scripts.on_start = [](Journal&) { throw std::runtime_error{"no rates"}; };
    kit.advance(11s);
    ASSERT_EQ(total("sharding.key.start_failed"), 1);
    crash_in_start_of("bad");
    expect_back_off();
}

/// It saves by hand.
struct Fragile : Actor<Fragile, Read, Nap> {
    explicit Fragile(const std::function<void()>* on_construction) { (*on_construction)(); }
    boost::asio::awaitable<std::string> on(Read /*message*/) {
        const Nap nap;
        co_await remind("r", nap, 10s);
        co_return "";
    }
    void on(Nap /*message*/) {}
};

TEST_F(FatalKey, AnActorWhoseConstructorCrashesBacksOff) {
    std::function<void()> on_construction = [] {};
    kit.start<Fragile>({.name = "fragile"}, &on_construction);
    ASSERT_TRUE(kit.ask<Fragile>("bad", Read{}) && kit.passivate<Fragile>("bad"));
    on_construction = [this] { crash(); };
    expect_back_off();
}

} // namespace
} // namespace muster::test
