// SPDX-License-Identifier: Apache-2.0
/// The ticks of a periodic reminder add up to the elapsed periods, whichever single clock is wrong.
#include "journals.hpp"

#include "entities/runtime/common/records.hpp"
#include "entities/runtime/store_access/majority_clock.hpp"
#include <muster/sim/random.hpp>

namespace muster::test {
namespace {

/// A journal gets one "+" for each tick.
class Ticks : public JournalsOnThreeNodes {
protected:
    static constexpr int keys = 24;

    Ticks() {
        options.count = 12;
        scripts.by_text["t"] = [this](Journal& self) {
            if (fails) throw std::runtime_error{"no rate"};
            self.state.append(self.entity_context().ticks(), '+');
        };
    }
    void wind_up(std::chrono::milliseconds period) {
        scripts.by_text["w"] = [period](Journal& self) {
            EXPECT_EQ(self.entity_context().ticks(), 1U);
            self.remind_every("tick", Append{"t"}, period);
            self.remind("expiry", Append{"!"}, self.entity_context().now() + 100 * period);
        };
        for (int key = 0; key < keys; ++key) ASSERT_TRUE(append(std::to_string(key), "w"));
    }
    void expect_count(char letter, std::int64_t count) {
        for (int key = 0; key < keys; ++key)
            EXPECT_EQ(std::ranges::count(read(std::to_string(key)), letter), count)
                << letter << " of " << key;
    }

    bool fails = false;
};

TEST_F(Ticks, ThatWereMissedRunAsOneTurnAndAreLoggedOncePerHost) {
    start();
    wind_up(24h);
    kit.skip(73h);
    expect_count('t', 1);
    expect_count('+', 3);
    kit.advance(1min);
    kit.skip(23h);
    expect_count('+', 4);
    EXPECT_THAT(logged("sharding.reminders.skipped"),
                testing::AllOf(testing::SizeIs(3),
                               testing::Each(testing::HasSubstr("during=reminder tick skipped=2"))));
    EXPECT_THAT(logged("sharding.clock.overruled"), testing::IsEmpty());
}

TEST_F(Ticks, OfFailedAttemptsCountInTheOneThatSucceeds) {
    start();
    wind_up(24h);
    fails = true;
    for (int day = 0; day < 3; ++day) kit.skip(24h);
    fails = false;
    kit.advance(15s);
    expect_count('+', 3);
}

TEST_F(Ticks, BeforeAReminderWasSetDoNotCount) {
    scripts.by_text["w"] = [](Journal& self) {
        self.entity_context().remind_every("tick", Append{"t"}, 24h, self.entity_context().now() - 100h);
    };
    start();
    ASSERT_TRUE(append("a", "w"));
    kit.advance(1s);
    kit.skip(20h);
    EXPECT_EQ(read("a"), "w+t+t");
}

TEST_F(Ticks, AddUpIfAClockStepsWhileAnotherHostIsPaused) {
    start();
    kit.advance(2s);
    wind_up(8s);
    kit.advance(1s);
    kit.world().pause(2, 10s);
    kit.world().set_clock(1, {.wall_offset = 2h});
    kit.advance(27s);
    expect_count('+', 3);
    expect_count('!', 0);
}

TEST(Pulse, BeginsAsThatOfThePreviousReleaseWhichTakesNoErasedRows) {
    auto pulse =
        sharding::decode_record<sharding::Pulse>("\xff\x13\x03\x08\x01\x01\x01\x02\x03\x05\x01").value();
    EXPECT_TRUE(pulse.prunes);
    EXPECT_FALSE(pulse.takes_erased_rows);
    pulse.takes_erased_rows = true;
    EXPECT_EQ(sharding::encode_record(pulse), "\xff\x15\x04\x08\x01\x01\x01\x02\x03\x05\x01\x01");
}

struct SlowTicker : Actor<SlowTicker, Read, Nap> {
    boost::asio::awaitable<std::string> on(Read /*message*/) {
        const Nap nap;
        if (state.empty()) co_await remind_every("tick", nap, 2s);
        co_return state;
    }
    boost::asio::awaitable<void> on(Nap /*message*/) {
        co_await sleep(6s);
        state += std::to_string(entity_context().ticks());
    }
    std::string state;
};

TEST(TicksOfASlowTurn, GetNoTurnOfTheirOwnAndCountInTheNext) {
    sim::EntityKit kit{{.nodes = 1}};
    kit.start<SlowTicker>({.name = "tickers"});
    ASSERT_TRUE(kit.ask<SlowTicker>("a", Read{}));
    kit.advance(19s); // the turns begin at 2, 10 and 18 s
    EXPECT_EQ(kit.ask<SlowTicker>("a", Read{}, {.timeout = 10s}).value(), "144");
}

/// The parameter is a seed, which also gives the error of the database's clock.
class TicksWithWrongClocks : public Ticks, public testing::WithParamInterface<int> {};
INSTANTIATE_TEST_SUITE_P(, TicksWithWrongClocks, testing::Range(0, 6));

TEST_P(TicksWithWrongClocks, AddUpAndNothingExpiresEarly) {
    const WallTime database = kit.world()[0].runtime->wall_now() + 2h * (GetParam() % 3 - 1);
    calls->clock = [this, database, began = kit.world().now()] {
        return database + std::chrono::floor<std::chrono::milliseconds>(kit.world().now() - began);
    };
    start();
    kit.advance(2s);
    const Instant end = kit.world().now() + 63s;
    wind_up(4s);
    sim::Random random{static_cast<std::uint64_t>(GetParam())};
    for (std::size_t step = 0; step < 9; ++step) {
        kit.advance(1s + 1ms * static_cast<int>(random.below(1000)));
        kit.world().set_clock(step % 3, {.wall_offset = random.below(3) == 0 ? -2h : 2h});
        kit.advance(1ms * static_cast<int>(random.below(4000)));
        kit.world().set_clock(step % 3, {});
    }
    kit.world().run_for(end - kit.world().now());
    expect_count('+', 15);
    expect_count('!', 0);
}

TEST_F(Ticks, AreSetAndRunOnTimeByAHostThatStartsWithAWrongClock) {
    kit.world().set_clock(1, {.wall_offset = -2h});
    start();
    kit.advance(3s);
    wind_up(10s);
    kit.advance(25s);
    expect_count('t', 2);
    kit.world().set_clock(1, {});
    kit.advance(20s);
    expect_count('+', 4);
    expect_count('!', 0);
    EXPECT_THAT(logged("sharding.clock.overruled"), testing::ElementsAre(testing::HasSubstr("ahead_ms=-7")));
}

/// This host's clock has just stepped two hours ahead, and it has asked its four peers.
class SteppedClock : public testing::Test {
protected:
    SteppedClock() {
        EXPECT_FALSE(clock.advance(4, right));
        round = clock.advance(4, own()).value();
    }
    Now own() const { return {right.monotonic, right.wall + 2h}; }
    void pass(std::chrono::milliseconds time) { right = {right.monotonic + time, right.wall + time}; }
    void reply(std::uint64_t peers, WallTime time) {
        for (std::uint64_t peer = 1; peer <= peers; ++peer)
            clock.on_clock(sharding::NodeId{peer}, time, round, own());
    }

