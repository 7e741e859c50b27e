// SPDX-License-Identifier: Apache-2.0
#include "cluster/removal/removal_margin.hpp"

#include "../sample.hpp"
#include "base/crash_role.hpp"
#include "cluster/protocol/electorate.hpp"
#include <gtest/gtest.h>

namespace muster::removal::margin_test {
namespace {

using namespace std::chrono_literals;
using std::chrono::milliseconds;

class Margin : public ::testing::Test {
protected:
    static Member plain(const std::string& host) { return sample::member(host, MemberStatus::Up, 1); }
    static Member with_crash_after(const std::string& host) {
        return sample::member(host, MemberStatus::Up, 2, {detail::crash_role(1s)});
    }
    /// Returns the margins in the events. That of "early" is extended by 15 s.
    std::vector<milliseconds> remove(const std::vector<MemberRemoved>& removals) {
        std::vector<ClusterEvent> events(removals.begin(), removals.end());
        const auto extension = [](const Member& gone) { return gone.address().host == "early" ? 15s : 0s; };
        margin.on_removed(events, sample::node("self"), extension, now);
        std::vector<milliseconds> margins;
        margins.reserve(events.size());
        for (const ClusterEvent& event : events)
            margins.push_back(std::get<MemberRemoved>(event).removal_margin);
        return margins;
    }
    std::uint64_t told_ms(const Member& receiver) const {
        SbrModel model{sample::node("self"), "default"};
        model.add(receiver);
        ClusterMessage message = VoteRequest{model.self(),
                                             receiver.unique_address(),
                                             VotePhase::Poll,
                                             {},
                                             {},
                                             std::make_shared<const SbrElectorateInfo>()};
        margin.add_to(message, model, now);
        return std::get<VoteRequest>(message).electorate->margin_left_ms;
    }

    Instant now = Instant{} + 1h;
    RemovalMargin margin{10s, 20s};
};

TEST_F(Margin, StartsOnlyForAnotherMemberThatMayStillWork) {
    remove({{plain("self"), MemberStatus::Down}, {plain("left"), MemberStatus::Exiting}});
    EXPECT_FALSE(margin.settled_at());
    remove({{plain("missed-down"), MemberStatus::Up}});
    EXPECT_EQ(margin.settled_at(), now + 10s);
}

TEST_F(Margin, IsTheLongestOfTheMembersThatAreRemovedTogether) {
    EXPECT_EQ(remove({{plain("a"), MemberStatus::Down}, {plain("early"), MemberStatus::Down}}),
              (std::vector<milliseconds>{25s, 25s}));
}

TEST_F(Margin, IsNotShortenedByALaterRemoval) {
    remove({{plain("early"), MemberStatus::Down}});
    now += 1s;
    remove({{plain("a"), MemberStatus::Down}});
    EXPECT_EQ(margin.settled_at(), now + 24s);
}

TEST_F(Margin, OfAMemberWithCrashAfterIsToldOnlyToJoiners) {
    const Member joiner = sample::member("joiner", MemberStatus::Joining);
    remove({{plain("early"), MemberStatus::Down}});
    EXPECT_EQ(told_ms(joiner), 0U);

    remove({{with_crash_after("a"), MemberStatus::Down}});
    now += 4s;
    EXPECT_EQ(told_ms(joiner), 6000U);
    EXPECT_EQ(told_ms(plain("b")), 0U);
    now += 7s;
    EXPECT_EQ(told_ms(joiner), 0U);
}

TEST_F(Margin, IsAdoptedUpToTheLongestAndPassedOn) {
    margin.adopt(0, now);
    EXPECT_FALSE(margin.settled_at());
    margin.adopt(UINT64_MAX, now);
    EXPECT_EQ(margin.settled_at(), now + 30s);
    EXPECT_EQ(told_ms(sample::member("joiner", MemberStatus::Joining)), 30'000U);
}

TEST_F(Margin, IsEstimatedFromATombstoneIfAMemberHasCrashAfter) {
    const WallTime wall{1'000'000};
    const auto estimate = [&](const Member& remaining, milliseconds age) {
        const Tombstone tombstone{sample::node("gone"), wall - age};
        margin.estimate_from(Gossip::from_parts({remaining}, {}, {}, {}, {tombstone}).value(), {now, wall});
        return margin.settled_at();
    };
    EXPECT_FALSE(estimate(plain("a"), 1s));
    EXPECT_FALSE(estimate(with_crash_after("a"), 31s));
    EXPECT_EQ(estimate(with_crash_after("a"), 12s), now + 18s);
    EXPECT_EQ(estimate(with_crash_after("a"), -1h), now + 30s) << "the leader's clock is ahead";
}

} // namespace
} // namespace muster::removal::margin_test
