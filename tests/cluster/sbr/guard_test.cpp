// SPDX-License-Identifier: Apache-2.0
// Who may be downed, and the instability guard of a strategy that votes (protocol.md §15.5). The settings are
// the defaults: stable-after is 20 s, and the guard's deadline 35 s.
#include "voters.hpp"
#include <gtest/gtest.h>
#include <sstream>

namespace muster::test::voting {
namespace {

class Unrest : public Voters {
public:
    explicit Unrest(std::string hosts, const SbrSettings& settings = {})
        : Voters(hosts, settings), hosts_(std::move(hosts)) {
        tick_ms = 1000;
    }

    void make_joining(const std::string& joiners) {
        for (const char host : hosts_)
            for (const char joiner : joiners)
                (*this)[host].tell(now(),
                                   MemberWeaklyUp{member(name_of_host(joiner), MemberStatus::WeaklyUp)});
    }

    /// `side` learns `records`, such as "ac bc" if a and b accuse c. Nobody else has seen them.
    void show(const std::string& side, const std::string& records) {
        std::vector<std::pair<std::string, std::string>> pairs;
        std::istringstream words(records);
        for (std::string word; words >> word;) pairs.emplace_back(word.substr(0, 1), word.substr(1));
        for (const char host : side) show_to(host, side, rows(pairs));
    }

    /// Until `end_s` only `side` is connected, and it has `records`.
    void run(std::int64_t end_s, const std::string& side, const std::string& records) {
        passes = [side](char from, char to, const ClusterMessage&) {
            return side.find(from) != std::string::npos && side.find(to) != std::string::npos;
        };
        show(side, records);
        run_until(end_s * 1000);
    }

    /// Every member that any node has downed, in order and once.
    std::string downed() {
        std::string all;
        for (const char host : hosts_) all += downed_by(host);
        std::ranges::sort(all);
        all.erase(std::unique(all.begin(), all.end()), all.end());
        return all;
    }

private:
    void show_to(char host, const std::string& side, const Reachability& table) {
        Resolver& r = (*this)[host];
        const SbrModel& model = r.runtime.view().model();
        std::vector<ClusterEvent> events;
        std::optional<UniqueAddress> leader;
        for (const Member& other : model.all_members()) {
            const UniqueAddress& address = other.unique_address();
            if (other.status() == MemberStatus::Down) continue;
            const bool is_reachable = address == model.self() || table.is_reachable(address);
            if (!is_reachable && !model.is_unreachable(address))
                events.emplace_back(UnreachableMember{other});
            if (is_reachable && model.is_unreachable(address)) events.emplace_back(ReachableMember{other});
            if (is_reachable && !leader) leader = address;
        }
        events.emplace_back(LeaderChanged{{}, leader});
        events.emplace_back(SeenChanged{table.is_all_reachable(), nodes(side)});
        events.emplace_back(ReachabilityChanged{table});
        r.runtime.on_events(events, at(now()), r.effects);
        r.runtime.set_health({.failed_probes = table.all_unreachable_from(model.self())}, at(now()));
    }

