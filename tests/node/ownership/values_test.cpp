// SPDX-License-Identifier: Apache-2.0
/// The rules of the ownership lease that need an exact order of events, and its messages.
#include "base/failover_role.hpp"
#include "node/ownership/protocol.hpp"
#include <algorithm>
#include <gtest/gtest.h>

namespace muster::ownership {
namespace {

using namespace std::chrono_literals;
using Kind = Message::Kind;

/// The protocol of member 0. The members have been Up for an hour.
class OwnershipProtocol : public testing::Test {
protected:
    static constexpr auto margin = 20s;

    explicit OwnershipProtocol(
        std::shared_ptr<const DowningStrategy> strategy = std::make_shared<KeepMajorityStrategy>(),
        std::size_t members = 5, Duration short_length = lease_length)
        : protocol(std::move(strategy), margin, short_length) {
        for (std::size_t i = 0; i < members; ++i) members_.push_back(member(i, MemberStatus::Up));
        if (members != 0) publish({MemberUp{members_.front()}});
        now += 1h;
    }
    static UniqueAddress node(std::size_t i) {
        return {Address::remote("akka.tcp", "test", "h" + std::to_string(i), 2551),
                Uid{static_cast<std::int64_t>(i) + 1}};
    }
    Member member(std::size_t i, MemberStatus status) const {
        const auto age = static_cast<std::int32_t>(std::ranges::count(elders, i) != 0 ? i : 100 + i);
        return {node(i), status, {std::string{detail::failover_role}}, age};
    }
    void publish(const std::vector<ClusterEvent>& events) {
        auto gossip = Gossip::from_parts(members_, {}, accusations, {}, {});
        auto state = std::make_shared<const MembershipState>(
            node(0), "default", std::make_shared<const Gossip>(std::move(gossip).value()));
        model_ = SbrModel::from_state(*state);
        model_.count_downed();
        model_.set_electorate(mandate_.electorate);
        protocol.on_published(std::move(state), events, converges, &model_, now);
    }
    /// Makes the next version of the electorate, in which `nodes` have `status`.
    void decree(const std::vector<std::size_t>& nodes, ElectorStatus status) {
        SbrDecree change{node(0)};
        for (const std::size_t i : nodes) change.entries.push_back({node(i), status});
        mandate_ = {.electorate = std::make_shared<const SbrElectorate>(mandate_.electorate->after(change))};
        model_.set_electorate(mandate_.electorate);
        protocol.on_mandate(mandate_, now);
    }
    void accept_decree() {
        mandate_.has_accepted_decree = true;
        protocol.on_mandate(mandate_, now);
    }
    void down(std::size_t i) {
        std::ranges::replace(members_, member(i, MemberStatus::Up), member(i, MemberStatus::Down));
        publish({MemberDowned{member(i, MemberStatus::Down)}});
    }
    /// Returns the name of the change in a Records.
    std::uint64_t join(const std::vector<std::size_t>& joiners) {
        std::vector<ClusterEvent> events;
        events.reserve(joiners.size());
        for (const std::size_t i : joiners)
            events.emplace_back(MemberUp{members_.emplace_back(member(i, MemberStatus::Up))});
        std::ranges::sort(members_, {}, &Member::unique_address);
        publish(events);
        return youngest_up(protocol.view().state(), events);
    }
    /// Another process at the address of the removed member `i` becomes Up.
    void join_successor_of(std::size_t i) {
        const Member successor{{node(i).address(), Uid{99}}, MemberStatus::Up, {}, 200};
        members_.push_back(successor);
        std::ranges::sort(members_, {}, &Member::unique_address);
        publish({MemberUp{successor}});
    }
    /// `records` are those of its Release.
    void leave(std::size_t i, std::vector<FormerLease> records) {
        receive(i, {.kind = Kind::Release, .formers = std::move(records)});
        remove({i});
    }
    /// In one change. The lease of `ended` is known to be over, but its records are lost.
    void remove(const std::vector<std::size_t>& removed, std::optional<std::size_t> ended = {}) {
        if (ended) receive(*ended, {.kind = Kind::Release});
        std::vector<ClusterEvent> events;
        for (const std::size_t i : removed) {
            std::erase(members_, member(i, MemberStatus::Up));
            events.emplace_back(MemberRemoved{member(i, MemberStatus::Removed), MemberStatus::Down,
                                              i == ended ? 0s : margin});
        }
        publish(events);
    }
    /// The messages that `message` causes.
    Outbox receive(std::size_t from, Message message) {
        message.to = node(0).uid();
        protocol.on_message(node(from), message, now);
        return protocol.take_outbox(now);
    }
    /// The wait that this member imposes on a successor.
    Duration wait(std::size_t successor = 1) {
        const Outbox answers = receive(successor, {.kind = Kind::Claim,
                                                   .epoch = ++epoch_,
                                                   .members = protocol.view().digest(),
                                                   .asks_newcomers = asks_newcomers});
        Duration longest{};
        for (const FormerLease& former : answers.at(0).message.formers)
            longest = std::max(longest, former.remaining);
        return longest;
    }

