// SPDX-License-Identifier: Apache-2.0
// The roll call (protocol.md §15.5) of one of nine members, with the default times.
#include "../sbr_support.hpp"
#include "cluster/sbr/roll_call.hpp"
#include <gtest/gtest.h>

namespace muster::test::roll_calls {
namespace {

using namespace std::chrono_literals;

/// Member i is unreachable from the start.
class Caller {
public:
    explicit Caller(const std::string& self, MemberStatus status = MemberStatus::Up)
        : model(node(self), "default") {
        model.count_downed();
        for (const char host : std::string("abcdefgh")) model.add(member({host}));
        model.add(member(self, status));
        model.add_unreachable(member("i"));
        call.observe(model, false, ms(0));
    }

    /// Ticks once a second, and returns whether the node has to stop at the last tick. `answering` reply
    /// only for themselves, and `deputy` for a.
    bool run_until(std::int64_t end_s, const std::string& answering, const RollCall* deputy = nullptr) {
        bool must_stop = false;
        while (now_s < end_s) {
            Effects out;
            must_stop = call.tick(KeepMajorityStrategy(), model, {35s, 10s, 6s, 1s}, ms(++now_s * 1000),
                                  is_listening, out);
            asked.clear();
            for (const Effect& effect : out)
                if (const auto* send = std::get_if<effect::Send>(&effect))
                    answer(std::get<VoteRequest>(send->message), answering, deputy);
        }
        return must_stop;
    }

    /// Whether its reply makes an isolated member go on.
    bool vouches() const { return !Caller("h").run_until(40, "", &call); }