    std::string hosts_;
};

/// c dies, and b fails from 17 s to 19 s.
void crash_then_pause(Unrest& v) {
    v.run(17, "ab", "ac bc");
    v.run(19, "a", "ac bc ab");
    v.run(35, "ab", "ac bc");
}

TEST(QuorumGuard, DownsTheDeadMemberAtItsDeadlineAndSparesOneThatIsBack) {
    Unrest v("abc");
    crash_then_pause(v);
    EXPECT_EQ(v.downed(), "");
    v.run_until(37'000);
    EXPECT_EQ(v.downed(), "c");
    EXPECT_EQ(v.last_trigger('a'), SbrTrigger::Unstable);
}

TEST(QuorumGuard, OnlyRecordsInADryRunAndOncePerPeriod) {
    SbrSettings settings;
    settings.dry_run = true;
    Unrest v("abc", settings);
    crash_then_pause(v);
    v.run_until(50'000);
    EXPECT_EQ(v.downed(), "");
    EXPECT_EQ(v.count('a', sbr_code::decisions), 1U);
}

TEST(QuorumGuard, RecordsNothingInADryRunWhileTheViewIsStable) {
    SbrSettings settings;
    settings.dry_run = true;
    Unrest v("abcde", settings);
    v.run(100, "de", "da db dc");
    EXPECT_EQ(v.count('e', sbr_code::decisions), 0U);
}

TEST(QuorumGuard, LengthensTheMarginOfAMemberWhoseFailuresOnlyAddUp) {
    Unrest v("abcde");
    v.run(10, "abc", "ae be ad bd");
    v.run(12, "abcd", "ae be");
    v.run(15, "abc", "ae be ad bd");
    const auto extension = [&](char host) {
        return v['b'].runtime.margin_extension(member(name_of_host(host)), ms(v.now()));
    };
    EXPECT_EQ(extension('d'), std::chrono::seconds{17});
    EXPECT_EQ(extension('e'), std::chrono::seconds{0});
}

TEST(QuorumGuard, DownsEachDeadMemberOnceItHasBeenSilentForStableAfter) {
    Unrest v("abcde");
    v.run(15, "abcd", "ae be");
    v.run(17, "abd", "ae be ac bc");
    v.run(30, "abcd", "ae be");
    v.run(49, "abc", "ae be ad bd");
    EXPECT_EQ(v.downed_by('a'), "e");
    v.run_until(51'000);
    EXPECT_EQ(v.downed_by('a'), "ed") << "the first decision does not restart the guard";
}

TEST(QuorumGuard, WaitsForAMemberThatTheQuorumNeeds) {
    Unrest v("abc");
    crash_then_pause(v);
    v.run(42, "a", "ac bc ab");
    EXPECT_EQ(v.downed_by('a'), "");
    v.run(45, "ab", "ac bc");
    EXPECT_EQ(v.downed(), "c");
}

TEST(QuorumGuard, KeepsJoinersBesideAQuorumThatAnswers) {
    Unrest v("abcdefg");
    v.make_joining("fg");
    v.run(17, "abcdfg", "ae be");
    v.run(60, "abcfg", "ae be ad bd");
    EXPECT_EQ(v.downed(), "de");
}

/// d and e fail in turn for 5 s each, so that one of them is always unreachable.
void fail_in_turn(Unrest& v, std::int64_t end_s) {
    while (v.now() < end_s * 1000) {
        const bool is_first = v.now() % 10'000 == 0;
        v.run(v.now() / 1000 + 5, is_first ? "abce" : "abcd", is_first ? "ad bd" : "ae be");
    }
}

TEST(QuorumGuard, DownsAMemberThatKeepsFailingOnceItsFailuresAddUpToStableAfter) {
    Unrest v("abcde");
    fail_in_turn(v, 35);
    v.run(39, "abcd", "ae be");
    EXPECT_EQ(v.downed(), "") << "d has failed for 20 s, but is back";
    v.run_until(40'000);
    EXPECT_EQ(v.downed(), "e");
}

TEST(QuorumGuard, ForgetsFailuresWhenAllMembersAreReachable) {
    Unrest v("abcde");
    fail_in_turn(v, 30);
    v['a'].tell(v.now(), ReachableMember{member_at('e')});
    fail_in_turn(v, 55);
    EXPECT_EQ(v.downed(), "");
}

TEST(QuorumGuard, TakesNoSingleAccusersWordThatAMemberKeepsFailing) {
    Unrest v("abcde");
    for (std::int64_t end_s = 5; end_s <= 60; end_s += 10) {
        v.run(end_s, "abce", "ad");
        v.run(end_s + 5, "abcd", "be");
    }
    EXPECT_EQ(v.downed(), "");
}

TEST(QuorumGuard, DownsOneEndOfABrokenLinkIfAQuorumRemains) {
    Unrest v("abcde");
    v.run(17, "abcde", "bc cb");
    v.run(19, "abcd", "bc cb ae de");
    v.run(37, "abcde", "bc cb");
    EXPECT_EQ(v.downed(), "c");
    EXPECT_EQ(v.last_trigger('a'), SbrTrigger::Unstable);
}

TEST(QuorumGuard, LeavesBothEndsOfABrokenLinkIfNoQuorumWouldRemain) {
    Unrest v("abcde");
    v.run(17, "abcd", "bc cb ae be");
    v.run(50, "abc", "bc cb ae be ad bd");
    EXPECT_EQ(v.downed(), "de");
}

TEST(QuorumGuard, StopsEachNodeOfAMinorityThatKeepsFlappingAtTheDeadline) {
    Unrest v("abcde");
    for (std::int64_t end_s = 5; end_s < 35; end_s += 10) {
        v.run(end_s, "de", "da db dc");
        v.run(end_s + 5, "de", "da db dc de ed");
    }
    v.run(35, "de", "da db dc");
    EXPECT_EQ(v.downed(), "");
    v.run_until(36'000);
    for (const char host : {'d', 'e'}) {
        EXPECT_EQ(v.downed_by(host), name_of_host(host));
        EXPECT_EQ(v.last_trigger(host), SbrTrigger::NoQuorum);
    }
}

TEST(QuorumGuard, LetsANodeThatHasStalledListenBeforeItStops) {
    Unrest v("abc");
    crash_then_pause(v);
    v.split("b");
    v.run_until(40'000);
    v['b'].runtime.set_health({.stalled = std::chrono::seconds{30}}, at(40'000));
    v.run_until(49'000);
    EXPECT_EQ(v.downed_by('b'), "");
    v.run_until(50'000);
    EXPECT_EQ(v.downed_by('b'), "b");
}

TEST(DowningRule, CountsReachableJoinersForNeitherSide) {
    Unrest v("abcde");
    v.make_joining("de");
    v.run(22, "abcde", "bc cb");
    EXPECT_EQ(v.downed(), "c");
    EXPECT_EQ(v.last_trigger('a'), SbrTrigger::Stable);
}

TEST(DowningRule, CountsAbsentJoinersAgainstThisSide) {
    Unrest v("abcd");
    v.make_joining("d");
    v.run(22, "abc", "bc cb ad");
    EXPECT_EQ(v.downed(), "bcd") << "two of four are no majority, so both ends of the link are downed";
}

TEST(DowningRule, SparesAMemberThatOnlyADeadOneAccusesAlthoughItIsPausedAtTheDecision) {
    Unrest v("abcde");
    v.run(19, "abc", "ae be ed");
    v.run(23, "abc", "ae be ed ad bd");
    EXPECT_EQ(v.downed(), "");
    v.run(28, "abcd", "ae be ed");
    EXPECT_EQ(v.downed(), "e");
}

TEST(DowningRule, SparesAMemberWhoseNewRecordsChangeNoReachability) {
    Unrest v("abcde");
    v.run(19, "abcd", "ae be ed");
    v.run(22, "abcd", "ae be ed ad bd");
    v.run(24, "abcd", "ae be ed");
    EXPECT_EQ(v.downed(), "e");
}

TEST(DowningRule, CountsSilenceFromTheRecordsThatFollowTheLastContact) {
    Unrest v("abcde");
    v.run(19, "abcd", "ae be ed");
    v.run(28, "abc", "ae be ed ad bd");
    v.run(34, "abcd", "ae be ed");
    EXPECT_EQ(v.downed(), "e");
}

TEST(DowningRule, BlamesOnlyTheLastingRecordsWhenTheStableTimerExpires) {
    Unrest v("abcdefg");
    v.run(19, "abcdfg", "ae be ed bc cb");
    v.run(23, "abcdfg", "ae be ed bc cb ad fd");
    EXPECT_EQ(v.downed(), "ce");
    EXPECT_EQ(v.last_trigger('a'), SbrTrigger::Stable);
}

TEST(DowningRule, DoesNotEndTheSideForRecordsThatAreNotLasting) {
    Unrest v("abc");
    v.run(19, "abc", "bc cb");
    v.run(23, "abc", "bc cb ab ac");
    EXPECT_EQ(v.downed().size(), 1U) << v.downed();
    EXPECT_NE(v.downed(), "a");
}

TEST(DowningRule, BlamesOneHalfOfABridgedPartitionWhoseRecordsComeOverSomeSeconds) {
    Unrest v("abcdefg");
    const std::string first = "ae af ag ea eb ec";
    v.run(3, "abcdefg", first);
    v.run(23, "abcdefg", first + " be bf bg ce cf cg fa fb fc ga gb gc");
    EXPECT_TRUE(v.downed() == "abc" || v.downed() == "efg") << v.downed();
}

TEST(DowningRule, TakesAMemberForLostThatWasHeardAndHasDiedSince) {
    Unrest v("abcd");
    v.run(5, "abd", "ac bc cd ad");
    v.run(8, "abd", "ac bc cd");
    v.run(30, "ab", "ac bc cd ad bd");
    EXPECT_EQ(v.downed(), "cd") << "a and b win the tie, and are no end of a broken link";
}

TEST(DowningRule, DoesNotBlameTheAccusersOfMembersThatAreJustReturning) {
    Unrest v("abcdefg");
    const std::string records = "ae af ag be bf bg";
    v.run(19, "abcd", records);
    v.run(21, "abcdefg", records);
    v.run(60, "abcdefg", "");
    EXPECT_EQ(v.downed(), "");
}

} // namespace
} // namespace muster::test::voting