    Now right{.monotonic = Instant{100s}, .wall = WallTime{1'000'000'000}};
    sharding::MajorityClock clock;
    std::uint64_t round = 0;
};

TEST_F(SteppedClock, IsInDoubtForSomeRoundsAndThenCountsWithoutAMajorityAgainstIt) {
    reply(1, right.wall);
    pass(2s);
    EXPECT_TRUE(clock.advance(4, own()));
    EXPECT_EQ(clock.read(own()).earliest, right.wall);
    EXPECT_EQ(clock.read(own()).latest, own().wall);
    pass(3s);
    clock.advance(4, own());
    EXPECT_EQ(clock.read(own()).earliest, own().wall);
}

TEST_F(SteppedClock, StaysOverruledWhileTheOtherHostsRestart) {
    reply(3, right.wall);
    pass(9min);
    clock.advance(1, own());
    EXPECT_EQ(clock.read(own()).latest, right.wall);
    pass(1min);
    clock.advance(1, own());
    EXPECT_EQ(clock.read(own()).earliest, own().wall);
}

TEST_F(SteppedClock, IsNotOverruledByLateRepliesOrThoseToAnotherRound) {
    --round;
    reply(4, right.wall);
    ++round;
    pass(2s);
    reply(4, right.wall);
    EXPECT_FALSE(clock.is_overruled());
}

TEST_F(SteppedClock, IsConfirmedByAPollAtItsNewTime) {
    clock.note_poll(right.wall, own());
    EXPECT_EQ(clock.read(own()).earliest, right.wall);
    clock.note_poll(own().wall, own());
    EXPECT_EQ(clock.read(own()).earliest, own().wall);
}

} // namespace
} // namespace muster::test
