// SPDX-License-Identifier: Apache-2.0
/// The rules of the ownership lease that need an exact order of events, and its messages.
#include "node/ownership/protocol.hpp"
#include <algorithm>
#include <gtest/gtest.h>

namespace muster::ownership {
namespace {

using namespace std::chrono_literals;
using Kind = Message::Kind;

/// The protocol of member 0 of five, which have been Up for an hour.
class OwnershipProtocol : public testing::Test {
protected:
    static constexpr auto margin = 20s;

    explicit OwnershipProtocol(
        std::shared_ptr<const DowningStrategy> strategy = std::make_shared<KeepMajorityStrategy>())
        : protocol(std::move(strategy), margin) {
        for (std::size_t i = 0; i < 5; ++i) members_.push_back(member(i, MemberStatus::Up));
        publish({MemberUp{members_.front()}});
        now += 1h;
    }
    static UniqueAddress node(std::size_t i) {
        return {Address::remote("akka.tcp", "test", "h" + std::to_string(i), 2551),
                Uid{static_cast<std::int64_t>(i) + 1}};
    }
    static Member member(std::size_t i, MemberStatus status) {
        return {node(i), status, {}, static_cast<std::int32_t>(i) + 1};
    }
    void publish(const std::vector<ClusterEvent>& events) {
        auto gossip = Gossip::from_parts(members_, {}, {}, {}, {});
        auto state = std::make_shared<const MembershipState>(
            node(0), "default", std::make_shared<const Gossip>(std::move(gossip).value()));
        model_ = SbrModel::from_state(*state);
        model_.count_downed();
        protocol.on_published(std::move(state), events, true, &model_, now);
    }
    void down(std::size_t i) {
        std::ranges::replace(members_, member(i, MemberStatus::Up), member(i, MemberStatus::Down));
        publish({MemberDowned{member(i, MemberStatus::Down)}});
    }
    /// In one change. The process of `ended` is proven dead.
    void remove(const std::vector<std::size_t>& removed, std::optional<std::size_t> ended = {}) {
        std::vector<ClusterEvent> events;
        for (const std::size_t i : removed) {
            std::erase(members_, member(i, MemberStatus::Up));
            events.emplace_back(MemberRemoved{member(i, MemberStatus::Removed), MemberStatus::Down,
                                              i == ended ? 0s : margin, i == ended});
        }
        publish(events);
    }
    /// The processes of all `removed` have ended.
    bool loses_majority(const std::vector<std::size_t>& removed) const {
        std::vector<ClusterEvent> events;
        events.reserve(removed.size());
        for (const std::size_t i : removed)
            events.emplace_back(
                MemberRemoved{member(i, MemberStatus::Removed), MemberStatus::Down, 0s, true});
        return protocol.view().loses_majority(events);
    }
    /// The messages that `message` causes.
    Outbox receive(std::size_t from, Message message) {
        message.to = node(0).uid();
        protocol.on_message(node(from), message, now);
        return protocol.take_outbox(now);
    }
    /// The wait that this member imposes on a successor.
    Duration wait() {
        const Outbox answers =
            receive(1, {.kind = Kind::Claim, .epoch = ++epoch_, .members = protocol.view().digest()});
        Duration longest{};
        for (const FormerLease& former : answers.at(0).message.formers)
            longest = std::max(longest, former.remaining);
        return longest;
    }