    Instant now{};
    bool converges = true;
    bool asks_newcomers = true; ///< the successor in wait()
    Reachability accusations;
    std::vector<std::size_t> elders; ///< older than member 0
    Protocol protocol;

private:
    std::vector<Member> members_;
    LeaderMandate mandate_;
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

/// All five members are the electors of version 1, and the gossip never converges.
class OwnershipWithElectorate : public OwnershipProtocol {
protected:
    OwnershipWithElectorate() {
        decree({0, 1, 2, 3, 4}, ElectorStatus::Voting);
        now += 1h;
        converges = false;
    }
    /// Member 4 is voted down while member 3 is silent, and this node takes over.
    void take_over_from(std::vector<UniqueAddress> holders) {
        decree({4}, ElectorStatus::Down);
        accusations = accusations.unreachable(node(0), node(3));
        remove({4});
        protocol.add_call({.id = 1, .takes_over = true, .scope = Claims::Scope{std::move(holders), now}});
    }
    /// Whether the takeover is complete once `members` have granted its claim.
    bool completes_with(const std::vector<std::size_t>& members) {
        protocol.advance({now, {}});
        const std::uint64_t epoch = protocol.take_outbox(now).at(0).message.epoch;
        for (const std::size_t i : members) receive(i, {.kind = Kind::ClaimGranted, .epoch = epoch});
        return protocol.advance({now, {}}).value_or(Claims::Progress{}).epoch != 0;
    }
};

TEST_F(OwnershipWithElectorate, AGrantCountsForNoVersionThatItsGrantorHasVotedToEnd) {
    EXPECT_EQ(receive(1, {.kind = Kind::Renew}).at(0).message.electorate, 1U);
    accept_decree();
    const std::string bytes = receive(1, {.kind = Kind::Renew}).at(0).message.encode();
    EXPECT_EQ(Message::decode(std::as_bytes(std::span{bytes})).value_or(Message{}).electorate, 2U);
}

TEST_F(OwnershipWithElectorate, AHolderCountsAGrantOnlyOnceItHasThatVersion) {
    protocol.set_wanted(true, now);
    for (const std::size_t i : {1, 2, 3}) receive(i, {.kind = Kind::Grant, .asked_at = now, .electorate = 2});
    EXPECT_EQ(protocol.valid_until(), Instant::min());
    decree({4}, ElectorStatus::Leaving);
    EXPECT_EQ(protocol.valid_until(), now + lease_length);
}

TEST_F(OwnershipWithElectorate, ADownEntryEndsTheGrantsBeforeTheGossipHasIt) {
    decree({4}, ElectorStatus::Down);
    EXPECT_TRUE(receive(4, {.kind = Kind::Renew}).empty());
    EXPECT_TRUE(receive(4, {.kind = Kind::RelayRenew}).empty());
}

TEST_F(OwnershipWithElectorate, ARemovedQuorumOfAnEarlierVersionCostsOneGrantLength) {
    decree({2, 3, 4}, ElectorStatus::Leaving);
    decree({2, 3, 4}, ElectorStatus::Down);
    remove({2, 3, 4});
    EXPECT_EQ(wait(), grant_length);
}

TEST_F(OwnershipWithElectorate, AQuorumThatAnOperatorDownsCostsTheMargin) {
    decree({2, 3, 4}, ElectorStatus::Down);
    remove({2, 3, 4});
    EXPECT_EQ(wait(), margin);
}

/// The members 2 to 4 were Terminated and downed without a vote, after a restart or a quarantine.
class TerminatedQuorum : public OwnershipWithElectorate {
protected:
    TerminatedQuorum() {
        for (const std::size_t i : {2, 3, 4}) accusations = accusations.terminated(node(0), node(i));
        publish({});
        decree({2, 3, 4}, ElectorStatus::Down);
        accusations = {};
        remove({2, 3, 4});
    }
    std::uint64_t start_takeover() {
        protocol.add_call({.id = 1, .takes_over = true});
        protocol.advance({now, {}});
        return protocol.take_outbox(now).at(0).message.epoch;
    }
    void report_margin(std::uint64_t epoch) {
        receive(1, {.kind = Kind::ClaimGranted, .epoch = epoch, .formers = {{node(4).key(), margin}}});
        EXPECT_EQ(protocol.advance({now, {}}).value_or(Claims::Progress{}).remaining, margin);
    }
};

TEST_F(TerminatedQuorum, CostsTheMarginIfItWasOnlyQuarantined) {
    join({5, 6, 7});
    EXPECT_EQ(wait(), margin);
}

TEST_F(TerminatedQuorum, CostsOneGrantLengthOnceEachHasASuccessor) {
    for (const std::size_t i : {2, 3}) join_successor_of(i);
    EXPECT_EQ(wait(), margin);
    join_successor_of(4);
    EXPECT_EQ(wait(), grant_length);
}

TEST_F(TerminatedQuorum, ATakeoverThatWaitsForTheMarginAsksAgainWhenAMemberIsUp) {
    report_margin(start_takeover());
    EXPECT_EQ(protocol.due(), now + margin);
    join_successor_of(4);
    EXPECT_LE(protocol.due(), now);
}

TEST_F(TerminatedQuorum, ATakeoverAsksAgainIfAMemberBecameUpWhileItAsked) {
    const std::uint64_t epoch = start_takeover();
    join_successor_of(4);
    protocol.on_message({node(4).address(), Uid{99}},
                        {.kind = Kind::ClaimGranted, .to = node(0).uid(), .epoch = epoch}, now);
    report_margin(epoch);
    EXPECT_LE(protocol.due(), now);
}

TEST_F(TerminatedQuorum, ATakeoverAlsoWaitsForTheReplyOfAMemberThatBecameUpWhileItAsked) {
    const std::uint64_t epoch = start_takeover();
    join_successor_of(4);
    receive(1, {.kind = Kind::ClaimGranted, .epoch = epoch});
    EXPECT_FALSE(protocol.advance({now, {}}).has_value());
}

/// Member 4 has renewed its lease, and announced a contact time.
class AnnouncedContact : public OwnershipWithElectorate {
protected:
    static constexpr Duration contact = 800ms;

