// SPDX-License-Identifier: Apache-2.0
/// The promise between the two electors of an electorate (protocol.md §15.12).
#include "cluster/sbr/casting_vote.hpp"

#include "../sbr_support.hpp"
#include <gtest/gtest.h>

namespace muster::test::casting_votes {
namespace {

using namespace std::chrono_literals;

/// a is the chair, and b its partner.
class TwoElectors : public ::testing::Test {
protected:
    struct Elector {
        explicit Elector(const char* host) : model(node(host), "default") {
            model.count_downed();
            for (const char* const one : {"a", "b"}) model.add(member(one));
            enter(3);
        }
        void enter(std::uint64_t version) {
            model.set_electorate(std::make_shared<const SbrElectorate>(
                SbrElectorate{{version}, true, {{node("a")}, {node("b")}}}));
        }

        SbrModel model;
        CastingVote vote;
    };

    void advance(Elector& elector, Duration time, bool is_calm = true, Duration suspended = {}) {
        elector.vote.advance({strategy_, elector.model, 20s, is_calm, Instant{1h} + time, suspended}, out_);
    }
    VoteReply ask(Duration time) {
        advance(b_, time);
        return a_.vote.reply_to(std::get<VoteRequest>(std::get<effect::Send>(out_.back()).message),
                                a_.model.electorate()->id);
    }
    bool outlives_chair(Duration time, Duration suspended = {}) {
        Elector partner = b_;
        partner.model.add(member("a", MemberStatus::Down));
        advance(partner, time, false, suspended);
        return partner.vote.has_chair_ended_in_time();
    }
    bool needs_partner(Elector& elector) {
        return elector.vote.awaited(strategy_, elector.model) == node("b");
    }

    const KeepMajorityStrategy strategy_{};
    Elector a_{"a"};
    Elector b_{"b"};
    Effects out_;
};

TEST_F(TwoElectors, TheChairDecidesAloneOnlyAfterStableAfterWithoutCalm) {
    advance(a_, 0s);
    advance(a_, 30s, false);
    advance(a_, 49s, false);
    EXPECT_TRUE(needs_partner(a_));
    advance(a_, 50s, false);
    EXPECT_FALSE(needs_partner(a_));
    advance(a_, 51s);
    EXPECT_TRUE(needs_partner(a_));
}

TEST_F(TwoElectors, TheChairDoesNotWaitForAPartnerThatHasEnded) {
    a_.model.add(member("b", MemberStatus::Down));
    EXPECT_FALSE(needs_partner(a_));
}

TEST_F(TwoElectors, APromiseCountsFromTheQuestionAndThroughASuspension) {
    advance(a_, 0s);
    const VoteReply reply = ask(0s);
    advance(b_, 5s);
    b_.vote.on_reply(reply);
    EXPECT_TRUE(outlives_chair(17s));
    EXPECT_FALSE(outlives_chair(18s));
    EXPECT_FALSE(outlives_chair(6s, 12s));
}

TEST_F(TwoElectors, AChairThatIsNotCalmPromisesNothing) {
    advance(a_, 0s, false);
    b_.vote.on_reply(ask(0s));
    EXPECT_FALSE(outlives_chair(1s));
}

TEST_F(TwoElectors, AChairWithALaterVersionPromisesNothing) {
    a_.enter(4);
    advance(a_, 0s);
    b_.vote.on_reply(ask(0s));
    EXPECT_FALSE(outlives_chair(1s));
}

TEST_F(TwoElectors, AJoinerPromisesBeforeItBecomesTheChair) {
    const auto alone = std::make_shared<const SbrElectorate>(SbrElectorate{{2}, true, {{node("b")}}});
    a_.model.set_electorate(alone);
    b_.model.set_electorate(alone);
    advance(a_, 0s);
    b_.vote.on_reply(ask(0s));
    b_.enter(3);
    EXPECT_TRUE(outlives_chair(1ms));
}

} // namespace
} // namespace muster::test::casting_votes
