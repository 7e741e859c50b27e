// SPDX-License-Identifier: Apache-2.0
#include "cluster/state/credibility.hpp"

#include "../core/subject_support.hpp"
#include "cluster/core/reaper.hpp"
#include "cluster/core/second_opinion.hpp"
#include <gtest/gtest.h>
#include <muster/cluster/state/questions.hpp>

namespace muster::testing::credibility_test {
namespace {

/// The joiners j and k accuse b.
class Credibility : public ::testing::Test {
protected:
    Gossip gossip() const {
        return gossip_of({up(a, 1), up(b, 2), up(c, 3), joiner, member(k, MemberStatus::WeaklyUp)}, seen,
                         records);
    }
    MembershipState state(const UniqueAddress& self = a) const {
        return {self, "default", std::make_shared<const Gossip>(gossip())};
    }
    bool is_available(const UniqueAddress& subject, const UniqueAddress& self = a) const {
        const bool is_listed =
            std::ranges::count(available_by_age(state(self)), subject, &Member::unique_address) != 0;
        EXPECT_NE(is_listed, is_credibly_accused_excluding_downed(state(self), subject));
        return is_listed;
    }
    /// The member events since the last call.
    std::string events() {
        const MembershipState before = std::exchange(published, state());
        std::string names;
        for (const ClusterEvent& event :
             credible_events(&before, published, diff_events(&before, &published)))
            if (member_of(event) != nullptr) names += std::string{name_of(event)} + ' ';
        return names;
    }
    /// The records after 10 s, in which node a, which is no monitor of b, hears nothing from it.
    Reachability records_after_second_opinion() const {
        CoreState core = core_of(a, gossip());
        core.expect_links(LinkCost::Plain, {});
        HeartbeatMonitor heartbeats{a, core.settings()};
        const PeerLinks links{core};
        SecondOpinion opinion{core, links, heartbeats};
        Effects out;
        for (milliseconds time{}; time < seconds{10}; time += milliseconds{10}) {
            if (time.count() % 1000 == 0) opinion.look(at(time).monotonic, out);
            heartbeats.mutual().on_timer(at(time), out);
        }
        return reap(core, heartbeats, at(seconds{10}), out).value_or(records);
    }

    const UniqueAddress j = node("j");
    const UniqueAddress k = node("k");
    Member joiner = member(j, MemberStatus::Joining);
    std::vector<UniqueAddress> seen{a};
    Reachability records = Reachability{}.unreachable(j, b).unreachable(k, b);
    MembershipState published = state();
};

TEST_F(Credibility, JoinersMakeAnEstablishedMemberUnavailableOnlyToJoiners) {
    EXPECT_TRUE(is_available(b));
    EXPECT_FALSE(is_available(b, j));
    records = records.unreachable(c, b);
    EXPECT_FALSE(is_available(b));
}

TEST_F(Credibility, AJoinerIsBelievedAboutAJoinerAndAboutATermination) {
    records = records.unreachable(j, k).terminated(j, c);
    EXPECT_FALSE(is_available(k));
    EXPECT_FALSE(is_available(c));
}

TEST_F(Credibility, TheLeaderAndConvergenceFollowAllRecordsAsInEarlierReleases) {
    records = records.unreachable(j, a);
    seen = {a, b, c, j, k};
    EXPECT_EQ(state(c).leader(), c);
    EXPECT_FALSE(state(c).convergence());
}

TEST_F(Credibility, EventsFollowTheCredibleRecords) {
    records = records.unreachable(j, c);
    EXPECT_EQ(events(), "");
    records = records.unreachable(a, b);
    EXPECT_EQ(events(), "UnreachableMember ");
    records = records.reachable(a, b).reachable(j, c);
    EXPECT_EQ(events(), "ReachableMember ");
    joiner = up(j, 4);
    EXPECT_EQ(events(), "MemberUp UnreachableMember ");
}

TEST_F(Credibility, ADownedJoinerIsNotBelievedEither) {
    joiner = member(j, MemberStatus::Down);
    EXPECT_EQ(events(), "MemberDowned ");
}

TEST_F(Credibility, OnlyBelievedRecordsAreEnough) {
    EXPECT_FALSE(state().is_unreachable_for_enough(b));
    EXPECT_TRUE(state(j).is_unreachable_for_enough(b));
    records = records.unreachable(c, b);
    EXPECT_FALSE(state().is_unreachable_for_enough(b));
    records = records.unreachable(a, b);
    EXPECT_TRUE(state().is_unreachable_for_enough(b));
}

/// The monitor c leaves out its record, because two joiners have one.
TEST_F(Credibility, TwoJoinersHideNoDeadMemberWhoseMonitorsRelyOnThem) {
    records = records_after_second_opinion();
    EXPECT_FALSE(is_available(b));
}

TEST_F(Credibility, SignsOfLifeFromBeforeItsDeathHideNoMember) {
    seen = {a, b};
    records = records.unreachable(b, j);
    records = records_after_second_opinion();
    EXPECT_FALSE(is_available(b));
}

} // namespace
} // namespace muster::testing::credibility_test
