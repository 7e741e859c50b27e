// SPDX-License-Identifier: Apache-2.0
// What a proposer makes of the seeds' replies before a unanimous vote (protocol.md §5.14).
#include "cluster/core/side_search.hpp"

#include "side_support.hpp"
#include <gtest/gtest.h>

namespace muster::testing {
namespace {

using Receiver = SideReport::Receiver;

/// The first of `survivors`, whose other elector, z, has ended. Its only other seed is `seed`.
struct Searcher : SideNode {
    explicit Searcher(const std::vector<UniqueAddress>& survivors = {a}, UniqueAddress other = c)
        : SideNode(with_ended_elector(survivors)), seed(std::move(other)),
          mandate{.electorate = side.electorate, .unanimous = survivors} {
        seeds = SeedList::configured({core.self().address(), seed.address()});
        search.follow(mandate, out);
    }
    static Gossip with_ended_elector(const std::vector<UniqueAddress>& survivors) {
        std::vector<Member> members{member(node("z"), MemberStatus::Down, 1)};
        for (const UniqueAddress& survivor : survivors)
            members.insert(members.end() - 1, up(survivor, static_cast<std::int32_t>(members.size()) + 1));
        return gossip_of(members, survivors);
    }

    std::uint64_t nonce() const { return sent<ClusterProbe>(out).front().nonce; }
    void hears(std::optional<SideReport> report) {
        search.on_info(reply_of(seed, nonce(), std::move(report)), side, out);
    }
    void ticks(unsigned count, Duration each = SideSearch::tick_interval) {
        for (unsigned i = 0; i < count; ++i) search.tick(at(clock += each).monotonic, out);
    }
    /// Waits out the round, and returns "stops", "alarm" or "goes on".
    std::string outcome() {
        ticks(SideSearch::ticks_max);
        EXPECT_NE(search.is_clear(), search.superseded_by().has_value());
        if (search.superseded_by()) return "stops";
        return search.take_suspect() ? "alarm" : "goes on";
    }

