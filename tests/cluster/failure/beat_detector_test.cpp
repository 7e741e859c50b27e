// SPDX-License-Identifier: Apache-2.0
// The detector and the numbers of mutual monitoring (protocol.md §12.8).
#include "../sbr_support.hpp"
#include "cluster/failure/beat_detector.hpp"
#include "cluster/failure/beat_numbers.hpp"
#include <gtest/gtest.h>

namespace {

using namespace muster;
using std::chrono::milliseconds;
using std::chrono::seconds;
using test::ms;

std::int64_t in_ms(Instant t) { return (t - Instant{}) / milliseconds{1}; }

struct BeatDetectorTest : ::testing::Test {
    BeatDetector detector{FailureDetectorSettings::lan()};
    void beat_regularly(std::int64_t until_ms) {
        detector.expect(ms(0), milliseconds{1000});
        for (std::int64_t t = 0; t <= until_ms; t += 200) detector.heard(ms(t), milliseconds{200});
    }
};

TEST_F(BeatDetectorTest, LosesPatienceWithinThreeQuartersOfASecondInALan) {
    beat_regularly(10'000);
    const std::int64_t patience = in_ms(detector.deadline()) - 10'000;
    EXPECT_GE(patience, 650);
    EXPECT_LE(patience, 750);
}

TEST_F(BeatDetectorTest, TheDeadlineIsWherePhiReachesTheThreshold) {
    beat_regularly(10'000);
    const Instant deadline = detector.deadline();
    EXPECT_LT(detector.phi(deadline - milliseconds{1}), detector.threshold());
    EXPECT_GE(detector.phi(deadline + milliseconds{1}), detector.threshold());
    EXPECT_TRUE(detector.is_available(deadline - milliseconds{1}));
    EXPECT_FALSE(detector.is_available(deadline));
}

TEST_F(BeatDetectorTest, APeerThatSlowsDownAsItSaidIsNotSuspected) {
    beat_regularly(20'000);
    detector.heard(ms(20'200), milliseconds{1000});
    EXPECT_TRUE(detector.is_available(ms(21'500)));
    EXPECT_TRUE(detector.heard(ms(21'200), milliseconds{1000}).recorded);
    EXPECT_TRUE(detector.is_available(ms(22'500)));
}

TEST_F(BeatDetectorTest, LearnsHowLateTheHeartbeatsOfAPeerAre) {
    beat_regularly(2'000);
    const Duration before = detector.deadline() - ms(2'000);
    for (std::int64_t t = 2'300; t < 20'000; t += 300) detector.heard(ms(t), milliseconds{200});
    EXPECT_GT(detector.deadline() - detector.last(), before + milliseconds{60});
}

TEST_F(BeatDetectorTest, ALatenessThatEndsAnOutageIsNotLearned) {
    beat_regularly(2'000);
    const Duration before = detector.deadline() - detector.last();
    EXPECT_FALSE(detector.heard(ms(60'000), milliseconds{200}).recorded);
    EXPECT_EQ(detector.deadline() - detector.last(), before);
}

TEST_F(BeatDetectorTest, NothingIsLearnedFromTheTimeAroundARestart) {
    beat_regularly(2'000);
    detector.restart(ms(2'500));
    EXPECT_TRUE(detector.is_available(ms(3'100)));
    EXPECT_FALSE(detector.heard(ms(3'100), milliseconds{200}).recorded);
    EXPECT_TRUE(detector.heard(ms(3'300), milliseconds{200}).recorded);
}

TEST_F(BeatDetectorTest, TheLocalPresetLosesPatienceWithinAQuarterOfASecond) {
    BeatDetector local{FailureDetectorSettings::local()};
    local.expect(ms(0), milliseconds{50});
    local.heard(ms(0), milliseconds{50});
    EXPECT_LT(local.deadline(), ms(250));
}

// --- numbers

struct BeatNumbersTest : ::testing::Test {
    BeatNumbers here, there;
    /// Whether the one that sends was heard as alive.
    static bool pass(BeatNumbers& from, BeatNumbers& to) {
        const std::uint8_t number = from.next();
        return to.take(number, from.heard());
    }
};

TEST_F(BeatNumbersTest, ProveTheRoundTripWithoutAnAnswer) {
    for (int i = 0; i < 1000; ++i) {
        EXPECT_TRUE(pass(here, there)) << i;
        EXPECT_TRUE(pass(there, here)) << i;
    }
}

TEST_F(BeatNumbersTest, WhoHearsThisNodeNoMoreIsNotTakenForAliveForLong) {
    for (int i = 0; i < 300; ++i) {
        pass(here, there);
        pass(there, here);
    }
    int alive = 0;
    for (int i = 0; i < 1000; ++i) {
        here.next(); // lost
        alive += pass(there, here) ? 1 : 0;
    }
    EXPECT_LT(alive, 8) << "nor when the numbers come round";
}

TEST_F(BeatNumbersTest, WhatComesLateOutOfABufferProvesNothing) {
    for (int i = 0; i < 20; ++i) {
        pass(here, there);
        pass(there, here);
    }
    std::vector<std::pair<std::uint8_t, std::uint8_t>> buffered;
    for (int i = 0; i < 30; ++i) {
        pass(here, there);
        const std::uint8_t number = there.next();
        buffered.emplace_back(number, there.heard());
    }
    const bool first = here.take(buffered[0].first, buffered[0].second);
    EXPECT_FALSE(first);
}

TEST_F(BeatNumbersTest, OneThatCountsFromTheBeginningIsUnderstood) {
    for (int i = 0; i < 100; ++i) {
        pass(here, there);
        pass(there, here);
    }
    there = BeatNumbers{};
    EXPECT_TRUE(pass(there, here));
    EXPECT_TRUE(pass(here, there));
    EXPECT_TRUE(pass(there, here));
}

} // namespace
