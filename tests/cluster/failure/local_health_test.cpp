// SPDX-License-Identifier: Apache-2.0
// The local health score and what it stretches (protocol.md §12.9).
#include "cluster/failure/local_health.hpp"

#include "cluster/failure/heartbeat_codes.hpp"
#include <algorithm>
#include <gtest/gtest.h>

namespace muster {
namespace {

using namespace std::chrono_literals;

struct LocalHealthTest : ::testing::Test {
    /// A timer that is due in `delay` fires `late`.
    void timer(Duration delay, Duration late = {}) {
        const Instant due = now + delay;
        now = due + late;
        health.on_timer(due, now, out);
    }
    void refute(unsigned times) {
        for (unsigned i = 0; i < times; ++i) health.on_refuted(now += 200ms, out);
    }
    std::ptrdiff_t counts_of(std::string_view id) const {
        return std::ranges::count_if(out, [id](const Effect& effect) {
            const auto* const count = std::get_if<effect::Count>(&effect);
            return count != nullptr && count->id == id;
        });
    }

    const FailureDetectorSettings settings = FailureDetectorSettings::lan();
    LocalHealth health{settings};
    Instant now{1h};
    Effects out;
};

TEST_F(LocalHealthTest, RisesWithLateTimersAndRefutedAlarmsUpToItsBound) {
    timer(1s, 99ms);
    EXPECT_EQ(health.score(), 0U);
    timer(1s, 100ms);
    EXPECT_EQ(health.score(), 1U);
    refute(1);
    EXPECT_EQ(health.score(), 2U);
    refute(100);
    EXPECT_EQ(health.score(), LocalHealth::score_max);
    EXPECT_EQ(counts_of(heartbeat_code::starved), 1);
    EXPECT_EQ(counts_of(heartbeat_code::strained), 1);
}

TEST_F(LocalHealthTest, IsStarvedOnlyDuringASeriesOfStallsBesideAMajority) {
    health.expect_majority_to_survive();
    health.set_hears_majority(true);
    for (int i = 0; i < 100; ++i) timer(200ms, 349ms);
    EXPECT_FALSE(health.is_starved()) << "a late timer is no stall";
    timer(1s, 1min);
    EXPECT_FALSE(health.is_starved()) << "one pause is no series";
    for (int i = 0; i < 3; ++i) timer(1s, 400ms);
    EXPECT_FALSE(health.is_starved()) << "nor are a few hiccups";
    timer(1s, 2s);
    EXPECT_TRUE(health.is_starved());
    health.set_hears_majority(false);
    EXPECT_EQ(health.starved_silence_max(), 0s);
    health.set_hears_majority(true);
    timer(5s);
    EXPECT_EQ(health.starved_silence_max(), 0s);
}

TEST_F(LocalHealthTest, LetsThePatienceOfAStarvedNodeGrowWithItsStallsUpToALimit) {
    health.expect_majority_to_survive();
    health.set_hears_majority(true);
    const auto after_stalls_of = [this](Duration length) {
        for (int i = 0; i < 50; ++i) timer(200ms, length);
        return std::chrono::round<std::chrono::seconds>(health.starved_silence_max());
    };
    EXPECT_EQ(after_stalls_of(2s), 64s);
    EXPECT_EQ(after_stalls_of(1min), 2min);
    EXPECT_EQ(after_stalls_of(500ms), 16s);
}

TEST_F(LocalHealthTest, IsStarvedByTheSameStallsWithSlowerHeartbeats) {
    FailureDetectorSettings slower = FailureDetectorSettings::wan();
    slower.fast_heartbeat_interval = 2s;
    health = LocalHealth{slower};
    health.expect_majority_to_survive();
    for (int i = 0; i < 10; ++i) timer(1s, 600ms);
    EXPECT_EQ(health.score(), 0U) << "a node that may be cut off gains no time";
    health.set_hears_majority(true);
    timer(1s, 600ms);
    EXPECT_TRUE(health.is_starved());
    EXPECT_EQ(health.score(), 1U);
    EXPECT_EQ(health.late_timers(), 0U) << "so no detector restarts";
}

TEST_F(LocalHealthTest, RecoversInQuietTime) {
    refute(LocalHealth::score_max);
    timer(4999ms);
    EXPECT_EQ(health.score(), 8U);
    timer(1ms);
    EXPECT_EQ(health.score(), 7U);
    timer(2s);
    EXPECT_EQ(health.score(), 6U);
    timer(12s);
    EXPECT_EQ(health.score(), 0U);
}

TEST_F(LocalHealthTest, CountsOneStallOnceHoweverManyTimersItDelayed) {
    const Instant began = now;
    now += 45s;
    for (const Duration due : {100ms, 200ms, 1000ms}) health.on_timer(began + due, now, out);
    health.on_refuted(now, out);
    EXPECT_EQ(health.score(), 1U);
    EXPECT_EQ(health.stalls(), 1U);
    EXPECT_EQ(health.stalled(), 44'900ms);
}

TEST_F(LocalHealthTest, SumsOnlyLatenessBeyondTheAcceptablePauseAsStalled) {
    timer(1s, 349ms);
    EXPECT_EQ(health.stalled(), 0s);
    timer(1s, 400ms);
    timer(1s, 2s);
    timer(1min);
    EXPECT_EQ(health.stalled(), 2400ms);
    EXPECT_EQ(health.late_timers(), 3U);
}

TEST_F(LocalHealthTest, StretchesNothingAfterASingleEvent) {
    refute(1);
    EXPECT_EQ(health.patience(), 1U);
    EXPECT_EQ(health.stretch(200ms), 200ms);
    EXPECT_EQ(health.retransmissions(), 0s);
    EXPECT_EQ(health.silence_max(), settings.alone_after);
    EXPECT_EQ(health.vouched_silence_max(), settings.alone_after);
    EXPECT_EQ(health.probe_timeout(), 1s);
}

TEST_F(LocalHealthTest, ShortensTheProbeTimeoutOnlyBelowTheFastestPreset) {
    auto detector = FailureDetectorSettings::local();
    EXPECT_EQ(LocalHealth{detector}.probe_timeout(), 1s);
    detector.acceptable_heartbeat_pause = 25ms;
    EXPECT_EQ(LocalHealth{detector}.probe_timeout(), 1s);
    detector.min_std_deviation = 2ms; // both as with a failover-after of 200 ms
    EXPECT_EQ(LocalHealth{detector}.probe_timeout(), 75ms);
}

TEST_F(LocalHealthTest, AtItsWorstStaysWithinDetectionMax) {
    refute(LocalHealth::score_max);
    EXPECT_GT(health.silence_max(), settings.alone_after);
    EXPECT_LE(health.silence_max(), settings.detection_max());
    EXPECT_EQ(health.vouched_silence_max(), 12s);
    EXPECT_EQ(health.probe_timeout(), 4s);
}

TEST_F(LocalHealthTest, TakesOnlyAPartOfAShortRemovalMargin) {
    health.fit_into(2s);
    refute(LocalHealth::score_max);
    EXPECT_EQ(health.silence_max(), settings.alone_after + 200ms);
    EXPECT_EQ(health.vouched_silence_max(), settings.alone_after + 1s);
    EXPECT_EQ(health.probe_timeout(), 500ms);
}

} // namespace
} // namespace muster