    UniqueAddress seed;
    LeaderMandate mandate;
    SideSearch search{core, seeds, identity};
    Effects out;
    Duration clock{};
};

/// Of c, which serves alone with a newer electorate, and has removed the receiver.
SideReport newer_side() {
    SideReport report = SideNode{all_up({c})}.side.report_for(a, at().monotonic);
    report.receiver = Receiver::Removed;
    ++report.electorate.version;
    return report;
}

std::string outcome_after(void (*change)(SideReport&), const std::vector<UniqueAddress>& survivors = {a}) {
    SideReport report = newer_side();
    change(report);
    Searcher proposer{survivors};
    proposer.hears(report);
    return proposer.outcome();
}

TEST(SideSearch, StopsAtOnceForAnUpVoterThatHasTheProposersTombstone) {
    Searcher proposer;
    EXPECT_EQ(targets<ClusterProbe>(proposer.out), std::vector{c.address()});
    proposer.hears(newer_side());
    EXPECT_EQ(proposer.search.superseded_by(), c);
    EXPECT_EQ(outcome_after([](SideReport& report) { report.serves = false; }), "stops");
}

TEST(SideSearch, ANewerElectorateStopsTheProposerOnlyIfItsSideServes) {
    EXPECT_EQ(outcome_after([](SideReport& report) { report.receiver = Receiver::UnknownOrDown; }), "stops");
    EXPECT_EQ(outcome_after([](SideReport& report) {
                  report.receiver = Receiver::UnknownOrDown;
                  report.serves = false;
              }),
              "goes on");
}

TEST(SideSearch, ASideThatStillHasTheProposerAsAMemberGetsTheWholeRoundToSendItsGossip) {
    Searcher proposer;
    SideReport report = newer_side();
    report.receiver = Receiver::Member;
    proposer.hears(report);
    EXPECT_FALSE(proposer.search.superseded_by());
    EXPECT_EQ(proposer.outcome(), "stops");
}

TEST(SideSearch, AnOrphanedJoinerOrANonVotingNodeStopsNobody) {
    ClusterSettings non_voting;
    non_voting.voting = false;
    const Member gateway{c, MemberStatus::Up, {std::string{NON_VOTING_ROLE}}, 2};
    for (const Member& sender : {member(c, MemberStatus::Joining), gateway}) {
        const SideNode other{gossip_of({sender, up(d, 1)}, {c, d}),
                             sender.is_voting() ? ClusterSettings{} : non_voting};
        SideReport report = other.side.report_for(a, at().monotonic);
        report.receiver = Receiver::Removed;
        ++report.electorate.version;

        Searcher proposer;
        proposer.search.on_report(c, report, proposer.side, proposer.out);
        proposer.search.on_quarantined_by(c);
        EXPECT_EQ(proposer.outcome(), "goes on");
        EXPECT_GT(std::ranges::count(targets<ClusterProbe>(proposer.out), d.address()), 0) << "their leader";
    }
}

TEST(SideSearch, AQuarantineWithoutARemovalStopsNobody) {
    Searcher proposer;
    const SideNode other{all_up({c, d})};
    proposer.search.on_report(c, other.side.report_for(a, at().monotonic), proposer.side, proposer.out);
    proposer.search.on_quarantined_by(c);
    EXPECT_EQ(proposer.outcome(), "goes on");
}

TEST(SideSearch, AnotherClusterOrDataCenterStopsNobody) {
    EXPECT_EQ(outcome_after([](SideReport& report) { report.cluster = ClusterId{1, 1}; }), "goes on");
    EXPECT_EQ(outcome_after([](SideReport& report) { report.data_center = "west"; }), "goes on");
}

TEST(SideSearch, FiftyNodesDoNotStopForOne) {
    EXPECT_EQ(outcome_after([](SideReport&) {}, nodes_named("a", 50)), "alarm");
}

TEST(SideSearch, AVoterThatTheProposerHasDownedOnlyRaisesTheAlarm) {
    Searcher proposer{{a}, node("z")};
    proposer.hears(newer_side());
    EXPECT_EQ(proposer.outcome(), "alarm");
}

TEST(SideSearch, SidesThatHaveRemovedEachOtherAreLeftToTheirCount) {
    EXPECT_EQ(outcome_after([](SideReport& report) { report.counts_rival = true; }), "alarm");

    Searcher proposer;
    proposer.side.counts_rival = true;
    proposer.hears(newer_side());
    EXPECT_EQ(proposer.outcome(), "alarm");
}

TEST(SideSearch, OfTwoProposersThatAskEachOtherExactlyOneStops) {
    for (const int left : {1, 2, 3})
        for (const int right : {1, 2, 3}) {
            Searcher one{nodes_named("a", left), node("b100")};
            Searcher other{nodes_named("b", right), node("a100")};
            for (const auto& [from, to] : {std::pair{&one, &other}, std::pair{&other, &one}}) {
                SideReport report = from->side.report_for(to->core.self(), at().monotonic);
                report.receiver = Receiver::Removed;
                to->hears(report);
            }
            EXPECT_EQ(one.outcome(), left < right ? "stops" : "alarm");
            EXPECT_EQ(other.outcome(), left < right ? "alarm" : "stops");
        }
}

TEST(SideSearch, ANodeWithoutAReportOnlyRaisesTheAlarm) {
    Searcher answered;
    answered.hears(std::nullopt);
    EXPECT_EQ(answered.outcome(), "alarm");

    Searcher refused;
    refused.search.on_quarantined_by(c);
    EXPECT_EQ(refused.outcome(), "alarm");
}

TEST(SideSearch, AfterAnOperatorsDownsItGoesOnAtOnceAndOnlyRaisesTheAlarm) {
    Searcher proposer;
    proposer.search.on_down_command(node("z").address());
    proposer.search.follow(proposer.mandate, proposer.out);
    EXPECT_TRUE(proposer.search.is_clear());
    proposer.hears(newer_side());
    EXPECT_EQ(proposer.outcome(), "alarm");
}

TEST(SideSearch, OnlyAReplyToThisRoundCounts) {
    Searcher proposer;
    const ClusterInfo late = proposer.reply_of(c, proposer.nonce(), newer_side());
    proposer.search.follow({}, proposer.out);
    proposer.ticks(SideSearch::ticks_max);
    proposer.search.on_report(c, newer_side(), proposer.side, proposer.out);

    proposer.search.follow(proposer.mandate, proposer.out);
    EXPECT_FALSE(proposer.search.on_info(late, proposer.side, proposer.out));
    EXPECT_EQ(proposer.outcome(), "goes on");
}

TEST(SideSearch, DoesNotWaitOnceEverySeedHasRepliedThatItIsNoMember) {
    Searcher proposer;
    EXPECT_EQ(proposer.search.awaited(), std::vector{c.address()});
    proposer.search.on_info({c, a, proposer.nonce(), {}}, proposer.side, proposer.out);
    EXPECT_TRUE(proposer.search.is_clear());
}

TEST(SideSearch, AsksEveryNodeToWhichTheNameOfASeedLeads) {
    Searcher proposer;
    proposer.search.on_other_address(c.address(), a.address(), proposer.out);
    EXPECT_FALSE(proposer.search.is_clear());
    proposer.search.on_other_address(c.address(), d.address(), proposer.out);
    proposer.ticks(2);
    EXPECT_EQ(proposer.search.awaited(), std::vector{d.address()});
}

TEST(SideSearch, WithDiscoveryItAsksTheNodesOfAFreshLookup) {
    Searcher proposer;
    SideSearch search{proposer.core, proposer.seeds, proposer.identity};
    proposer.seeds.addresses = {a.address()};
    search.on_discovered(proposer.out);
    search.follow(proposer.mandate, proposer.out);
    EXPECT_TRUE(search.awaits_lookup());
    EXPECT_FALSE(search.is_clear());

    proposer.seeds.addresses.push_back(d.address());
    search.on_discovered(proposer.out);
    EXPECT_EQ(search.awaited(), std::vector{d.address()});
}

TEST(SideSearch, WaitsThreeSecondsForASilentSeedHoweverOftenTheGossipChanges) {
    Searcher proposer;
    while (!proposer.search.is_clear() && proposer.clock < seconds{10}) {
        proposer.search.follow({.electorate = proposer.side.electorate}, proposer.out);
        proposer.ticks(1);
        proposer.search.follow(proposer.mandate, proposer.out);
    }
    EXPECT_EQ(proposer.clock, seconds{3});
}

TEST(SideSearch, TakesNoPauseOfItsOwnForTheSilenceOfASeed) {
    Searcher proposer;
    proposer.ticks(2, seconds{60});
    EXPECT_FALSE(proposer.search.is_clear());
}

TEST(SideSearch, ProbesManySeedsInTurn) {
    Searcher proposer;
    for (const UniqueAddress& seed : nodes_named("s", 127))
        proposer.seeds.addresses.push_back(seed.address());
    proposer.search.follow(proposer.mandate, proposer.out);
    proposer.out.clear();
    proposer.ticks(2);
    EXPECT_EQ(targets<ClusterProbe>(proposer.out).size(), 2 * SideSearch::probes_max);
    EXPECT_EQ(sorted_unique(targets<ClusterProbe>(proposer.out)).size(), 128U);
}

} // namespace
} // namespace muster::testing
