// SPDX-License-Identifier: Apache-2.0
// What a member sends to one that holds an older version of the electorate (protocol.md §15.12).
#include "cluster/sbr/electorate_sync.hpp"

#include "../sbr_support.hpp"
#include "cluster/sbr/poll_kind.hpp"
#include <gtest/gtest.h>

namespace muster::test::electorate_syncs {
namespace {

/// a and b hold version 1, which has 300 electors.
struct ElectorateSyncTest : ::testing::Test {
    ElectorateSyncTest() {
        SbrDecree first{node("a")};
        for (const char* const host : {"a", "b"}) {
            model.add(member(host));
            first.entries.push_back({node(host)});
        }
        for (int i = 2; i < 300; ++i) first.entries.push_back({node("m" + std::to_string(1000 + i))});
        a.announce(first, model, out);
        b.on_request(last<VoteRequest>(), model, out);
    }
    template <class Message>
    Message last() const {
        return std::get<Message>(std::get<effect::Send>(out.back()).message);
    }
    /// b misses the announcements, and enough ticks pass for them to count as lost.
    void advance_a(int versions) {
        for (int i = 0; i < versions; ++i) a.announce({node("a")}, model, out);
        pass_ticks();
    }
    void pass_ticks() {
        for (int i = 0; i < 3; ++i) a.on_tick();
    }
    VoteReply poll_a() {
        b.ask(node("a"), out);
        a.on_request(last<VoteRequest>(), model, out);
        return last<VoteReply>();
    }
    /// What a sends ahead of its answer to a roll call of b.
    VoteRequest call_a() {
        const auto info = std::make_shared<const SbrElectorateInfo>(SbrElectorateInfo{b.electorate()->id});
        a.compare_with(
            {node("b"), node("a"), VotePhase::Poll, poll_ballot(SbrPollKind::RollCall, 1), {}, info}, out);
        return last<VoteRequest>();
    }

    SbrModel model{node("a"), "default"};
    ElectorateSync a{node("a")};
    ElectorateSync b{node("b")};
    Effects out;
};

TEST_F(ElectorateSyncTest, AMemberThatLacksOneDecreeGetsNoSnapshot) {
    advance_a(1);
    const VoteReply reply = poll_a();
    EXPECT_FALSE(reply.electorate->snapshot);
    b.on_reply(reply, model, out);
    EXPECT_TRUE(*b.electorate() == *a.electorate());

    advance_a(1);
    const VoteRequest request = call_a();
    EXPECT_FALSE(request.electorate->snapshot);
    b.on_request(request, model, out);
    EXPECT_TRUE(*b.electorate() == *a.electorate());
    EXPECT_FALSE(last<VoteReply>().electorate->snapshot);
}

TEST_F(ElectorateSyncTest, ALargeSnapshotIsRepeatedOnlyAfterSomeTicks) {
    advance_a(2);
    EXPECT_TRUE(poll_a().electorate->snapshot);
    EXPECT_FALSE(poll_a().electorate->snapshot);
    pass_ticks();
    b.on_reply(poll_a(), model, out);
    EXPECT_TRUE(*b.electorate() == *a.electorate());
}

TEST_F(ElectorateSyncTest, TheVersionGoesAheadOfEveryAnswerToARollCall) {
    advance_a(2);
    EXPECT_TRUE(poll_a().electorate->snapshot);
    EXPECT_TRUE(call_a().electorate->snapshot);
}

} // namespace
} // namespace muster::test::electorate_syncs