    AnnouncedContact() { receive(4, {.kind = Kind::Renew, .electorate = 1, .contact = contact}); }
    Duration wait_after_down() {
        decree({4}, ElectorStatus::Down);
        remove({4});
        return wait();
    }
};

TEST_F(AnnouncedContact, IsAllThatATakeoverWaitsForAndCountsFromTheLastRequest) {
    now += 2s;
    receive(4, {.kind = Kind::Renew, .length = contact, .contact = contact});
    EXPECT_EQ(wait_after_down(), 900ms);
}

TEST_F(AnnouncedContact, DoesNotCoverALeaseThatWasAskedForWithoutIt) {
    receive(4, {.kind = Kind::Renew});
    now += 1s;
    receive(4, {.kind = Kind::Renew, .length = 2s, .electorate = 1, .contact = contact});
    EXPECT_EQ(wait_after_down(), grant_length - 1s);
}

TEST_F(AnnouncedContact, DoesNotCountUntilThisMemberKnowsTheLastVersionOfTheHolder) {
    remove({4});
    EXPECT_EQ(wait(), grant_length);
    decree({4}, ElectorStatus::Down);
    EXPECT_EQ(wait(), 900ms);
}

TEST_F(AnnouncedContact, DoesNotCoverAMemberWithoutAVoteThatTheHolderMayHaveRelayedFor) {
    join({5});
    remove({5});
    EXPECT_EQ(wait_after_down(), grant_length);
}

TEST_F(AnnouncedContact, DoesNotCountForASuccessorOfThePreviousRelease) {
    asks_newcomers = false;
    EXPECT_EQ(wait_after_down(), grant_length);
}

TEST_F(AnnouncedContact, DoesNotCountForAHolderThatSomeMemberMayTakeForAJoiner) {
    std::uint64_t version = 1;
    for (const std::size_t holder : {5, 6}) {
        converges = holder == 6;
        join({holder});
        decree({holder}, ElectorStatus::Voting);
        now += 1h;
        receive(holder, {.kind = Kind::Renew, .electorate = version + 1, .contact = contact});
        decree({holder}, ElectorStatus::Down);
        remove({holder});
        EXPECT_EQ(wait(), converges ? Duration{900ms} : grant_length);
        version += 2;
    }
}

TEST_F(AnnouncedContact, IsNotUndoneByTheRecordsOfAMemberThatStays) {
    receive(3, {.kind = Kind::Records, .members = 1, .formers = {{{}, 4s}}});
    EXPECT_EQ(wait_after_down(), 900ms);
}

TEST_F(OwnershipWithElectorate, ATakeoverNeedsOnlyAQuorumOnceTheLeasesHaveRunOut) {
    take_over_from({});
    now += grant_length - 1ms;
    EXPECT_FALSE(completes_with({1, 2}));
    now += 1ms;
    EXPECT_TRUE(completes_with({1, 2}));
}

TEST_F(OwnershipWithElectorate, ATakeoverWaitsForASilentMemberThatMayHoldItsWork) {
    take_over_from({node(3)});
    now += 1min;
    EXPECT_FALSE(completes_with({1, 2}));
}

class ReportedLease : public OwnershipWithElectorate {
protected:
    /// All members reply once, and report that the lease of member 4 lasts for another second.
    ReportedLease() {
        take_over_from({node(2)});
        protocol.advance({now, {}});
        const std::uint64_t epoch = protocol.take_outbox(now).at(0).message.epoch;
        for (const std::size_t i : {1, 2, 3})
            receive(i, {.kind = Kind::ClaimGranted, .epoch = epoch, .formers = {{node(4).key(), 1s}}});
        EXPECT_EQ(protocol.advance({now, {}}).value_or(Claims::Progress{}).remaining, 1s);
        now += 1s;
    }
};

TEST_F(ReportedLease, NeedsNoSecondReplyOfAMemberThatFallsSilent) { EXPECT_TRUE(completes_with({1, 2})); }

TEST_F(ReportedLease, DoesNotCoverAHolderThatIsRemovedLater) {
    decree({2}, ElectorStatus::Down);
    remove({2});
    EXPECT_FALSE(completes_with({1}));
}

TEST_F(OwnershipWithElectorate, ANodeThatIsCutOffCompletesNoTakeover) {
    accusations = accusations.unreachable(node(0), node(1)).unreachable(node(0), node(2));
    take_over_from({});
    now += 1min;
    EXPECT_FALSE(completes_with({}));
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

TEST_F(OwnershipProtocol, AReleaseEndsTheLeaseAndLateGrantsDoNotRenewIt) {
    protocol.set_wanted(true, now);
    for (const std::size_t grantor : {1U, 2U}) receive(grantor, {.kind = Kind::Grant, .asked_at = now});
    ASSERT_EQ(protocol.valid_until(), now + lease_length);

    protocol.release();
    EXPECT_EQ(protocol.valid_until(), Instant::min());
    for (const std::size_t grantor : {1U, 3U, 4U}) receive(grantor, {.kind = Kind::Grant, .asked_at = now});
    EXPECT_EQ(protocol.valid_until(), Instant::min());
}

TEST_F(OwnershipProtocol, WaitsForTheLastGrantUnlessTheLeaseIsReleased) {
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

TEST_F(OwnershipProtocol, WaitsForALeaseThatARelayRemovedEarlierOrLaterMayHavePassedOn) {
    receive(4, {.kind = Kind::Renew, .length = 4s});
    remove({4}, 4);
    now += 1s;
    remove({3});
    EXPECT_EQ(wait(), 3500ms);
    join({5, 6});
    now += 1h;
    remove({6});
    EXPECT_EQ(wait(), 0s);
    receive(5, {.kind = Kind::Renew, .length = 2s});
    remove({5}, 5);
    EXPECT_EQ(wait(), 2250ms);
}

TEST_F(OwnershipProtocol, AssumesThatAMemberThatGoesHasGrantedToTheLastIfNoQuorumRemainsOfTheirView) {
    remove({4});
    now += 1s;
    remove({3}, 3);
    EXPECT_EQ(wait(), 0s) << "one of the members 0 to 2 has recorded every lease";
    now += 1s;
    remove({2}, 2);
    EXPECT_EQ(wait(), grant_length - 2s) << "the members 2 and 3 may have granted to member 4";
}

TEST_F(OwnershipProtocol, AssumesGrantsToARemovedMemberUntilItsRemovalHasConverged) {
    converges = false;
    remove({4});
    now += 1s;
    converges = true;
    publish({});
    remove({3}, 3);
    remove({2}, 2);
    EXPECT_EQ(wait(), grant_length);
}

TEST_F(OwnershipProtocol, WaitsOnlyForTheRecordedGrantAfterAJoin) {
    receive(4, {.kind = Kind::Renew, .length = 2s});
    join({5});
    now += 1s;
    remove({4});
    EXPECT_EQ(wait(), 1250ms);
}

TEST_F(OwnershipProtocol, WaitsForTheLongestGrantIfAQuorumFromBeforeAChangeIsGone) {
    join({5, 6, 7});
    now += 2s;
    remove({2, 3, 4});
    EXPECT_EQ(wait(), grant_length - 2s);
}

TEST_F(OwnershipProtocol, WaitsForTheLongestGrantOfAViewThatItHasForgotten) {
    join({5, 6, 7});
    for (std::size_t i = 0; i < Ledger::changes_max; ++i) join({8 + i});
    now += 2s;
    remove({2, 3, 4});
    EXPECT_EQ(wait(), grant_length - 2s);
}

TEST_F(OwnershipProtocol, InheritsTheRecordsOfMembersThatLeave) {
    leave(4, {{{}, 3s}});
    leave(3, {{{}, 1s}});
    now += 1s;
    remove({2});
    EXPECT_EQ(wait(), 2s);
}

TEST_F(OwnershipProtocol, InheritsNoRecordBeyondTheLongestGrant) {
    leave(4, {{{}, 24h}});
    now += 1h;
    remove({3});
    EXPECT_EQ(wait(), 0s);
}

TEST_F(OwnershipProtocol, WaitsForTheLongestGrantAfterLeavesWithoutRecords) {
    leave(4, {});
    leave(3, {});
    now += 1s;
    remove({2});
    EXPECT_EQ(wait(), grant_length - 1s);
}

TEST_F(OwnershipProtocol, TakesRecordsThatTheRemovalOfTheirSenderHasOvertaken) {
    remove({4});
    remove({3});
    remove({2});
    ASSERT_EQ(wait(), grant_length);
    receive(4, {.kind = Kind::Release, .formers = {{{}, 1s}}});
    EXPECT_EQ(wait(), 1s);
}

TEST_F(OwnershipProtocol, ALeaveDoesNotProlongTheLeaseOfAMemberRemovedBefore) {
    remove({4});
    leave(3, {{node(4).key(), 100ms}, {{}, 2s}});
    EXPECT_EQ(wait(), 100ms);
}

TEST_F(OwnershipProtocol, HandsOverItsRecordsWithItsReleaseAndThenGrantsNoMore) {
    receive(4, {.kind = Kind::Renew, .length = 2s});
    remove({4});
    receive(3, {.kind = Kind::Renew, .length = 4s});
    now += 1s;
    protocol.release();
    const Outbox releases = protocol.take_outbox(now);
    ASSERT_EQ(releases.size(), 3U);
    EXPECT_EQ(releases[2].message.formers, (std::vector<FormerLease>{{node(4).key(), 1250ms}, {{}, 3500ms}}));
    EXPECT_TRUE(receive(3, {.kind = Kind::Renew}).empty());
}

TEST_F(OwnershipProtocol, CountsRemovedMembersInItsRecordOfAllOtherHolders) {
    receive(4, {.kind = Kind::Renew, .length = 2s});
    remove({4});
    now += 1s;
    protocol.release();
    EXPECT_EQ(protocol.take_outbox(now).at(0).message.formers.back(), (FormerLease{{}, 1250ms}))
        << "the receiver may not know of the removal";
}

class OwnershipOfTwoWithFailoverAfter : public OwnershipProtocol {
protected:
    OwnershipOfTwoWithFailoverAfter() : OwnershipProtocol(std::make_shared<KeepMajorityStrategy>(), 2, 2s) {}
};

TEST_F(OwnershipOfTwoWithFailoverAfter, HandsOverItsRecordsAndItsOwnLeaseWhenAThirdIsUp) {
    protocol.set_wanted(true, now);
    ASSERT_EQ(protocol.valid_until(), now + 2s) << "short, although no early verdict is possible yet";
    protocol.take_outbox(now);
    const auto records_sent = [this] {
        Outbox out = protocol.take_outbox(now);
        std::erase_if(out, [](const Outgoing& one) { return one.message.kind != Kind::Records; });
        return out;
    };
    const std::uint64_t up = join({2});
    const Outbox records = records_sent();
    ASSERT_EQ(records.size(), 2U);
    EXPECT_EQ(records[0].message.members, up);
    EXPECT_EQ(records[0].message.formers, (std::vector<FormerLease>{{{}, 2250ms}}));
    join({3});
    EXPECT_TRUE(records_sent().empty()) << "any two of three are a quorum";
}

TEST_F(OwnershipOfTwoWithFailoverAfter, SendsNoRecordsUntilALeaseIsInUse) {
    join({2});
    EXPECT_TRUE(protocol.take_outbox(now).empty());
    EXPECT_EQ(receive(1, {.kind = Kind::Renew}).back().message.kind, Kind::Records);
}

/// Member 0 has just become Up beside the older members 1 to 3, and the younger 4 to 8.
class OwnershipOfAJoiner : public OwnershipProtocol {
protected:
    OwnershipOfAJoiner() : OwnershipProtocol(std::make_shared<KeepMajorityStrategy>(), 0) {
        elders = {1, 2, 3};
        join({0, 1, 2, 3, 4, 5, 6, 7, 8});
    }
};

TEST_F(OwnershipOfAJoiner, AssumesTheLongestGrantInTheViewsBeforeItsJoinOnceItIsTheOldest) {
    now += 1s;
    remove({1, 2});
    EXPECT_EQ(wait(4), 0s) << "member 3 has seen those views";
    leave(3, {{{}, 0s}});
    EXPECT_EQ(wait(4), grant_length - 1s);
}

TEST_F(OwnershipProtocol, RecordsFromAJoinAreCompleteOnlyForTheViewsBeforeIt) {
    const std::uint64_t first = join({5});
    const std::uint64_t second = join({6, 7, 8, 9});
    receive(5, {.kind = Kind::Records, .members = first, .formers = {{{}, 1s}}});
    receive(4, {.kind = Kind::Records, .members = first, .formers = {{{}, 1s}}});
    remove({2, 3, 4, 5});
    EXPECT_EQ(wait(), grant_length);
    receive(4, {.kind = Kind::Records, .members = second, .formers = {{{}, 2s}}});
    receive(5, {.kind = Kind::Records, .members = second, .formers = {{{}, 1s}}});
    EXPECT_EQ(wait(), 2s);
}

struct CountedStrategy : KeepMajorityStrategy {
    DowningVerdict decide(const SbrModel& model) const override {
        ++decisions;
        return KeepMajorityStrategy::decide(model);
    }
    mutable int decisions = 0;
};

class OwnershipQuorumTests : public OwnershipProtocol {
protected:
    explicit OwnershipQuorumTests(
        std::shared_ptr<CountedStrategy> given = std::make_shared<CountedStrategy>())
        : OwnershipProtocol(given), strategy(std::move(given)) {}
    std::shared_ptr<CountedStrategy> strategy;
};

TEST_F(OwnershipQuorumTests, WaitForTheFirstTakeoverWhichStillKeepsTheMargin) {
    remove({2, 3, 4});
    now += 10s;
    join({5});
    remove({5});
    EXPECT_EQ(strategy->decisions, 0);
    EXPECT_EQ(wait(), margin - 10s);
    const int decisions = strategy->decisions;
    EXPECT_GT(decisions, 0);
    wait();
    EXPECT_EQ(strategy->decisions, decisions);
}

TEST_F(OwnershipQuorumTests, KeepTheirViewForTheLengthOfTheMargin) {
    remove({4});
    now += 10s;
    publish({});
    EXPECT_EQ(wait(), 0s);
}

TEST_F(OwnershipQuorumTests, AreMadeBeforeTheirViewIsForgotten) {
    remove({4});
    now += 10s;
    for (std::size_t i = 0; i < Ledger::changes_max; ++i) join({5 + i});
    EXPECT_EQ(wait(), 0s);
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

TEST_F(OwnershipWithoutQuorums, KeepsTheMarginOfAMemberWithASuccessor) {
    remove({4});
    join_successor_of(4);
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
        << "the flag is appended";
    for (const Kind kind : {Kind::Renew, Kind::RelayRenew}) {
        const Message request{.kind = kind, .electorate = 1, .contact = 1s};
        EXPECT_EQ(decode(request.encode()), request);
        EXPECT_TRUE(request.encode().starts_with(Message{.kind = kind}.encode() + std::string(8, '\0')))
            << "0.15.0 must not read the version as the flag";
        EXPECT_FALSE(decode(Message{.kind = kind, .contact = -1s}.encode()));
    }
    const Message claim{.kind = Kind::Claim, .asks_newcomers = true};
    EXPECT_EQ(decode(claim.encode()), claim);
    const Message records{.kind = Kind::Records, .members = 7, .formers = {{{}, grant_length}}};
    EXPECT_EQ(decode(records.encode()), records);
    EXPECT_FALSE(decode(Message{}.encode()));
    EXPECT_FALSE(decode(Message{.kind = Kind::RelayGrant, .length = lease_length + 1ns}.encode()));
    EXPECT_FALSE(decode(Message{.kind = Kind::Claim, .epoch = ~std::uint64_t{0}}.encode()));
    EXPECT_FALSE(decode(Message{.kind = Kind::ClaimGranted, .formers = {{{}, -1s}}}.encode()));
}

} // namespace
} // namespace muster::ownership
