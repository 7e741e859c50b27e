// SPDX-License-Identifier: Apache-2.0
// The rule by which an idle loop spins, in virtual time.
#include "net/spinner.hpp"
#include <gtest/gtest.h>

namespace muster::net {
namespace {

using namespace std::chrono_literals;

/// Plays a loop that waits. Each look for work takes a microsecond.
class SpinnerTest : public testing::Test {
protected:
    static constexpr Duration never = 1h;

    Spinner make(IdlePolicy policy = {}) {
        Spinner spinner{policy, metrics_};
        spinner.allow_yields(true);
        return spinner;
    }

    /// One wait for work that comes after `after`. Returns how long the loop spun.
    Duration wait(Spinner& spinner, Duration after, Instant deadline = Instant::max()) {
        if (!spinner.due()) return {};
        const Instant begin = now_;
        const auto clock = [&] { return now_; };
        const auto look = [&] {
            now_ += 1us;
            return now_ - begin >= after;
        };
        const auto yield = [&] {
            ++yields_;
            now_ += others_run_;
        };
        found_ = spinner.spin(deadline, clock, look, yield);
        return now_ - begin;
    }
    /// In how many of `waits` waits the loop spins.
    int spins(Spinner& spinner, int waits, Duration after) {
        int count = 0;
        for (int i = 0; i < waits; ++i) count += wait(spinner, after) > Duration::zero();
        return count;
    }

    Metrics metrics_;
    Instant now_{1s};
    bool found_ = false;
    int yields_ = 0;
    Duration others_run_{}; ///< at each yield
};

TEST_F(SpinnerTest, ASpinIsNoWorkOfTheLoop) {
    boost::asio::execution_context loop;
    ThreadMeter meter{loop};
    Spinner spinner = make();
    spinner.report_to(meter);
    meter.begin_work(now_);

    EXPECT_EQ(wait(spinner, 20us), 20us);
    now_ += 7us;
    EXPECT_EQ(meter.times(now_).awake, 7us);
    EXPECT_GE(wait(spinner, never), 20us);
    now_ += 3us;
    EXPECT_EQ(meter.times(now_).awake, 10us);
}

TEST_F(SpinnerTest, ALookThatEndsTheSpinItselfIsWork) {
    boost::asio::execution_context loop;
    ThreadMeter meter{loop};
    Spinner spinner = make();
    spinner.report_to(meter);
    meter.begin_work(now_);

    const auto look = [&] {
        if (!meter.is_spinning()) return false;
        meter.end_spin(now_);
        now_ += 30us;
        return true;
    };
    EXPECT_TRUE(spinner.spin(
        Instant::max(), [this] { return now_; }, look, [] {}));
    EXPECT_EQ(meter.times(now_).awake, 30us);
}

TEST_F(SpinnerTest, SpinsBeforeEverySleepWhileItFindsWork) {
    Spinner spinner = make();
    EXPECT_EQ(spins(spinner, 1000, 10us), 1000);
    EXPECT_TRUE(found_);
    EXPECT_EQ(metrics_.value("runtime.spin.found"), 1000);
}

TEST_F(SpinnerTest, EndsAtTheLimitOrAtTheDeadline) {
    Spinner spinner = make({.spin_max = 200us, .spin_always = true});
    const Duration granule = 1us;
    const Duration longest = wait(spinner, never);
    EXPECT_FALSE(found_);
    EXPECT_GE(longest, 200us);
    EXPECT_LE(longest, 200us + granule);
    EXPECT_LE(wait(spinner, never, now_ + 40us), 40us + granule);
    EXPECT_EQ(wait(spinner, never, now_), 0us);
}

TEST_F(SpinnerTest, AnIdleLoopHardlySpins) {
    Spinner spinner = make();
    spins(spinner, 5000, never);
    EXPECT_LE(spins(spinner, 100'000, never), 100'000 / Spinner::pause_max + 1);
}

TEST_F(SpinnerTest, SpinsAgainAsSoonAsItFindsWork) {
    Spinner spinner = make();
    spins(spinner, 5000, never);
    EXPECT_GE(spins(spinner, 5000, 10us), 5000 - static_cast<int>(Spinner::pause_max));
}

TEST_F(SpinnerTest, WorkThatComesNowAndThenKeepsItSpinning) {
    Spinner spinner = make();
    int count = 0;
    for (int i = 0; i < 1000; ++i) count += wait(spinner, i % 2 == 0 ? 10us : never) > Duration::zero();
    EXPECT_GE(count, 500);
}

TEST_F(SpinnerTest, WorkThatIsThereAlreadyDoesNotKeepItSpinning) {
    Spinner spinner = make();
    Duration spun{};
    for (int i = 0; i < 20'000; ++i) spun += wait(spinner, i % 2 == 0 ? 1us : never);
    EXPECT_LE(spun, 20ms) << "10 000 waits in vain of 50 us each take 500 ms";
    EXPECT_EQ(metrics_.value("runtime.spin.found"), 0);
}

TEST_F(SpinnerTest, LeavesTheCpuToAnotherThreadThatWantsIt) {
    Spinner spinner = make();
    others_run_ = 3ms;
    EXPECT_GT(wait(spinner, 30us), 0us);
    others_run_ = {};
    EXPECT_TRUE(found_);
    EXPECT_EQ(spins(spinner, Spinner::pause_max, 10us), 0);
    EXPECT_EQ(spins(spinner, 100, 10us), 100);
}

TEST_F(SpinnerTest, YieldsRarelyOnACpuOfItsOwn) {
    Spinner spinner = make();
    spins(spinner, 100, 5us);
    EXPECT_EQ(yields_, 0);
    wait(spinner, 45us);
    EXPECT_EQ(yields_, 4);
}

TEST_F(SpinnerTest, YieldsAfterEachLookOnASharedCpuAndCountsOnlyItsOwnTime) {
    Spinner spinner = make();
    others_run_ = 20us;
    wait(spinner, 30us);
    yields_ = 0;
    EXPECT_GE(wait(spinner, 200us), 200us);
    EXPECT_TRUE(found_);
    EXPECT_EQ(yields_, 10);

    EXPECT_LE(wait(spinner, never), 25 * 21us + 1us) << "a look and a yield count 2 of its 50 us";
    EXPECT_FALSE(found_);
}

TEST_F(SpinnerTest, LosesUnderHalfAPercentOfItsTimeByYieldingToABusyThread) {
    Spinner spinner = make();
    others_run_ = 4ms;
    for (const Instant end = now_ + 20s; now_ < end; now_ += 50us) wait(spinner, 30us);
    EXPECT_GE(yields_, 10) << "it must find out when the thread has gone";
    EXPECT_LE(yields_ * others_run_, 100ms);
}

TEST_F(SpinnerTest, YieldsOnlyWhereThatIsAllowed) {
    Spinner spinner = make();
    spinner.allow_yields(false);
    EXPECT_GE(wait(spinner, never), 50us);
    EXPECT_EQ(yields_, 0);
}

TEST_F(SpinnerTest, NeverYieldsWhenToldToSpinAlways) {
    Spinner spinner = make({.spin_max = 200us, .spin_always = true});
    wait(spinner, never);
    EXPECT_EQ(yields_, 0);
}

TEST_F(SpinnerTest, SpinsAlwaysOrNeverWhenToldSo) {
    Spinner always = make({.spin_max = 20us, .spin_always = true});
    EXPECT_EQ(spins(always, 5000, never), 5000);
    Spinner sleeper = make({.spin_max = 0us, .spin_always = true});
    EXPECT_EQ(spins(sleeper, 5000, 10us), 0);
}

} // namespace
} // namespace muster::net
