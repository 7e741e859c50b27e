// SPDX-License-Identifier: Apache-2.0
/// Reminders and sends run whether or not their entity is in memory, and let the other messages run too.
#include "kit_helpers.hpp"

namespace activation_test {
namespace {

struct Ring {
    static constexpr auto manifest = "ring";
};
struct Leave {
    static constexpr auto manifest = "leave";
};
/// What a test tells its entities, and learns from them.
struct Bell {
    std::optional<std::chrono::hours> set_in_on_start;
    bool fails = false;
    int attempts = 0;
    int rings = 0;

    void ring() {
        ++attempts;
        if (fails) throw std::runtime_error{"not now"};
        ++rings;
    }
};

struct DurableClock : DurableActor<DurableClock, Get, Add, Ring, Leave> {
    explicit DurableClock(Bell* shared) : bell(shared) {}
    void on_start(StartReason /*reason*/) {
        if (bell->set_in_on_start) remind("ring", Ring{}, *bell->set_in_on_start);
    }
    long on(Get) const { return state; }
    long on(Add seconds) {
        remind("ring", Ring{}, std::chrono::seconds{seconds.amount});
        return state;
    }
    void on(Ring) { bell->ring(); }
    void on(Leave) { passivate(); }
    long state = 0;
    Bell* bell;
};

struct ManualClock : Actor<ManualClock, Get, Add, Ring, Leave> {
    explicit ManualClock(Bell* shared) : bell(shared) {}
    awaitable<void> on_start(StartReason /*reason*/) {
        const Ring ring;
        if (bell->set_in_on_start) co_await remind("ring", ring, *bell->set_in_on_start);
    }
    long on(Get) const { return state; }
    awaitable<long> on(Add seconds) {
        const Ring ring;
        co_await remind("ring", ring, std::chrono::seconds{seconds.amount});
        co_return state;
    }
    void on(Ring) { bell->ring(); }
    void on(Leave) { passivate(); }
    long state = 0;
    Bell* bell;
};

template <class Self>
struct Reminders : testing::Test {
    Reminders() {
        slow_down_store(kit);
        kit.start<Self>({.name = "clocks", .count = 3, .idle_timeout = 20s}, &bell);
    }
    void ask(const auto& message, std::string_view key = "a") { kit.ask<Self>(key, message).value(); }
    void passivate(std::string_view key = "a") { EXPECT_TRUE(kit.passivate<Self>(key)); }