    SbrModel model;
    RollCall call;
    std::string asked; ///< at the last tick
    std::int64_t now_s = 0;
    bool is_listening = false;

private:
    void answer(const VoteRequest& request, const std::string& answering, const RollCall* deputy) {
        const std::string host = hosts({request.to});
        asked += host;
        if (deputy != nullptr && host == "a")
            call.on_reply(deputy->reply_to(request));
        else if (answering.find(host) != std::string::npos)
            call.on_reply({request.to, request.from, VotePhase::Poll, request.ballot, {}, {}, {}});
    }
};

TEST(RollCall, BeginsInTimeToStopANodeAtTheDeadline) {
    Caller h("h");
    h.run_until(23, "");
    EXPECT_EQ(h.asked, "");
    EXPECT_FALSE(h.run_until(35, "efg"));
    EXPECT_TRUE(h.run_until(36, "efg"));
}

TEST(RollCall, StopsANodeOnceNoQuorumHasAnsweredForHalfOfStableAfter) {
    Caller a("a");
    EXPECT_FALSE(a.run_until(50, "bcde"));
    EXPECT_FALSE(a.run_until(60, "bcd"));
    EXPECT_TRUE(a.run_until(61, "bcd"));
}

TEST(RollCall, AsksOnlyTheDeputiesWhileOneVouches) {
    Caller a("a");
    a.run_until(30, "bcde");
    EXPECT_EQ(a.asked, "bcdefghi");
    Caller h("h");
    EXPECT_FALSE(h.run_until(100, "", &a.call));
    EXPECT_EQ(h.asked, "abc");
    EXPECT_FALSE(h.vouches()) << "no quorum has answered it directly";
}

TEST(RollCall, AsksEverybodyAmongMembersOfAReleaseThatDoesNotVouch) {
    Caller h("h");
    for (std::int64_t second = 1; second < 100; ++second) ASSERT_FALSE(h.run_until(second, "abcd")) << second;
}

TEST(RollCall, IsVouchedForOnlyWhileTheQuorumsAnswerIsFresh) {
    Caller a("a");
    a.run_until(30, "bcde");
    a.run_until(31, "");
    a.call.expire_vouching(ms(35'000));
    EXPECT_TRUE(a.vouches());
    a.call.expire_vouching(ms(35'001));
    EXPECT_FALSE(a.vouches());
}

TEST(RollCall, StopsVouchingByItsOwnTicks) {
    Caller a("a");
    a.run_until(30, "bcde");
    a.run_until(36, "");
    EXPECT_FALSE(a.vouches());
}

TEST(RollCall, AsksFewMembersOfALargeClusterUntilItIsAboutToStop) {
    Caller z("z");
    for (int i = 0; i < 400; ++i) z.model.add(member("m" + std::to_string(i)));
    const auto requests_at = [&](std::int64_t second) {
        Effects out;
        z.call.tick(KeepMajorityStrategy(), z.model, {35s, 10s, 6s, 1s}, ms(second * 1000), false, out);
        return static_cast<std::size_t>(std::ranges::count_if(
            out, [](const Effect& effect) { return std::holds_alternative<effect::Send>(effect); }));
    };
    for (std::int64_t second = 24; second <= 29; ++second) EXPECT_EQ(requests_at(second), RollCall::deputies);
    for (std::int64_t second = 30; second <= 32; ++second)
        EXPECT_EQ(requests_at(second), RollCall::deputies_max);
    EXPECT_GT(requests_at(33), 400U);
}

TEST(RollCall, ExcusesAStallOnlyIfAQuorumHadAnsweredUntilThen) {
    const auto stops_while_listening = [](const std::string& answering) {
        Caller a("a");
        a.run_until(35, answering);
        a.now_s = 50;
        a.is_listening = true;
        return a.run_until(55, "");
    };
    EXPECT_TRUE(stops_while_listening(""));
    EXPECT_FALSE(stops_while_listening("bcde"));
}

TEST(RollCall, ExcusesAStallAfterAQuorumHasAnsweredAtTheLastMoment) {
    Caller a("a");
    a.run_until(40, "bcde");
    a.run_until(49, "");
    a.run_until(50, "bcde");
    a.now_s = 65;
    a.is_listening = true;
    EXPECT_FALSE(a.run_until(70, ""));
}

TEST(RollCall, KeepsAJoinerBesideAQuorumButDoesNotLetItVouch) {
    Caller j("j", MemberStatus::Joining);
    EXPECT_FALSE(j.run_until(100, "abcde"));
    EXPECT_FALSE(j.vouches());
}

TEST(RollCall, CountsALateAnswerFromTheTimeOfItsRequest) {
    Caller a("a");
    a.run_until(35, "");
    for (const UniqueAddress& from : nodes("bcde"))
        EXPECT_TRUE(a.call.on_reply({from, node("a"), VotePhase::Poll, {1, 2}, {}, {}, {}}));
    EXPECT_TRUE(a.run_until(36, ""));
}

TEST(RollCall, AsksEverybodyTwiceAfterAStall) {
    Caller a("a");
    a.run_until(30, "bcde");
    a.now_s = 60;
    EXPECT_FALSE(a.run_until(62, ""));
    EXPECT_TRUE(a.run_until(63, ""));
}

TEST(RollCall, KeepsItsDeadlineThroughACalmUnlessThatConvergesOrLasts) {
    const auto stops_after_calm = [](bool converges, std::int64_t length_s) {
        Caller h("h");
        h.run_until(10, "");
        h.model.add_reachable(member("i"));
        h.call.observe(h.model, converges, ms(10'000));
        h.run_until(10 + length_s, "");
        h.model.add_unreachable(member("i"));
        h.call.observe(h.model, false, ms(h.now_s * 1000));
        return h.run_until(36, "");
    };
    EXPECT_TRUE(stops_after_calm(false, 2));
    EXPECT_FALSE(stops_after_calm(true, 2));
    EXPECT_FALSE(stops_after_calm(false, 7));
}

TEST(RollCall, CountsARecordAboutThisNodeAsUnrest) {
    Caller h("h");
    h.model.add_reachable(member("i"));
    h.model.set_reachability(rows({{"a", "h"}}));
    h.call.observe(h.model, false, ms(0));
    EXPECT_TRUE(h.run_until(36, ""));
}

} // namespace
} // namespace muster::test::roll_calls
