// SPDX-License-Identifier: Apache-2.0
// How often a leader may broadcast (protocol.md §6.6, Pace); with whole cores: churn_test.cpp.
#include "cluster/core/broadcast_pace.hpp"

#include "../core_support.hpp"
#include <gtest/gtest.h>

namespace muster::testing {
namespace {

struct BroadcastPaceTest : ::testing::Test {
    static Instant after(int ms) { return at(milliseconds{ms}).monotonic; }
    /// Begins a broadcast, and returns the size of its first batch.
    std::size_t broadcast(ChangeKind kind, std::size_t members = 200, bool is_batched = false) {
        pace.begin({version, kind, members, is_batched}, std::vector(members, b), after(0));
        return pace.take_batch(after(0)).size();
    }
    void acknowledge(int members, int ms) {
        for (int i = 0; i < members; ++i) pace.on_ack(version, after(ms));
    }

    Hash128 version{1, 1};
    BroadcastPace pace{seconds{1}};
};

TEST_F(BroadcastPaceTest, TheFirstBroadcastDoesNotWait) {
    EXPECT_LE(pace.next(ChangeKind::Records), after(0));
    EXPECT_LE(pace.next(ChangeKind::Members), after(0));
}

TEST_F(BroadcastPaceTest, ABroadcastIsInFlightUntilThreeQuartersHaveAcknowledgedIt) {
    broadcast(ChangeKind::Members);
    acknowledge(149, 10);
    EXPECT_EQ(pace.next(ChangeKind::Members), after(800));
    acknowledge(1, 20);
    acknowledge(50, 30);
    EXPECT_EQ(pace.next(ChangeKind::Members), after(20));
    EXPECT_EQ(pace.next(ChangeKind::Records), after(20)) << "the first accusation opens the window";
}

TEST_F(BroadcastPaceTest, AnAckOfAMergeCountsAndALateOneOfTheBroadcastBeforeDoesNot) {
    const Hash128 before{2, 2};
    pace.begin({before, ChangeKind::Members, 200}, {}, after(-1000));
    broadcast(ChangeKind::Members);
    acknowledge(149, 10);
    pace.on_ack(before, after(15));
    pace.on_ack(Hash128{3, 3}, after(20));
    EXPECT_EQ(pace.flight_end(), after(20));
}

TEST_F(BroadcastPaceTest, RecordsAfterRecordsWaitAMillisecondPerMember) {
    broadcast(ChangeKind::Records);
    acknowledge(200, 10);
    EXPECT_EQ(pace.next(ChangeKind::Records), after(200));
    EXPECT_EQ(pace.next(ChangeKind::Members), after(10));
}

TEST_F(BroadcastPaceTest, SlowAcksLengthenTheWindowToTwiceTheirTime) {
    broadcast(ChangeKind::Records);
    acknowledge(200, 300);
    EXPECT_EQ(pace.next(ChangeKind::Records), after(600));
}

TEST_F(BroadcastPaceTest, ABatchFollowsWhenThreeQuartersOfTheOneBeforeHaveAcknowledged) {
    EXPECT_EQ(broadcast(ChangeKind::Members, 200, true), 64U);
    acknowledge(47, 5);
    EXPECT_TRUE(pace.take_batch(after(5)).empty());
    acknowledge(1, 6);
    EXPECT_EQ(pace.take_batch(after(6)).size(), 64U);
}

TEST_F(BroadcastPaceTest, WithoutAcksAllBatchesAreSentWithinTheHoldLimit) {
    std::size_t sent = broadcast(ChangeKind::Members, 200, true);
    while (pace.has_batches_left()) sent += pace.take_batch(pace.next_batch()).size();
    EXPECT_EQ(sent, 200U);
    EXPECT_EQ(pace.next_batch(), after(600));
}

TEST_F(BroadcastPaceTest, NothingIsHeldBackForLongerThanAGossipIntervalPer250Members) {
    broadcast(ChangeKind::Records, 1000);
    EXPECT_EQ(pace.next(ChangeKind::Records), after(4000));
    EXPECT_EQ(pace.next(ChangeKind::Members), after(4000));

    const BroadcastPace frequent{milliseconds{100}};
    EXPECT_EQ(frequent.hold_max(100), milliseconds{100});
    EXPECT_EQ(frequent.hold_max(250), milliseconds{100});
    EXPECT_EQ(frequent.hold_max(1000), milliseconds{400});
    EXPECT_EQ(BroadcastPace{seconds{10}}.hold_max(1000), seconds{4});
}

} // namespace
} // namespace muster::testing
