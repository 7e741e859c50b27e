// SPDX-License-Identifier: Apache-2.0
// The roll call of a large cluster, whose members share their answers (protocol.md §15.5).
#include "../sbr_support.hpp"
#include "cluster/sbr/blame.hpp"
#include "cluster/sbr/bystander.hpp"
#include "cluster/sbr/electorate.hpp"
#include "cluster/sbr/roll_call.hpp"
#include <array>
#include <gtest/gtest.h>
#include <map>
#include <random>

namespace muster::test::shared_roll_calls {
namespace {

using namespace std::chrono_literals;

std::vector<Member> numbered_members(std::size_t count) {
    std::vector<Member> members;
    members.reserve(count);
    for (std::size_t i = 0; i < count; ++i)
        members.push_back(
            member("m" + std::to_string(1000 + i), MemberStatus::Up, {}, static_cast<int>(i) + 1));
    return members;
}

SbrElectoratePtr electorate_of(std::span<const Member> members, std::uint64_t version = 1) {
    SbrElectorate electorate{{version, 0}, true};
    for (const Member& m : members)
        electorate.entries.push_back(
            {m.unique_address(), ElectorStatus::Voting, static_cast<std::uint32_t>(m.up_number())});
    return std::make_shared<const SbrElectorate>(std::move(electorate));
}

SbrModel model_of(const Member& self, std::span<const Member> members) {
    SbrModel model{self.unique_address(), "default"};
    model.count_downed();
    model.add_new(members);
    model.set_electorate(electorate_of(members));
    return model;
}

/// 120 members with the default times. The last one is unreachable and silent.
struct SharedRollCall : ::testing::Test {
    static constexpr std::size_t size = 120;

    SharedRollCall() {
        for (std::size_t i = 0; i + 1 < size; ++i) {
            models.push_back(model_of(members[i], members));
            models[i].add_unreachable(members.back());
            calls[i].observe(models[i], false, ms(0));
        }
    }
    /// Members before `first` do not tick.
    void run_until(std::int64_t end_s, std::size_t first = 0) {
        while (now_s < end_s) {
            const Instant now = ms(++now_s * 1000);
            for (std::size_t i = first; i < models.size(); ++i) {
                if (stopped_at.contains(i)) continue;
                Effects out;
                if (calls[i].tick(*strategy, models[i], {35s, 10s, 6s, 1s}, now, false, out))
                    stopped_at[i] = now_s;
                std::size_t requests = 0;
                for (const Effect& effect : out)
                    if (const auto* send = std::get_if<effect::Send>(&effect)) {
                        ++requests;
                        deliver(i, std::get<VoteRequest>(send->message), now);
                    }
                requests_max = std::max(requests_max, requests);
            }
        }
    }
    void deliver(std::size_t from, const VoteRequest& request, Instant now) {
        const auto to = static_cast<std::size_t>(
            std::ranges::lower_bound(members, request.to, {}, &Member::unique_address) - members.begin());
        if (to == size - 1 || stopped_at.contains(to) || !answers(from, to)) return;
        calls[to].expire_vouching(now);
        calls[to].on_request(request, models[to]);
        VoteReply reply = calls[to].reply_to(request);
        if (!has_tables) reply.electorate = nullptr;
        calls[from].on_reply(reply);
    }
    void expect_stopped(std::size_t count, std::int64_t latest_s) const {
        EXPECT_EQ(stopped_at.size(), count);
        for (const auto& [stopped, second] : stopped_at) {
            EXPECT_LT(stopped, count);
            EXPECT_LE(second, latest_s);
        }
    }

