// SPDX-License-Identifier: Apache-2.0
/// Whom the leader of many members polls for a crash verdict (protocol.md §15.13).
#include "../sbr_support.hpp"
#include "base/crash_role.hpp"
#include "cluster/protocol/electorate.hpp"
#include "cluster/sbr/early_verdict.hpp"
#include <gtest/gtest.h>
#include <set>

namespace muster::test::sampled_poll_test {
namespace {

using namespace std::chrono_literals;

/// Member 0 leads. Members 70 and 80 accuse the last one, whose crash-after is over.
class SampledPoll : public ::testing::Test {
protected:
    static constexpr std::size_t size = 100;
    static std::string host(std::size_t i) { return "m" + std::to_string(100 + i); }

    static SbrSettings settings_with(std::chrono::milliseconds failover_after) {
        SbrSettings settings = settings_of("keep-majority", 20'000);
        settings.failover_after = failover_after;
        return settings;
    }

    explicit SampledPoll(std::chrono::milliseconds failover_after = {})
        : leader{host(0), settings_with(failover_after)} {
        const auto member_at = [](std::size_t i) {
            return member(host(i), MemberStatus::Up, {detail::crash_role(4s), "muster:failover"});
        };
        SbrElectorate electorate{.is_in_force = true};
        for (std::size_t i = 0; i < size; ++i) {
            leader.tell(0, MemberUp{member_at(i)});
            electorate.entries.push_back({node(host(i)), ElectorStatus::Voting});
        }
        leader.leader(0, host(0));
        leader.tell(0, UnreachableMember{member_at(size - 1)});
        leader.tell(0, ReachabilityChanged{rows({{host(70), host(size - 1)}, {host(80), host(size - 1)}})});
        leader.tell(0, SeenChanged{false, {node(host(0))}});
        // This saves the votes of 100 resolvers.
        const_cast<SbrModel&>(model()).set_electorate(std::make_shared<const SbrElectorate>(electorate));
        history.observe(model(), 20s, Instant{});
    }

    const SbrModel& model() const { return leader.runtime.view().model(); }

    /// Fires the timer, and delivers the replies. Returns how many members were asked.
    std::size_t poll() {
        Effects out;
        now += 200ms;
        early.on_timer({leader.runtime.view(), history, Instant{}, 5s, now}, {}, out);
        std::size_t asked = 0;
        for (const Effect& effect : out) {
            const auto* const send = std::get_if<effect::Send>(&effect);
            if (send == nullptr) continue;
            ++asked;
            reply_to(std::get<VoteRequest>(send->message));
        }
        return asked;
    }

    void reply_to(const VoteRequest& request) {
        VoteReply reply{request.to, request.from, VotePhase::Poll, request.ballot};
        if (unanswered.contains(request.to)) reply.nodes = {victim};
        if (refused.contains(request.to)) {
            reply.nodes = {victim};
            reply.electorate =
                std::make_shared<const SbrElectorateInfo>(SbrElectorateInfo{.refusing = {victim}});
        } else if (request.to == victim || !others_reply) {
            return;
        }
        EXPECT_TRUE(early.on_reply(reply, model(), after_replies));
    }

    const UniqueAddress victim = node(host(size - 1));
    Resolver leader;
    FailureHistory history;
    EarlyVerdict early;
    Instant now{4s};
    std::set<UniqueAddress> refused;    ///< the members whose connections the victim refuses
    std::set<UniqueAddress> unanswered; ///< those whose probes only time out
    bool others_reply = true;
    Effects after_replies;
};

TEST_F(SampledPoll, AsksFewMembersWhileNobodyReportsRefusals) {
    for (int i = 0; i < 50; ++i) ASSERT_LE(poll(), Poll::sample_size + 1);
    EXPECT_TRUE(early.wanted().empty());
    EXPECT_TRUE(after_replies.empty());
}

TEST_F(SampledPoll, AsksAllAtOnceWhenAnAccuserReportsRefusals) {
    refused = {node(host(70)), node(host(80))};
    poll();
    ASSERT_EQ(after_replies.size(), 1U);
    EXPECT_EQ(std::get<effect::SetTimer>(after_replies.front()).delay, 0s);
    EXPECT_EQ(poll(), size - 1);
    poll();
    EXPECT_EQ(early.wanted(), std::vector{victim});
}

TEST_F(SampledPoll, FindsWitnessesThatHaveWrittenNoRecord) {
    refused = {node(host(90)), node(host(91))};
    for (int i = 0; i < 8; ++i) poll();
    EXPECT_EQ(early.wanted(), std::vector{victim});
}

TEST_F(SampledPoll, EarlierRepliesMakeNoMajorityForAVerdict) {
    for (int i = 0; i < 10; ++i) poll();
    refused = {node(host(70)), node(host(80))};
    others_reply = false;
    for (int i = 0; i < 5; ++i) poll();
    EXPECT_TRUE(early.wanted().empty());
    EXPECT_EQ(early.obstacle(), "no majority has answered the poll");

    others_reply = true;
    for (int i = 0; i < 2; ++i) poll();
    EXPECT_EQ(early.wanted(), std::vector{victim});
}

class PollWithFailoverAfter : public SampledPoll {
protected:
    PollWithFailoverAfter() : SampledPoll{1500ms} {}
};

TEST_F(PollWithFailoverAfter, AsksAllDuringAHoldAndRenewsItWithoutAQuorum) {
    early.on_stall(Instant{-10s});
    others_reply = false;
    while (now < Instant{9900ms}) ASSERT_EQ(poll(), size - 1);

    others_reply = true;
    unanswered = {node(host(70)), node(host(80))};
    for (int i = 0; i < 10; ++i) poll();
    EXPECT_TRUE(early.wanted().empty());
    EXPECT_EQ(early.obstacle(), "no quorum has answered this node");
}

} // namespace
} // namespace muster::test::sampled_poll_test
