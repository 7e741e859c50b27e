// SPDX-License-Identifier: Apache-2.0
// Silence is confirmed before it is said (protocol.md §12.8, Confirmation).
#include "../sbr_support.hpp"

#include "cluster/failure/silence_check.hpp"
#include <gtest/gtest.h>

namespace {

using namespace muster;
using std::chrono::milliseconds;
using test::ms;
using test::node;
using test::nodes;

SilenceInquiry inquiry(const std::string& asked) { return {nodes(asked), ms(100), ms(3000)}; }

TEST(SilenceInquiry, WhereNobodyCanBeAskedSilenceIsSaidAtOnce) {
    EXPECT_TRUE(inquiry("").is_confirmed(ms(0)));
}

TEST(SilenceInquiry, IsConfirmedAsSoonAsAllHearNothingEither) {
    SilenceInquiry asked = inquiry("bc");
    asked.vote(node("b"), false);
    EXPECT_FALSE(asked.is_confirmed(ms(50)));
    asked.vote(node("c"), false);
    EXPECT_TRUE(asked.is_confirmed(ms(50)));
}

TEST(SilenceInquiry, OneVoteIsEnoughWhenTheTimeIsOver) {
    SilenceInquiry asked = inquiry("bc");
    asked.vote(node("b"), false);
    EXPECT_FALSE(asked.is_confirmed(ms(99)));
    EXPECT_TRUE(asked.is_confirmed(ms(100)));
}

TEST(SilenceInquiry, OneThatHearsTheMemberPutsItOff) {
    SilenceInquiry asked = inquiry("bcd");
    asked.vote(node("b"), false);
    asked.vote(node("c"), false);
    asked.vote(node("d"), true);
    EXPECT_FALSE(asked.is_confirmed(ms(2999)));
    EXPECT_EQ(asked.next(ms(200)), ms(3000));
    EXPECT_TRUE(asked.is_confirmed(ms(3000))) << "but not for ever: the link between the two may be broken";
}

TEST(SilenceInquiry, WhoeverGetsNoVoteSuspectsItselfFirst) {
    const SilenceInquiry asked = inquiry("bc");
    EXPECT_FALSE(asked.is_confirmed(ms(2999)));
    EXPECT_TRUE(asked.is_confirmed(ms(3000)));
}

TEST(SilenceInquiry, ARowOfAnotherMonitorIsAVoteWhichTheMemberMayRefute) {
    EXPECT_FALSE(inquiry("").is_confirmed(ms(99), true)) << "the member has been asked";
    EXPECT_TRUE(inquiry("").is_confirmed(ms(100), true));
    SilenceInquiry heard = inquiry("b");
    heard.vote(node("b"), true);
    EXPECT_FALSE(heard.is_confirmed(ms(100), true));
}

TEST(SilenceInquiry, EachVotesOnceAndOnlyWhoWasAsked) {
    SilenceInquiry asked = inquiry("bc");
    asked.vote(node("b"), false);
    asked.vote(node("b"), false);
    asked.vote(node("x"), false);
    EXPECT_FALSE(asked.is_confirmed(ms(50)));
}

TEST(OwedVotes, AreGivenWhenSomethingComesOrTheTimeIsOver) {
    OwedVotes votes;
    votes.owe({node("a"), node("s"), ms(50)});
    votes.owe({node("b"), node("s"), ms(60)});
    votes.owe({node("b"), node("t"), ms(55)});
    EXPECT_EQ(votes.next(), ms(50));
    EXPECT_EQ(votes.take(node("s")).size(), 2U);
    EXPECT_TRUE(votes.take(node("s")).empty());
    EXPECT_TRUE(votes.take_due(ms(54)).empty());
    const auto due = votes.take_due(ms(55));
    ASSERT_EQ(due.size(), 1U);
    EXPECT_EQ(due[0].to, node("b"));
    EXPECT_FALSE(votes.next().has_value());
}

TEST(OwedVotes, HaveALimit) {
    OwedVotes votes;
    for (int i = 0; i < 10'000; ++i) votes.owe({node("a"), node("s"), ms(i)});
    EXPECT_EQ(votes.take(node("s")).size(), OwedVotes::votes_max);
}

} // namespace