    std::vector<Member> members = numbered_members(size);
    std::shared_ptr<const DowningStrategy> strategy = std::make_shared<KeepMajorityStrategy>();
    std::vector<SbrModel> models;
    std::vector<RollCall> calls = std::vector<RollCall>(size);
    std::function<bool(std::size_t, std::size_t)> answers = [](std::size_t, std::size_t) { return true; };
    bool has_tables = true;
    std::int64_t now_s = 0;
    std::map<std::size_t, std::int64_t> stopped_at;
    std::size_t requests_max = 0; ///< of one member at one tick
};

TEST_F(SharedRollCall, NeedsNeitherTheLeaderNorItsSuccessorsAndAsksFewMembers) {
    answers = [](std::size_t, std::size_t to) { return to >= 20; };
    run_until(60, 20);
    EXPECT_TRUE(stopped_at.empty());
    EXPECT_LE(requests_max, RollCall::monitors_per_tick + 1) << "one monitor may be unreachable";
}

TEST_F(SharedRollCall, GetsTheHelpOfMembersWhoseUnrestIsYounger) {
    for (std::size_t i = 0; i < models.size(); ++i)
        if (i % 4 != 0) calls[i].restart(ms(18'000));
    run_until(40);
    EXPECT_TRUE(stopped_at.empty());
    EXPECT_LT(requests_max, RollCall::deputies_max);
}

TEST_F(SharedRollCall, StopsALargeMinorityAtTheDeadlineAndKeepsANarrowMajority) {
    answers = [](std::size_t from, std::size_t to) { return (from < 58) == (to < 58); };
    run_until(60);
    expect_stopped(58, 36);
}

TEST_F(SharedRollCall, StopsAMinorityWithinTheMarginOfItsLastContact) {
    run_until(40);
    answers = [](std::size_t from, std::size_t to) { return (from < 50) == (to < 50); };
    run_until(60);
    expect_stopped(50, 40 + 17);
}

TEST_F(SharedRollCall, CountsByTheStrategy) {
    strategy = SbrSettings{.strategy = "keep-oldest"}.make_strategy().value();
    answers = [](std::size_t from, std::size_t to) { return (from < 30) == (to < 30); };
    run_until(40);
    ASSERT_EQ(stopped_at.size(), size - 31);
    EXPECT_EQ(stopped_at.begin()->first, 30U);
}

TEST_F(SharedRollCall, FallsBackOnTheDeputiesAmongMembersThatShareNothing) {
    has_tables = false;
    run_until(60);
    EXPECT_TRUE(stopped_at.empty());
}

TEST_F(SharedRollCall, RelievesTheDeputiesOnceAnswersAreSharedAgain) {
    has_tables = false;
    run_until(35);
    ASSERT_GT(requests_max, size / 2);
    has_tables = true;
    run_until(50);
    requests_max = 0;
    run_until(60);
    EXPECT_LT(requests_max, RollCall::deputies_max);
}

/// The same with mutual monitoring.
struct Bystanders : SharedRollCall {
    static constexpr std::size_t monitors = 9;

    Bystanders() {
        for (RollCall& call : calls) call.set_monitor_count(monitors);
    }
    void lose(std::size_t observer, std::size_t first, std::size_t end) {
        for (std::size_t i = first; i < end; ++i) models[observer].add_unreachable(members[i]);
        calls[observer].observe(models[observer], false, ms(now_s * 1000));
    }
    /// The first `minority` members and the others notice that they are cut off from each other.
    void partition(std::size_t minority) {
        answers = [minority](std::size_t from, std::size_t to) {
            return (from < minority) == (to < minority);
        };
        for (std::size_t i = 0; i < models.size(); ++i)
            i < minority ? lose(i, minority, size) : lose(i, 0, minority);
    }
    const UniqueAddress& node_at(std::size_t i) const { return members[i].unique_address(); }
    std::vector<Neighbour> monitors_of(std::size_t i) const {
        return MonitorGraph{monitors}.around(node_at(i), {members, "default"}).nodes;
    }
    bool stands_by(std::size_t i) const { return is_bystander(*strategy, models[i], monitors); }
};

TEST_F(Bystanders, AskNobodyAboutAFrozenMember) {
    run_until(60);
    EXPECT_TRUE(stopped_at.empty());
    EXPECT_EQ(requests_max, 0U);
}

TEST_F(Bystanders, VouchForAnAccusedLeaderAndForAJoinerWithoutAnElectorate) {
    for (const std::size_t i : {0, 50})
        models[i].set_reachability(Reachability{}.unreachable(node_at(9), node_at(i)));
    models[50].set_electorate(nullptr);
    answers = [](std::size_t, std::size_t to) { return to >= RollCall::deputies_max; };
    run_until(60);
    EXPECT_TRUE(stopped_at.empty());
    EXPECT_GT(requests_max, 0U);
    EXPECT_LT(requests_max, RollCall::deputies_max);
}

TEST_F(Bystanders, DoNotKeepALostZoneRunning) {
    partition(40);
    run_until(60);
    expect_stopped(40, 36);
}

TEST_F(Bystanders, StopWithinTheMarginOfALaterPartition) {
    run_until(40);
    partition(55);
    run_until(60);
    expect_stopped(55, 40 + 17);
}

TEST_F(Bystanders, DoNotVouchAfterAStall) {
    const VoteRequest request{
        node_at(1), node_at(0), VotePhase::Poll, poll_ballot(SbrPollKind::RollCall, 1), {}};
    for (const bool is_listening : {false, true}) {
        Effects out;
        calls[0].tick(*strategy, models[0], {35s, 10s, 6s, 1s}, ms(++now_s * 1000), is_listening, out);
        EXPECT_NE(has_poll_kind(calls[0].reply_to(request).ballot, SbrPollKind::VouchedRollCall),
                  is_listening);
    }
}

TEST_F(Bystanders, NeedMostOfTheirMonitors) {
    const std::vector<Neighbour> own = monitors_of(0);
    models[0] = model_of(members[0], members);
    for (std::size_t lost = 0; 2 * lost < own.size(); ++lost) {
        EXPECT_TRUE(stands_by(0));
        models[0].add_unreachable(Member{*models[0].find(own[lost].node)});
    }
    EXPECT_FALSE(stands_by(0));
    EXPECT_FALSE(is_bystander(*strategy, models[1], monitors - 1));
}

TEST_F(Bystanders, NeedMoreThanThreeFifthsOfTheMembers) {
    const std::vector<Neighbour> own = monitors_of(0);
    for (std::size_t i = 1; models[0].unreachable().size() < 2 * size / 5; ++i) {
        EXPECT_TRUE(stands_by(0));
        if (std::ranges::count(own, node_at(i), &Neighbour::node) == 0) lose(0, i, i + 1);
    }
    EXPECT_FALSE(stands_by(0));
}

TEST_F(Bystanders, NeedTheQuorumOfTheStrategy) {
    strategy = SbrSettings{.strategy = "keep-oldest"}.make_strategy().value();
    EXPECT_TRUE(stands_by(50));
    lose(50, 0, 2);
    EXPECT_FALSE(stands_by(50));
}

TEST_F(Bystanders, AreNotTheOnlyAccuserOfAMember) {
    const Reachability alone = Reachability{}.unreachable(node_at(0), node_at(size - 1));
    models[0].set_reachability(alone);
    EXPECT_FALSE(stands_by(0));
    models[0].set_reachability(alone.unreachable(node_at(1), node_at(size - 1)));
    EXPECT_TRUE(stands_by(0));
}

TEST(AnswerTimes, NeverMakeAnAnswerLookLaterAndPassOnlyWithinAVersion) {
    const std::vector<Member> members = numbered_members(3);
    const std::vector<UniqueAddress> last{members[2].unique_address()};
    AnswerTimes replier;
    replier.follow(electorate_of(members));
    replier.note(last[0], ms(1000));

    AnswerTimes asker;
    asker.follow(electorate_of(members));
    asker.merge(*replier.report(ms(3099)), ms(3099));
    EXPECT_EQ(asker.count_since(ms(1001)), 0U);
    EXPECT_EQ(asker.answered_since(ms(900)), last);
    asker.follow(electorate_of(std::span{members}.subspan(1), 2));
    EXPECT_EQ(asker.answered_since(ms(900)), last);

    AnswerTimes ahead;
    ahead.follow(electorate_of(members, 2));
    ahead.merge(*replier.report(ms(3000)), ms(3000));
    EXPECT_EQ(ahead.count_since(ms(0)), 0U);
}

/// Nine electors, of which some are unreachable, Down, departed or no longer members.
SbrModel drawn_model(std::uint32_t seed) {
    std::mt19937 random{seed};
    const std::vector<Member> members = numbered_members(9);
    const auto other = [&]() -> const Member& { return members[1 + random() % 8]; };
    SbrModel model = model_of(members[0], members);
    Reachability table;
    for (auto records = random() % 7; records > 0; --records) {
        const Member& observer = members[random() % 9];
        const Member& subject = members[random() % 9];
        if (observer == subject) continue;
        table = table.unreachable(observer.unique_address(), subject.unique_address());
        if (subject != members[0]) model.add_unreachable(subject);
    }
    if (random() % 4 == 0) model.add_unreachable(other().copy_with_status(MemberStatus::Down).value());
    if (random() % 4 == 0) model.set_departed({other().unique_address()});
    if (random() % 4 == 0) model.remove(std::span{&other(), 1});
    model.set_reachability(table);
    model.set_seen_by({model.self(), other().unique_address(), other().unique_address()});
    return model;
}

TEST(ElectorCounts, AgreeWithTheLookupOfEachElectorAndWithTheVerdict) {
    const KeepMajorityStrategy strategy;
    std::size_t clear = 0;
    for (std::uint32_t seed = 0; seed < 2000; ++seed) {
        const SbrModel model = drawn_model(seed);
        std::vector<Member> lost = model.members();
        std::erase_if(lost, [&](const Member& m) { return !model.is_unreachable(m.unique_address()); });
        ASSERT_EQ(model.unreachable_members(), lost) << seed;
        ASSERT_EQ(model.reachable_members().size(), 9 - lost.size()) << seed;

        if (!is_in_clear_majority(strategy, model)) continue;
        ++clear;
        const DowningVerdict verdict = verdict_of(strategy, model, SbrIndirect::Blamed, {}, {});
        ASSERT_EQ(std::ranges::count(nodes_to_down(strategy, model, verdict).nodes, model.self()), 0) << seed;
    }
    EXPECT_GT(clear, 500U);
}

/// A drawn_model() in which up to four members are joining or leaving.
SbrModel drawn_model_with_changes(std::uint32_t seed) {
    using enum MemberStatus;
    constexpr std::array statuses{Joining, WeaklyUp, Leaving, Exiting};
    std::mt19937 random{~seed};
    SbrModel model = drawn_model(seed);
    for (auto changes = random() % 5; changes > 0; --changes) {
        const Member old = model.all_members()[random() % model.all_members().size()];
        if (old.status() == Up)
            model.add(member(hosts({old.unique_address()}), statuses[random() % statuses.size()]));
    }
    return model;
}

TEST(ClearMajority, WithoutAnElectorateImpliesAVerdictThatKeepsThisNode) {
    const KeepMajorityStrategy strategy;
    std::size_t clear = 0;
    for (std::uint32_t seed = 0; seed < 1000; ++seed) {
        SbrModel model = drawn_model_with_changes(seed);
        model.set_electorate(nullptr);
        if (!is_in_clear_majority(strategy, model)) continue;
        ++clear;
        const DowningVerdict verdict = verdict_of(strategy, model, SbrIndirect::Blamed, {}, {});
        ASSERT_NE(verdict.decision, DowningDecision::DownReachable) << seed;
        ASSERT_NE(verdict.decision, DowningDecision::DownAll) << seed;
        ASSERT_EQ(std::ranges::count(nodes_to_down(strategy, model, verdict).nodes, model.self()), 0) << seed;
    }
    EXPECT_GT(clear, 200U);
}

TEST(ClearMajority, IsNoQuorumWhereAllIndirectlyConnectedMembersMeanDownAll) {
    Resolver resolver = sparing_nobody("i", settings_of("keep-majority", 20'000));
    resolver.up(0, "abcdefghi");
    resolver.unreachable(0, "bc");
    resolver.tell(0, ReachabilityChanged{rows({{"a", "b"}, {"b", "c"}})});
    ASSERT_EQ(downs(KeepMajorityStrategy{}, resolver.runtime.view().model()), "abcdefghi");
    EXPECT_FALSE(resolver.runtime.view().has_quorum());
}

TEST(ElectorCounts, ThoseWhoAnswerAreAQuorumExactlyIfTheStrategyKeepsThem) {
    const KeepMajorityStrategy strategy;
    const std::vector<Member> members = numbered_members(9);
    std::size_t quorums = 0;
    for (std::uint32_t seed = 0; seed < 1000; ++seed) {
        std::mt19937 random{seed + 1000};
        SbrModel model = drawn_model_with_changes(seed);
        model.set_electorate(electorate_of(std::span{members}.last(6 + random() % 4)));
        std::vector<UniqueAddress> answered;
        std::vector<UniqueAddress> silent;
        for (const Member& m : members) (random() % 5 < 3 ? answered : silent).push_back(m.unique_address());

        SbrModel partition = model.split_from(silent);
        partition.set_reachability({});
        const bool is_kept = strategy.decide(partition).decision == DowningDecision::DownUnreachable;
        ASSERT_EQ(is_answering_quorum(strategy, model, answered), is_kept) << seed;
        if (is_kept) ++quorums;
    }
    EXPECT_GT(quorums, 200U);
    EXPECT_LT(quorums, 800U);
}

} // namespace
} // namespace muster::test::shared_roll_calls