    Bell bell;
    EntityKit kit;
};
using ClockTypes = testing::Types<DurableClock, ManualClock>;
TYPED_TEST_SUITE(Reminders, ClockTypes);

TYPED_TEST(Reminders, ADueOneRunsBeforeOnStartReplacesIt) {
    this->bell.set_in_on_start = 24h;
    this->ask(Get{});
    for (int day = 1; day <= 7; ++day) {
        this->passivate();
        this->kit.skip(24h);
        EXPECT_EQ(this->bell.rings, day);
    }
}

TYPED_TEST(Reminders, WhatOnStartSetsBehindADueOneOutlastsItsEntity) {
    this->ask(Add{60});
    this->passivate();
    this->bell.set_in_on_start = 1h;
    this->bell.fails = true;
    this->kit.skip(62s);
    ASSERT_EQ(this->bell.attempts, 1);
    this->bell = {};
    this->passivate();
    this->kit.skip(10s);
    EXPECT_EQ(this->bell.rings, 1);
    this->kit.skip(1h);
    this->kit.skip(10s);
    EXPECT_EQ(this->bell.rings, 2);
}

TYPED_TEST(Reminders, ADueOneRunsAlsoIfAnAskStartsItsEntityFirst) {
    this->bell.set_in_on_start = 24h;
    this->ask(Get{});
    this->passivate();
    slow_down_store(this->kit, [](const Store::Call& call) {
        return call.kind == Store::CallKind::TakeDue ? Store::Fault::Unreachable : Store::Fault::None;
    });
    this->kit.skip(24h);
    EXPECT_EQ(this->bell.rings, 0);
    this->ask(Get{});
    this->kit.advance(100ms);
    EXPECT_EQ(this->bell.rings, 1);
}

TYPED_TEST(Reminders, ADueOneRunsAlsoOnAHostWhoseClockIsBehind) {
    this->bell.set_in_on_start = 1h;
    EntityKit& own = this->kit;
    own.world().set_clock(own.host_of<TypeParam>("a"), {.wall_offset = -800ms});
    this->ask(Get{});
    this->passivate();
    own.skip(1h - 5s);
    own.advance(10s);
    EXPECT_EQ(this->bell.rings, 1);
}

TYPED_TEST(Reminders, OneThatIsNotDueIsReplacedByOnStart) {
    this->ask(Add{3600});
    this->passivate();
    this->bell.set_in_on_start = 5h;
    this->ask(Get{});
    this->kit.skip(4h);
    EXPECT_EQ(this->bell.rings, 0);
    this->kit.skip(1h);
    EXPECT_EQ(this->bell.rings, 1);
}

TYPED_TEST(Reminders, AFailedOneIsRepeatedOnTimeWhileItsEntityKeepsStopping) {
    this->bell.fails = true;
    this->ask(Add{0});
    this->kit.advance(1s);
    this->bell.fails = false;
    for (int tell = 0; tell < 1500; ++tell) {
        this->kit.template actors<TypeParam>().tell("a", Leave{}).value();
        this->kit.advance(2ms);
    }
    this->kit.advance(2s);
    EXPECT_EQ(this->bell.attempts, 2);
    EXPECT_EQ(this->bell.rings, 1);
    EXPECT_EQ(total_of(this->kit, "node.replies.abandoned"), 0);
}

TYPED_TEST(Reminders, AFailingOneIsNoUseOfItsEntity) {
    this->bell.fails = true;
    this->ask(Add{0});
    this->kit.advance(35s); // its attempts are at 0, 3, 9, 21 and 45 s
    EXPECT_EQ(this->bell.attempts, 4);
    EXPECT_FALSE(this->kit.template passivate<TypeParam>("a"));
}

TYPED_TEST(Reminders, TellsWaitForAStoreWhoseReadOfThemHangs) {
    this->ask(Add{1});
    this->passivate();
    EntityKit& own = this->kit;
    bool hangs = true;
    bool is_reading = false;
    const auto delay = [&](const Store::Call& call, Store::Step step, muster::UniqueFunction<void()> run) {
        const bool is_late =
            hangs && call.kind == Store::CallKind::RemindersOf && step == Store::Step::Completion;
        is_reading = is_reading || is_late;
        own.world().after(is_late ? 10'500ms : 1ms, std::move(run)); // just after the turn_timeout
    };
    own.store().set_hooks({.schedule = delay});
    ASSERT_TRUE(own.world().run_until([&] { return is_reading; }, 5s));
    hangs = false;
    own.actors<TypeParam>().tell("a", Ring{}).value();
    own.advance(20s);
    EXPECT_EQ(this->bell.rings, 2);
    slow_down_store(own);
}

// --- sends

struct Fan {
    static constexpr auto manifest = "fan";
    long sends = 0;
};
struct Await {
    static constexpr auto manifest = "await";
    using Reply = long;
};
struct Bounce {
    static constexpr auto manifest = "bounce";
    std::string to;
    bool passivates = false;
};
struct Relay : DurableActor<Relay, Get, Add, Ring, Fan, Await, Bounce, Leave> {
    explicit Relay(Bell* shared) : bell(shared) {}
    long on(Get) const { return state; }
    long on(Add sends) {
        remind_every("round", Fan{sends.amount}, 1h);
        return state;
    }
    void on(Fan fan) {
        for (long sent = 0; sent < fan.sends; ++sent) send("sink", Ring{});
    }
    void on(Ring) {
        bell->ring();
        ++state;
    }
    awaitable<long> on(Await) { co_return state; }
    /// It never ends.
    void on(const Bounce& bounce) {
        ++state;
        send(key(), bounce);
        if (!bounce.to.empty()) send(bounce.to, Ring{});
        if (bounce.passivates) passivate();
    }
    void on(Leave) { passivate(); }
    long state = 0;
    Bell* bell;
};

struct Sends : testing::Test {
    Sends() {
        slow_down_store(kit);
        kit.start<Relay>({.name = "relays", .count = 1}, &bell);
    }
    Bell bell;
    EntityKit kit{{.nodes = 1}};
};

TEST_F(Sends, AFailedOneIsRepeatedOnTimeWhileItsRecipientKeepsStopping) {
    bell.fails = true;
    kit.ask<Relay>("source", Fan{1}).value();
    kit.advance(1s);
    bell.fails = false;
    for (int tell = 0; tell < 1500; ++tell) {
        kit.actors<Relay>().tell("sink", Leave{}).value();
        kit.advance(2ms);
    }
    EXPECT_EQ(bell.attempts, 2);
    EXPECT_EQ(bell.rings, 1);
}

TEST_F(Sends, ThatEachPassivateTheirRecipientLetItsAsksRun) {
    kit.ask<Relay>("a", Bounce{.passivates = true}).value();
    kit.ask<Relay>("source", Bounce{.to = "a"}).value();
    kit.advance(100ms);
    const long before = kit.ask<Relay>("a", Get{}, {.timeout = 200ms}).value();
    kit.advance(100ms);
    EXPECT_GT(kit.ask<Relay>("a", Get{}, {.timeout = 200ms}).value(), before);
}

TEST_F(Sends, ThatKeepTheirRecipientCommittingLetItsCoroutinesRun) {
    const auto delay = [this](const Store::Call& call, Store::Step, muster::UniqueFunction<void()> run) {
        kit.world().after(is_entity_write(call) && call.claim.key == "sink" ? 20ms : 1ms, std::move(run));
    };
    kit.store().set_hooks({.schedule = delay});
    kit.ask<Relay>("source", Bounce{.to = "sink"}).value();
    kit.advance(100ms);
    EXPECT_GT(kit.ask<Relay>("sink", Await{}, {.timeout = 300ms}).value(), 0);
}

TEST_F(Sends, TheTurnOfAPeriodicReminderMayMakeAsManyAsAnyOther) {
    kit.ask<Relay>("source", Add{4096}).value();
    kit.skip(1h);
    EXPECT_EQ(kit.ask<Relay>("sink", Get{}).value(), 4096);
    EXPECT_TRUE(kit.ask<Relay>("source", Fan{4097}).error() == muster::Errc::too_large);
}

} // namespace
} // namespace activation_test
