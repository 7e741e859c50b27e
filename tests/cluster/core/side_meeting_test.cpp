// SPDX-License-Identifier: Apache-2.0
// Which of two running sides with one identity yields (protocol.md §5.14).
#include "cluster/core/side_meeting.hpp"

#include "side_support.hpp"
#include <deque>
#include <functional>
#include <gtest/gtest.h>

namespace muster::testing {
namespace {

/// The leader of a side. The test replies for the other members.
struct SideLeader : SideNode {
    SideLeader(const std::string& name, int members, ClusterSettings settings = {})
        : SideNode(all_up(nodes_named(name, members)), std::move(settings)) {}

    SideReport report_for(const UniqueAddress& receiver, Instant now) {
        side.confirmed = meeting.confirmed();
        return side.report_for(receiver, now);
    }

    /// The replies of `other` take `delay`.
    void step(SideLeader& other, Instant now, Duration delay) {
        if (has_yielded) return;
        Effects out;
        meeting.suspect(other.core.self(), now, out);
        meeting.tick(side, now, out);
        for (const effect::Send& send : of_type<effect::Send>(out)) {
            const std::uint64_t nonce = std::get<ClusterProbe>(send.message).nonce;
            if (send.to.uid) {
                ClusterInfo reply = reply_of({send.to.address, *send.to.uid}, nonce, side.at_best());
                if (change_members_reply) change_members_reply(reply);
                meeting.on_info(reply, side, now, out);
            } else if (!other.has_yielded) {
                in_flight.emplace_back(
                    now + delay, reply_of(other.core.self(), nonce, other.report_for(core.self(), now)));
            }
        }

        for (; !in_flight.empty() && in_flight.front().first <= now; in_flight.pop_front())
            meeting.on_info(in_flight.front().second, side, now, out);
        is_alarmed = is_alarmed || meeting.take_alarm();
        has_yielded = meeting.take_winner().has_value();
    }

    SideMeeting meeting{core, identity};
    std::function<void(ClusterInfo&)> change_members_reply;
    std::deque<std::pair<Instant, ClusterInfo>> in_flight;
    bool is_alarmed = false;
    bool has_yielded = false;
};

/// Returns who has yielded: "first", "second", "both" or "neither". `before_step` returns the delay.
std::string meet(
    SideLeader& first, SideLeader& second,
    const std::function<Duration()>& before_step = [] { return Duration{}; }) {
    for (Duration clock{}; clock < seconds{20}; clock += milliseconds{200}) {
        first.step(second, at(clock).monotonic, before_step());
        second.step(first, at(clock).monotonic, before_step());
    }
    if (first.has_yielded) return second.has_yielded ? "both" : "first";
    return second.has_yielded ? "second" : "neither";
}

TEST(SideMeeting, FiftyNodesNeverYieldToOne) {
    SideLeader one{"a", 1};
    SideLeader fifty{"b", 50};
    fifty.side.unanimous_at_ms = 1;
    EXPECT_EQ(meet(one, fifty), "first");
    EXPECT_TRUE(one.is_alarmed);
}

TEST(SideMeeting, OfEqualSidesTheOneThatWentOnWithoutAQuorumLastYields) {
    SideLeader later{"a", 2};
    SideLeader earlier{"b", 2};
    later.side.unanimous_at_ms = 2;
    earlier.side.unanimous_at_ms = 1;
    EXPECT_EQ(meet(later, earlier), "first");
}

TEST(SideMeeting, OfSidesThatDifferInNothingElseTheOneWithTheLowestAddressStays) {
    SideLeader lower{"a", 2};
    SideLeader higher{"b", 2};
    EXPECT_EQ(meet(lower, higher), "second");
}

TEST(SideMeeting, ANodeWithAnOldViewDoesNotPassForALargeSide) {
    SideLeader sleeper{"a", 50};
    SideLeader healthy{"b", 2};
    sleeper.change_members_reply = [](ClusterInfo& reply) { reply.nonce = 0; };
    EXPECT_EQ(meet(sleeper, healthy), "neither");
}

TEST(SideMeeting, AVoterWithoutAReportOnEitherSideOnlyRaisesTheAlarm) {
    for (const int members : {2, 4}) {
        SideLeader mixed{"a", members};
        SideLeader upgraded{"b", 3};
        mixed.change_members_reply = [](ClusterInfo& reply) { reply.detail = nullptr; };
        EXPECT_EQ(meet(mixed, upgraded), "neither");
        EXPECT_TRUE(mixed.is_alarmed && upgraded.is_alarmed);
    }
}

TEST(SideMeeting, NoSideYieldsIfItsLeaderOrAVoterHasYieldingOff) {
    for (const bool is_leader : {true, false}) {
        ClusterSettings settings;
        settings.yield_to_older_cluster = !is_leader;
        SideLeader smaller{"a", 2, settings};
        SideLeader larger{"b", 3};
        smaller.change_members_reply = [is_leader](ClusterInfo& reply) { reply.claim.yields = is_leader; };
        EXPECT_EQ(meet(smaller, larger), "neither");
        EXPECT_TRUE(smaller.is_alarmed && larger.is_alarmed);
    }
}

TEST(SideMeeting, LeavesSidesThatHaveRemovedEachOtherToTheirOwnRule) {
    SideLeader smaller{"a", 2};
    SideLeader larger{"b", 3};
    larger.change_members_reply = [&larger](ClusterInfo& reply) {
        SideReport report = larger.side.at_best();
        report.counts_rival = true;
        reply = larger.reply_of(reply.from, reply.nonce, report);
    };
    EXPECT_EQ(meet(smaller, larger), "neither");
}

TEST(SideMeeting, BothNeverYieldAlthoughTheOrderKeepsChangingAndRepliesAreLate) {
    std::size_t decided = 0;
    for (std::uint64_t seed = 1; seed <= 200; ++seed) {
        Random random{seed};
        SideLeader first{"a", 1};
        SideLeader second{"b", 1};
        const std::string loser = meet(first, second, [&] {
            for (SideLeader* const leader : {&first, &second})
                leader->side.unanimous_at_ms = static_cast<std::int64_t>(random.next() % 100);
            return Duration{milliseconds{random.next() % 1500}};
        });
        ASSERT_NE(loser, "both") << "seed " << seed;
        decided += loser == "neither" ? 0 : 1;
    }
    EXPECT_GT(decided, 100U);
}

TEST(SideMeeting, ProbesABoundedNumberOfSuspects) {
    SideLeader leader{"a", 1};
    Effects out;
    for (const UniqueAddress& suspect : nodes_named("x", 100))
        leader.meeting.suspect(suspect, at().monotonic, out);
    leader.meeting.tick(leader.side, at().monotonic, out);
    EXPECT_EQ(sent<ClusterProbe>(out).size(), SideMeeting::contacts_max);
    EXPECT_EQ(counted(out, "cluster.split.claims_unverified"), 100 - SideMeeting::contacts_max);

    leader.meeting.tick(leader.side, at(seconds{3}).monotonic, out);
    EXPECT_FALSE(leader.meeting.needs_ticks());
}

} // namespace
} // namespace muster::testing
