// SPDX-License-Identifier: Apache-2.0
/// How a leader tells a crash loop from a pause (protocol.md §15.12).
#include "cluster/sbr/failure_history.hpp"

#include "../sbr_support.hpp"
#include "cluster/sbr/decrees.hpp"
#include <gtest/gtest.h>

namespace muster::test::failure_history {
namespace {

/// d fails at 10 s, and c at 20 s.
FailureHistory history_with_c_up_at(std::int64_t up_ms) {
    FailureHistory history;
    SbrModel one_failed = split("a", {member("a"), member("b"), member("c")}, {member("d")});
    one_failed.set_reachability(rows({{"a", "d"}}));
    history.observe(one_failed, SbrSettings{}.stable_after, ms(10'000));
    history.on_up(node("c"), ms(up_ms));

    SbrModel two_failed = split("a", {member("a"), member("b")}, {member("c"), member("d")});
    two_failed.set_reachability(rows({{"a", "c"}, {"a", "d"}}));
    history.observe(two_failed, SbrSettings{}.stable_after, ms(20'000));
    return history;
}

TEST(SignsOfACrashLoop, AMemberThatCameDuringAFailureAndFailsWithinSixSecondsIsNotPausing) {
    EXPECT_EQ(history_with_c_up_at(14'000).records_beyond(elector_pause_max, ms(20'000)).size(), 2U);
    EXPECT_EQ(history_with_c_up_at(13'999).records_beyond(elector_pause_max, ms(20'000)).size(), 1U);
}

TEST(SignsOfACrashLoop, AMemberThatFailsWithinThreeSecondsStaysNew) {
    EXPECT_EQ(hosts(history_with_c_up_at(17'000).new_members(ms(22'000))), "c");
    EXPECT_EQ(hosts(history_with_c_up_at(16'999).new_members(ms(22'000))), "");
}

/// d fails at 10 s. a, b and c become Up afterwards, and e has been Up before.
bool decides_beside_the_leader(const char* self, std::int64_t a_up_ms) {
    FailureHistory history;
    SbrModel model = split(self, {member("a"), member("b"), member("c"), member("e")}, {member("d")});
    model.set_reachability(rows({{"e", "d"}}));
    history.observe(model, SbrSettings{}.stable_after, ms(10'000));
    history.on_up(node("b"), ms(12'000));
    history.on_up(node("c"), ms(12'000));
    history.on_up(node("a"), ms(a_up_ms));
    return history.is_first_witness(model, SbrSettings{}.stable_after, ms(20'000));
}

TEST(FirstWitness, ANewcomerDecidesOnlyInPlaceOfLaterOnes) {
    EXPECT_TRUE(decides_beside_the_leader("e", 12'000));
    EXPECT_FALSE(decides_beside_the_leader("b", 12'000));
    EXPECT_TRUE(decides_beside_the_leader("b", 15'000));
    EXPECT_FALSE(decides_beside_the_leader("c", 15'000));
}

} // namespace
} // namespace muster::test::failure_history
