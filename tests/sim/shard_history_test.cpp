// SPDX-License-Identifier: Apache-2.0
/// Each test gives the checker of shards a history that breaks one rule.
#include "../simulation/shards/history.hpp"
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <vector>

namespace muster::sim::test {
namespace {

/// Process `a` owns shard 0, whose entity 7 has handled one message of `b`.
class ShardChecker : public testing::Test {
protected:
    ShardChecker() {
        history.began(b, 1, {1, 0});
        history.began(a, 0, {1, 1});
        history.created(a, 0, 7, StateOrigin::First);
        history.accepted(message(0));
        history.delivered(a, 0, message(0), 0);
    }
    ShardHistory::Message message(std::uint64_t number) const { return {b, 7, number}; }
    void hand_over() {
        history.ended(a, 0);
        history.began(b, 0, {1, 2});
    }
    void take_over() {
        history.failed(a);
        history.began(b, 0, {2, 0});
    }
    void expect_only(const char* invariant) { EXPECT_THAT(broken, testing::ElementsAre(invariant)); }

    const ShardHistory::Process a{0, 1};
    const ShardHistory::Process b{1, 1};
    std::vector<std::string> broken;
    ShardHistory history{[this](std::string invariant, const std::string&) { broken.push_back(invariant); }};
};

TEST_F(ShardChecker, AcceptsAHandOver) {
    hand_over();
    history.runs(b, 0);
    history.accepted(message(1));
    history.delivered(b, 0, message(1), 1);
    history.expect_all_delivered();
    EXPECT_THAT(broken, testing::IsEmpty());
}

TEST_F(ShardChecker, AcceptsATakeoverThatLosesStateAndMessages) {
    take_over();
    history.ended(a, 0);
    history.created(b, 0, 7, StateOrigin::Lost);
    history.delivered(b, 0, message(5), 0);
    EXPECT_THAT(broken, testing::IsEmpty());
}

TEST_F(ShardChecker, NoticesABeginBesideAHealthyOwner) {
    history.began(b, 0, {2, 0});
    expect_only("shard-two-owners");
}

TEST_F(ShardChecker, NoticesAFormerOwnerThatStillRuns) {
    take_over();
    history.runs(a, 0);
    expect_only("shard-two-owners");
}

TEST_F(ShardChecker, NoticesADeliveryAfterTheEnd) {
    history.ended(a, 0);
    history.delivered(a, 0, message(1), 1);
    expect_only("shard-two-owners");
}

TEST_F(ShardChecker, NoticesATokenThatDoesNotRise) {
    history.failed(a);
    history.began(b, 0, {1, 1});
    expect_only("shard-token");
}

TEST_F(ShardChecker, NoticesAStateThatIsLostWithoutAFailure) {
    hand_over();
    history.created(b, 0, 7, StateOrigin::Lost);
    expect_only("shard-state");
}

TEST_F(ShardChecker, BlamesNoLossOnAFailureBeforeTheHandOver) {
    history.failed({2, 1});
    hand_over();
    history.created(b, 0, 7, StateOrigin::Lost);
    expect_only("shard-state");
}

TEST_F(ShardChecker, NoticesALossThatIsCalledAFirstStart) {
    take_over();
    history.created(b, 0, 7, StateOrigin::First);
    expect_only("shard-state");
}

TEST_F(ShardChecker, AcceptsAFirstStartOnceAllFormerHostsAreGone) {
    const ShardHistory::Process newcomer{2, 1};
    history.failed(a);
    history.leaves(b);
    history.began(newcomer, 0, {2, 0});
    history.created(newcomer, 0, 7, StateOrigin::First);
    EXPECT_THAT(broken, testing::IsEmpty());
}

TEST_F(ShardChecker, NoticesAStaleState) {
    hand_over();
    history.delivered(b, 0, message(1), 0);
    expect_only("shard-state");
}

TEST_F(ShardChecker, NoticesADuplicate) {
    hand_over();
    history.delivered(b, 0, message(0), 1);
    expect_only("entity-order");
}

TEST_F(ShardChecker, NoticesAnOvertakenMessage) {
    history.delivered(a, 0, message(2), 1);
    history.delivered(a, 0, message(1), 2);
    expect_only("entity-order");
}

TEST_F(ShardChecker, NoticesALostMessage) {
    history.accepted(message(1));
    history.expect_all_delivered();
    expect_only("entity-lost");
}

} // namespace
} // namespace muster::sim::test
