// SPDX-License-Identifier: Apache-2.0
/// The ages in the electorate follow those in the gossip, for keep-oldest (protocol.md §15.12).
#include "cluster/sbr/decrees.hpp"

#include "../sbr_support.hpp"
#include "cluster/sbr/electorate.hpp"
#include <gtest/gtest.h>

namespace muster::test::decrees {
namespace {

/// The members a, b and c became Up in that order, but the decrees had predicted c before b.
class MispredictedAges : public ::testing::Test {
protected:
    SbrModel model() const {
        SbrModel made(node("a"), "default");
        made.count_downed();
        for (const Member& one : members_) made.add(one);
        made.set_electorate(std::make_shared<const SbrElectorate>(electorate_));
        return made;
    }

    std::optional<SbrDecree> decree_of(const DowningStrategy& strategy) const {
        const auto gossip = std::make_shared<const Gossip>(
            Gossip::from_parts(members_, nodes("abc"), Reachability{}, VectorClock{}, {}).value());
        const MembershipState state{node("a"), "default", gossip};
        const SbrSettings settings = settings_of(std::string{strategy.name()});
        const SbrModel counted = model();
        return next_decree({settings, strategy, counted, state, electorate_});
    }

    const KeepOldestStrategy oldest_{false};
    std::vector<Member> members_{member("a"), member("b"), member("c")};
    SbrElectorate electorate_{.id = {.version = 3},
                              .is_in_force = true,
                              .entries = {{node("a"), ElectorStatus::Voting, 1},
                                          {node("b"), ElectorStatus::Voting, 3},
                                          {node("c"), ElectorStatus::Voting, 2}}};
};

TEST_F(MispredictedAges, AreCorrectedByOneDecreeWithKeepOldest) {
    const std::optional<SbrDecree> decree = decree_of(oldest_);
    ASSERT_TRUE(decree.has_value());
    const std::vector<ElectorateEntry> corrected{{node("b"), ElectorStatus::Voting, 2},
                                                 {node("c"), ElectorStatus::Voting, 3}};
    EXPECT_EQ(decree.value().entries, corrected);

    electorate_ = electorate_.after(decree.value());
    EXPECT_FALSE(decree_of(oldest_).has_value());
}

TEST_F(MispredictedAges, AreCorrectedInTheDecreeThatReleasesTheOldest) {
    members_.front() = member("a", MemberStatus::Leaving);
    electorate_ = electorate_.after(decree_of(oldest_).value());
    EXPECT_TRUE(is_quorum(oldest_, model(), nodes("b")));
    EXPECT_FALSE(is_quorum(oldest_, model(), nodes("c")));
}

TEST_F(MispredictedAges, StayUntilTheJoinerIsUp) {
    members_ = {member("a"), member("b", MemberStatus::Joining), member("c", MemberStatus::Up, {}, 2)};
    EXPECT_FALSE(decree_of(oldest_).has_value());
}

TEST_F(MispredictedAges, CostNoVoteWithKeepMajority) {
    EXPECT_FALSE(decree_of(KeepMajorityStrategy{}).has_value());
}

TEST(FirstDecree, WaitsUntilAMemberIsReadyForAVote) {
    const std::vector<Member> members{member("a", MemberStatus::Joining)};
    const auto gossip = std::make_shared<const Gossip>(
        Gossip::from_parts(members, nodes("a"), Reachability{}, VectorClock{}, {}).value());
    const MembershipState state{node("a"), "default", gossip};
    SbrModel model(node("a"), "default");
    model.add(members.front());
    const SbrSettings settings = settings_of("keep-majority");
    const KeepMajorityStrategy strategy{};
    const SbrElectorate none;
    DecreeBasis basis{settings, strategy, model, state, none};
    EXPECT_FALSE(next_decree(basis).has_value());
    basis.ready = nodes("a");
    EXPECT_EQ(next_decree(basis).value_or(SbrDecree{node("a")}).entries.size(), 1U);
}

} // namespace
} // namespace muster::test::decrees