    Instant now{};
    Protocol protocol;

private:
    std::vector<Member> members_;
    SbrModel model_{node(0), "default"};
    std::uint64_t epoch_ = 0;
};

TEST_F(OwnershipProtocol, GrantsNothingToADownMemberANonMemberOrForAnotherIncarnation) {
    EXPECT_EQ(receive(4, {.kind = Kind::Renew}).size(), 1U);
    EXPECT_FALSE(protocol.on_message(node(4), {.kind = Kind::Renew, .to = Uid{99}}, now));
    down(4);
    EXPECT_TRUE(receive(4, {.kind = Kind::Renew}).empty());
    EXPECT_TRUE(receive(7, {.kind = Kind::Renew}).empty());
}

class OwnershipUnderKeepOldest : public OwnershipProtocol {
protected:
    OwnershipUnderKeepOldest() : OwnershipProtocol(std::make_shared<KeepOldestStrategy>()) {}
};

TEST_F(OwnershipUnderKeepOldest, AMajorityIsNotLostWhileAQuorumRemains) {
    EXPECT_FALSE(loses_majority({2, 3, 4}));
    EXPECT_TRUE(loses_majority({0, 1, 2}));
}

TEST_F(OwnershipUnderKeepOldest, HalfOfTheMembersAreNoLostMajorityEvenWithTheQuorum) {
    remove({4});
    ASSERT_FALSE(protocol.view().keeps_quorum_without(std::vector{node(0), node(1)}));
    EXPECT_FALSE(loses_majority({0, 1}));
}

TEST_F(OwnershipProtocol, CountsTheLeaseFromTheRequestAndNotFromTheGrant) {
    protocol.set_wanted(true, now);
    const Instant asked_at = now;
    now += 3s;
    receive(1, {.kind = Kind::Grant, .asked_at = asked_at});
    receive(2, {.kind = Kind::Grant, .asked_at = now + 1h});
    EXPECT_EQ(protocol.valid_until(), Instant::min());
    receive(2, {.kind = Kind::Grant, .asked_at = asked_at});
    EXPECT_EQ(protocol.valid_until(), asked_at + lease_length);
    const Outbox relayed = receive(4, {.kind = Kind::RelayRenew});
    const auto grant =
        std::ranges::find(relayed, Kind::RelayGrant, [](auto& out) { return out.message.kind; });
    ASSERT_NE(grant, relayed.end());
    EXPECT_EQ(grant->message.length, lease_length - 3s) << "a relay passes on only what it has";
}

TEST_F(OwnershipProtocol, WaitsForTheLastGrantUnlessTheDeathIsProven) {
    receive(3, {.kind = Kind::Renew});
    receive(4, {.kind = Kind::Renew});
    now += 1s;
    remove({4}, 4);
    EXPECT_EQ(wait(), 0s);
    now += 1h;
    receive(3, {.kind = Kind::Renew});
    now += 1s;
    remove({3});
    EXPECT_EQ(wait(), grant_length - 1s);
}

TEST_F(OwnershipProtocol, WaitsForTheLengthThatTheHolderAskedFor) {
    EXPECT_EQ(receive(4, {.kind = Kind::Renew, .length = 2s}).at(0).message.length, 2s);
    remove({4});
    EXPECT_EQ(wait(), 2250ms);
    now += 1h;
    receive(3, {.kind = Kind::Renew});
    receive(3, {.kind = Kind::Renew, .length = 2s});
    remove({3});
    EXPECT_EQ(wait(), grant_length) << "a shorter grant does not end a longer one";
}

TEST_F(OwnershipProtocol, HoldsNoLongerThanAQuorumHasRecorded) {
    protocol.set_wanted(true, now);
    receive(1, {.kind = Kind::Grant, .asked_at = now});
    receive(2, {.kind = Kind::Grant, .asked_at = now, .length = 2s});
    EXPECT_EQ(protocol.valid_until(), now + 2s);
}

TEST_F(OwnershipProtocol, WaitsForALeaseThatADeadRelayMayHavePassedOn) {
    receive(3, {.kind = Kind::Renew});
    remove({3, 4}, 3);
    EXPECT_EQ(wait(), grant_length);
}

TEST_F(OwnershipProtocol, AssumesThatAMemberThatGoesHasGrantedToTheLast) {
    remove({4});
    EXPECT_EQ(wait(), 0s);
    now += 1s;
    remove({3}, 3);
    EXPECT_EQ(wait(), grant_length - 1s) << "member 3 may have granted to member 4";
    now += 1h;
    remove({2}, 2);
    EXPECT_EQ(wait(), 0s);
}

TEST_F(OwnershipProtocol, WaitsForALeaseFromTheQuorumBeforeAChange) {
    remove({4}, 4);
    now += 2s;
    remove({3});
    EXPECT_EQ(wait(), grant_length - 2s);
}

TEST_F(OwnershipProtocol, WaitsForTheMarginIfTheSurvivorsAreNoQuorum) {
    remove({2, 3, 4});
    EXPECT_EQ(wait(), margin);
}

class OwnershipWithoutQuorums : public OwnershipProtocol {
protected:
    OwnershipWithoutQuorums() : OwnershipProtocol(nullptr) {}
};

TEST_F(OwnershipWithoutQuorums, UsesTheMarginRule) {
    protocol.set_wanted(true, now);
    EXPECT_EQ(protocol.valid_until(), now + lease_length) << "without a grant";
    protocol.take_outbox(now);
    remove({4});
    EXPECT_EQ(wait(), margin);
}

TEST_F(OwnershipWithoutQuorums, DoesNotTrustItsOwnGrantAloneRightAfterAStall) {
    protocol.set_wanted(true, now);
    now += 1min;
    protocol.advance({now, {}});
    EXPECT_LT(protocol.valid_until(), now);
    receive(1, {.kind = Kind::Grant, .asked_at = now});
    EXPECT_EQ(protocol.valid_until(), now + lease_length);

    now += 1min;
    protocol.advance({now, {}});
    now += 2s;
    protocol.advance({now, {}});
    EXPECT_EQ(protocol.valid_until(), now + lease_length) << "nobody has objected";
}

TEST_F(OwnershipProtocol, AnswersATakeoverOnlyOnceItKnowsOfTheSameRemovals) {
    Hasher rest{"ownership members"};
    for (std::size_t i = 0; i < 4; ++i) rest.add(node(i).key());
    EXPECT_TRUE(receive(1, {.kind = Kind::Claim, .epoch = 5, .members = rest.finish().low | 1U}).empty());
    receive(4, {.kind = Kind::Renew});
    remove({4});
    const Outbox answers = protocol.take_outbox(now);
    ASSERT_EQ(answers.size(), 1U);
    EXPECT_EQ(answers[0].message.formers, (std::vector<FormerLease>{{node(4).key(), grant_length}}));
    EXPECT_EQ(receive(2, {.kind = Kind::Claim, .epoch = 5}).at(0).message.kind, Kind::ClaimRefused);
}

TEST(OwnershipMessage, IsReadBackAndRefusedIfTruncatedOrOutOfRange) {
    const auto decode = [](const std::string& bytes) {
        return Message::decode(std::as_bytes(std::span{bytes}));
    };
    const Message message{
        Kind::ClaimGranted, Uid{-3}, 9, Instant{7s}, 2s, 8, 77, {{{1, 2}, 3s}, {{4, 5}, {}, true}}};
    const std::string bytes = message.encode();
    EXPECT_EQ(decode(bytes), message);
    EXPECT_EQ(decode(bytes + "a later field"), message);
    for (std::size_t size = 0; size < bytes.size(); ++size)
        EXPECT_FALSE(decode(bytes.substr(0, size))) << size;
    const Message failing{.kind = Kind::Renew, .is_failing = true};
    EXPECT_EQ(decode(failing.encode()), failing);
    EXPECT_TRUE(failing.encode().starts_with(Message{.kind = Kind::Renew}.encode()))
        << "0.5.0 reads that much";
    EXPECT_FALSE(decode(Message{}.encode()));
    EXPECT_FALSE(decode(Message{.kind = Kind::RelayGrant, .length = lease_length + 1ns}.encode()));
    EXPECT_FALSE(decode(Message{.kind = Kind::Claim, .epoch = ~std::uint64_t{0}}.encode()));
    EXPECT_FALSE(decode(Message{.kind = Kind::ClaimGranted, .formers = {{{}, -1s}}}.encode()));
}

} // namespace
} // namespace muster::ownership
