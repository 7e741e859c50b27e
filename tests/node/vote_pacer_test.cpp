// SPDX-License-Identifier: Apache-2.0
#include "node/removal/vote_pacer.hpp"

#include <gtest/gtest.h>
#include <string>

namespace muster::vote_pacer_test {
namespace {

using Requests = std::vector<std::pair<std::int64_t, VotePhase>>;

/// A pacer whose first batch is full, so that every further request waits. Members are named by their uid.
class FullVotePacer : public testing::Test {
protected:
    FullVotePacer() {
        for (std::size_t i = 0; i < VotePacer::batch_max; ++i) EXPECT_FALSE(defer(0, VotePhase::Prepare, 1));
    }
    static UniqueAddress member(std::int64_t uid) {
        return {Address::remote("akka.tcp", "test", "n" + std::to_string(uid), 2551), Uid{uid}};
    }
    bool defer(std::int64_t to, VotePhase phase, std::uint64_t version, bool has_decree = false) {
        SbrElectorateInfo info{.id = {version, 0}};
        if (has_decree) info.decree = SbrDecree{self};
        const auto shared = std::make_shared<const SbrElectorateInfo>(std::move(info));
        effect::Send send{member(to), VoteRequest{self, member(to), phase, {}, {}, shared}};
        return pacer.defer(send, now);
    }
    static Requests::value_type summary(const effect::Send& send) {
        const auto& request = std::get<VoteRequest>(send.message);
        return {request.to.uid().value, request.phase};
    }
    Requests next_batch() {
        now += VotePacer::interval;
        Requests requests;
        while (const auto send = pacer.next(now)) requests.push_back(summary(*send));
        return requests;
    }

    const UniqueAddress self = member(99);
    Instant now{};
    VotePacer pacer;
};

TEST_F(FullVotePacer, DropsOnlyTheAcceptsOfAVersionThatHasChosenItsDecree) {
    defer(1, VotePhase::Poll, 5);
    defer(2, VotePhase::Accept, 5, true);
    defer(3, VotePhase::Accept, 6, true);
    defer(4, VotePhase::Poll, 5, true);
    defer(5, VotePhase::Poll, 5, true);
    EXPECT_EQ(
        next_batch(),
        (Requests{{1, VotePhase::Poll}, {3, VotePhase::Accept}, {4, VotePhase::Poll}, {5, VotePhase::Poll}}));
}

TEST_F(FullVotePacer, KeepsAcceptsBesideAPollWithoutADecree) {
    defer(1, VotePhase::Accept, 5, true);
    defer(2, VotePhase::Poll, 5);
    EXPECT_EQ(next_batch(), (Requests{{1, VotePhase::Accept}, {2, VotePhase::Poll}}));
}

TEST_F(FullVotePacer, SendsTheRequestsOfAMemberInOrderAheadOfABroadcastToIt) {
    defer(1, VotePhase::Poll, 4, true);
    defer(2, VotePhase::Poll, 4, true);
    defer(1, VotePhase::Accept, 5, true);
    EXPECT_TRUE(pacer.take_ahead_of(SeenAck{self, member(1), {}}).empty());

    Requests ahead;
    for (const effect::Send& send : pacer.take_ahead_of(Converged{self, member(1), {}, {}}))
        ahead.push_back(summary(send));
    EXPECT_EQ(ahead, (Requests{{1, VotePhase::Poll}, {1, VotePhase::Accept}}));
    EXPECT_EQ(next_batch(), (Requests{{2, VotePhase::Poll}}));
}

} // namespace
} // namespace muster::vote_pacer_test
