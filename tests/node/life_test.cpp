// SPDX-License-Identifier: Apache-2.0
/// The states of a daemon and their transitions.
#include "node/life.hpp"
#include <gtest/gtest.h>

namespace muster::test {
namespace {

DaemonCmd::Any join_of_life() { return DaemonCmd::Join{Address::remote("akka.tcp", "test", "seed", 1)}; }

TEST(DaemonLife, HoldsALimitedNumberOfJoinsUntilTheStart) {
    Life life;
    for (std::size_t i = 0; i <= Life::held_joins_max; ++i) life.hold_join(join_of_life());
    EXPECT_FALSE(life.has_started());
    EXPECT_FALSE(life.start_outcome().has_value());

    EXPECT_EQ(life.start().size(), Life::held_joins_max);
    EXPECT_TRUE(life.is_running());
    life.stop(ShutdownReason::Requested);
    EXPECT_TRUE(life.has_started());
}

TEST(DaemonLife, DoesNotRunOrJoinIfTheLeaseAnswersDuringTheShutdown) {
    Life life;
    life.hold_join(join_of_life());
    life.stop(ShutdownReason::Requested);
    EXPECT_FALSE(life.start_outcome().has_value());

    EXPECT_TRUE(life.start().empty());
    EXPECT_TRUE(life.has_started());
    EXPECT_TRUE(life.is_stopping_or_ended());
}

TEST(DaemonLife, KeepsTheErrorOfItsStartBeyondTheEnd) {
    Life life;
    life.fail_start(Error{Errc::io, "the lease", "it is unusable", {}});
    EXPECT_TRUE(life.is_stopping_or_ended());
    EXPECT_TRUE(life.start().empty());
    life.end(ShutdownReason::CannotStart);

    EXPECT_FALSE(life.has_started());
    EXPECT_EQ(life.start_outcome().value_or(result<void>{}).error().code, Errc::io);
    EXPECT_EQ(life.end_reason(), ShutdownReason::CannotStart);
}

TEST(DaemonLife, MayRejoinAfterADowningUnlessAStopWasRequestedBeforeTheEnd) {
    for (const bool is_requested : {false, true}) {
        Life life;
        life.start();
        life.stop(ShutdownReason::Downed);
        if (is_requested) life.stop(ShutdownReason::Requested);
        life.end(ShutdownReason::Downed);
        life.stop(ShutdownReason::Requested);
        EXPECT_TRUE(life.has_ended());
        EXPECT_EQ(life.may_rejoin(), !is_requested);
    }
}

} // namespace
} // namespace muster::test
