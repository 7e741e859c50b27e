// SPDX-License-Identifier: Apache-2.0
/// Whom the rows of a reachability table speak against, and what the resolver makes of it.
#include "../sbr_support.hpp"

#include "cluster/sbr/blame.hpp"
#include <array>
#include <bit>
#include <gtest/gtest.h>

namespace muster::test {
namespace {

using std::chrono::milliseconds;
using Rows = std::vector<std::pair<std::string, std::string>>;

std::vector<Suspicion> suspicions(const Rows& all) {
    std::vector<Suspicion> result;
    for (const auto& [observer, subject] : all) result.push_back({node(observer), node(subject)});
    return result;
}
std::string suspected(const Rows& all) { return hosts(most_suspected(suspicions(all))); }

TEST(MostSuspected, OfAStarIsItsCentreWhicheverWayItsRowsPoint) {
    EXPECT_EQ(suspected({{"v", "a"}, {"v", "b"}, {"v", "c"}}), "v");
    EXPECT_EQ(suspected({{"a", "v"}, {"b", "v"}}), "v");
    EXPECT_EQ(suspected({{"v", "a"}, {"v", "b"}, {"c", "v"}, {"d", "v"}}), "v");
}

TEST(MostSuspected, OfOneRowAreBothEnds) {
    EXPECT_EQ(suspected({{"a", "b"}}), "ab");
    EXPECT_EQ(suspected({{"a", "b"}, {"b", "a"}}), "ab") << "one counterpart each, however often they say so";
}

TEST(MostSuspected, AreAllOfARingBecauseNoNameMayDecide) {
    EXPECT_EQ(suspected({{"a", "b"}, {"b", "c"}, {"c", "d"}, {"d", "a"}}), "abcd");
}

TEST(MostSuspected, AreTheCentresOfSeveralStars) {
    EXPECT_EQ(suspected({{"v", "a"}, {"v", "b"}, {"v", "c"}, {"w", "b"}, {"w", "c"}, {"w", "d"}, {"d", "w"}}),
              "vw");
}

TEST(MostSuspected, SomebodyBetweenTwoSickOnesIsNotSuspectedForIt) {
    EXPECT_EQ(suspected({{"v", "a"}, {"v", "b"}, {"v", "h"}, {"w", "h"}, {"w", "c"}, {"w", "d"}}), "vw");
}

TEST(MostSuspected, OfATieAreTheNodesThatHaveNotSeen) {
    EXPECT_EQ(hosts(most_suspected(suspicions({{"a", "b"}}), nodes("ac"))), "b");
    EXPECT_EQ(hosts(most_suspected(suspicions({{"a", "b"}}), nodes("abc"))), "ab");
    EXPECT_EQ(hosts(most_suspected(suspicions({{"v", "a"}, {"v", "b"}}), nodes("v"))), "v")
        << "more counterparts weigh more";
}

TEST(MostSuspected, ExplainsEveryRow) {
    const Rows rows = {{"v", "a"}, {"v", "b"}, {"x", "y"}, {"p", "q"}, {"q", "r"}};
    EXPECT_EQ(suspected(rows), "qvxy");
    EXPECT_EQ(suspected({}), "");
}

/// The model of a gossip with these rows. The members `up` are Up and have seen it, except `unseen`.
SbrModel model_of(const std::string& up, const Rows& all, const std::string& unseen = "") {
    SbrModel model(node("a"), "default");
    std::vector<UniqueAddress> seen;
    for (const char host : up) {
        model.add(member(std::string(1, host)));
        if (unseen.find(host) == std::string::npos) seen.push_back(node(std::string(1, host)));
    }
    for (const auto& row : all) model.add_unreachable(member(row.second));
    model.set_reachability(rows(all));
    model.set_seen_by(std::move(seen));
    return model;
}
/// The sick and the lost, or "nobody" where they cannot be singled out.
std::string blamed_of(const SbrModel& model, const Rows& also = {}) {
    const Blame few = blame(model, unheard(model), suspicions_of(model.reachability()), suspicions(also));
    if (!few.leaves_majority) return "nobody";
    std::vector<UniqueAddress> all = few.sick;
    all.insert(all.end(), few.lost.begin(), few.lost.end());
    std::ranges::sort(all);
    return hosts(all);
}
std::string downs_of(const SbrModel& model, SbrIndirect indirect) {
    const KeepMajorityStrategy strategy;
    return hosts(nodes_to_down(strategy, model, verdict_of(strategy, model, indirect)).nodes);
}

const Rows sick_v = {{"v", "a"}, {"v", "b"}, {"v", "c"}, {"d", "v"}, {"e", "v"}};

TEST(Blamed, IsTheSickNodeAloneWherePekkoDownsAllItAccuses) {
    const SbrModel model = model_of("abcdefgv", sick_v);
    EXPECT_EQ(downs_of(model, SbrIndirect::All), "abcdev");
    EXPECT_EQ(downs_of(model, SbrIndirect::Blamed), "v");
}

TEST(Blamed, DoesNotTouchACleanSplit) {
    const SbrModel model = split("a", {member("a"), member("b"), member("c")}, {member("d"), member("e")});
    EXPECT_EQ(downs_of(model, SbrIndirect::Blamed), "de");
    const SbrModel minority = split("d", {member("d"), member("e")}, {member("a"), member("b"), member("c")});
    EXPECT_EQ(downs_of(minority, SbrIndirect::Blamed), "de");
}

TEST(Blamed, IsNobodyUnlessTheOthersAreCertainlyAMajority) {
    EXPECT_EQ(blamed_of(model_of("avb", {{"v", "a"}, {"v", "b"}})), "v");
    EXPECT_EQ(blamed_of(model_of("abvw", {{"v", "a"}, {"v", "b"}, {"w", "a"}, {"w", "b"}, {"v", "w"}})),
              "nobody")
        << "two of four would be left";
    SbrModel leaving = model_of("avb", {{"v", "a"}, {"v", "b"}});
    leaving.add(member("b", MemberStatus::Leaving));
    EXPECT_EQ(blamed_of(leaving), "nobody") << "who leaves may be gone for others";
    SbrModel joining = model_of("avb", {{"v", "a"}, {"v", "b"}});
    joining.add(member("c", MemberStatus::Joining));
    EXPECT_EQ(blamed_of(joining), "nobody") << "who joins may be up for others";
}

TEST(Blamed, WhoAccusedAndThenDiedIsAsGoneAsWhomItAccused) {
    // f died, and all others noticed. Then d died, which only a has noticed so far.
    const Rows two_deaths = {{"a", "f"}, {"b", "f"}, {"c", "f"}, {"d", "f"}, {"e", "f"}, {"a", "d"}};
    const SbrModel model = model_of("abcdef", two_deaths, "df");
    EXPECT_EQ(downs_of(model, SbrIndirect::Blamed), "df");
    EXPECT_EQ(downs_of(model, SbrIndirect::All), "abcdef")
        << "to Pekko d is indirectly connected, twice over";
    // One node of three is left: the strategy decides here, not the rule about blame.
    const KeepOldestStrategy oldest(false);
    const SbrModel last = model_of("abc", {{"a", "c"}, {"b", "c"}, {"a", "b"}}, "bc");
    EXPECT_EQ(hosts(nodes_to_down(oldest, last, verdict_of(oldest, last, SbrIndirect::Blamed)).nodes), "bc");
}

TEST(Blamed, FallsBackToEverybodyInvolved) {
    const Rows ring = {{"a", "b"}, {"b", "c"}, {"c", "d"}, {"d", "e"}, {"e", "a"}};
    EXPECT_EQ(downs_of(model_of("abcde", ring), SbrIndirect::Blamed),
              downs_of(model_of("abcde", ring), SbrIndirect::All));
}

TEST(Blamed, KeepTheOlderHalfAndItsBridge) {
    Rows halves;
    for (const char* one : {"b", "d", "g"})
        for (const char* other : {"a", "e", "f"}) {
            halves.emplace_back(one, other);
            halves.emplace_back(other, one);
        }
    EXPECT_EQ(downs_of(model_of("abcdefg", halves), SbrIndirect::Blamed), "bdg");
}

TEST(Blamed, LeaveTheLargestFullyConnectedMajorityOfSixMembers) {
    const std::string all = "abcdef";
    std::vector<std::pair<unsigned, unsigned>> links;
    for (unsigned i = 0; i < all.size(); ++i)
        for (unsigned j = 0; j < i; ++j) links.emplace_back(i, j);
    // Every seventh of the 32 767 topologies.
    for (unsigned broken = 1; broken < 1U << links.size(); broken += 7) {
        Rows accusations;
        std::vector<unsigned> pairs;
        for (unsigned link = 0; link < links.size(); ++link) {
            if ((broken >> link & 1U) == 0) continue;
            const auto [i, j] = links[link];
            accusations.emplace_back(all.substr(i, 1), all.substr(j, 1));
            pairs.push_back(1U << i | 1U << j);
        }
        const auto is_connected = [&](unsigned set) {
            return std::ranges::none_of(pairs, [&](unsigned pair) { return (set & pair) == pair; });
        };
        int largest = 0;
        for (unsigned set = 0; set < 1U << all.size(); ++set)
            if (is_connected(set)) largest = std::max(largest, std::popcount(set));
        if (largest < 4) continue;
        unsigned kept = (1U << all.size()) - 1;
        for (const char host : downs_of(model_of(all, accusations), SbrIndirect::Blamed))
            kept &= ~(1U << all.find(host));
        ASSERT_TRUE(is_connected(kept)) << broken;
        ASSERT_EQ(std::popcount(kept), largest) << broken;
    }
}

TEST(Blamed, WithdrawnSuspicionsTellTheTwoEndsOfARowApart) {
    const SbrModel model = model_of("abcdefgv", {{"v", "a"}});
    EXPECT_EQ(blamed_of(model), "v") << "the younger one";
    EXPECT_EQ(blamed_of(model, {{"a", "b"}, {"a", "c"}}), "a");
    EXPECT_EQ(blamed_of(model, {{"w", "b"}, {"w", "c"}}), "v") << "w has nothing to do with this row";
}

TEST(Blamed, OfTwoThatTieItIsWhoseMachineWasToBlameBefore) {
    const SbrModel model = model_of("abcdefgv", {{"v", "a"}});
    const auto blamed_after = [&](const Rows& before) {
        return hosts(blame(model, {}, suspicions_of(model.reachability()), {}, suspicions(before)).sick);
    };
    EXPECT_EQ(blamed_after({{"v", "b"}}), "v");
    EXPECT_EQ(blamed_after({{"b", "a"}, {"c", "a"}}), "a");
    EXPECT_EQ(blamed_after({{"a", "w"}, {"b", "w"}, {"c", "w"}}), "v") << "w was to blame, not its monitor a";
}

TEST(Blamed, WhoWasOutOfReachForAWhileStaysWhenItsLastAccuserIsGone) {
    // x was cut off: everybody called it unreachable, and it everybody. Before v could take its row back, v
    // died.
    const SbrModel model = model_of("abcdevx", {{"v", "x"}, {"x", "v"}, {"a", "v"}, {"b", "v"}}, "v");
    const Rows healed = {{"a", "x"}, {"b", "x"}, {"c", "x"}, {"x", "a"}, {"x", "b"}, {"x", "d"}};
    EXPECT_EQ(blamed_of(model, healed), "v");
}

TEST(Blamed, WhoIsOnlyBetweenTwoThatGoAnywayStays) {
    EXPECT_EQ(blamed_of(model_of("abcdefg", {{"a", "b"}, {"b", "c"}, {"c", "d"}, {"d", "e"}})), "bd");
    EXPECT_EQ(blamed_of(model_of("abcdefg", {{"a", "b"}, {"b", "a"}})), "b") << "the older one stays";
}

TEST(Blamed, ADownMemberExplainsItsOwnRows) {
    SbrModel model = model_of("abcdefgv", {{"v", "a"}, {"b", "c"}});
    model.add(member("v", MemberStatus::Down));
    EXPECT_EQ(blamed_of(model), "c");
}

TEST(Blamed, IsNobodyFurtherWhenAllRowsHaveADownEnd) {
    SbrModel model = model_of("abcdefgv", {{"v", "a"}, {"v", "b"}});
    model.add(member("v", MemberStatus::Down));
    EXPECT_EQ(blamed_of(model), "");
    EXPECT_EQ(downs_of(model, SbrIndirect::Blamed), "") << "its removal is all there is to wait for";
    EXPECT_EQ(downs_of(model, SbrIndirect::All), "ab");
}

TEST(Blamed, AnExitingAccuserIsNoExcuseToWait) {
    // An Exiting member cannot be removed while another member is unreachable. Here only the Exiting member
    // itself calls others unreachable.
    SbrModel model = model_of("abcdefgv", {{"v", "a"}, {"v", "b"}});
    model.add(member("v", MemberStatus::Exiting));
    EXPECT_EQ(downs_of(model, SbrIndirect::Blamed), "ab");
}

TEST(Blamed, BesideASplitAreOnlyThoseOfThisSideAndTheStrategyDecidesAboutTheRest) {
    // r is cut off, and c and d cannot reach each other.
    const SbrModel model = model_of("abcdefr", {{"a", "r"}, {"b", "r"}, {"c", "d"}, {"d", "c"}}, "r");
    const auto downs = [&](const DowningStrategy& strategy) {
        return hosts(nodes_to_down(strategy, model, verdict_of(strategy, model, SbrIndirect::Blamed)).nodes);
    };
    EXPECT_EQ(downs(KeepMajorityStrategy()), "dr");
    EXPECT_EQ(downs(KeepReferee(node("r").address())), "abcdef") << "r stays";
    EXPECT_EQ(downs(KeepReferee(node("a").address())), "dr");
}

TEST(Blamed, AreNotTheFewWhoSayThatManyAreDead) {
    const SbrModel model =
        model_of("abcdefxyz",
                 {{"a", "x"}, {"a", "y"}, {"a", "z"}, {"b", "x"}, {"b", "y"}, {"c", "z"}, {"e", "f"}}, "xyz");
    EXPECT_EQ(downs_of(model, SbrIndirect::Blamed), "fxyz");
}

TEST(Blamed, ASickMemberTakesNobodyAlongWhoHasNotHeardOfItYet) {
    EXPECT_EQ(downs_of(model_of("abcdefgv", {{"v", "a"}, {"v", "b"}}, "b"), SbrIndirect::Blamed), "v");
}

TEST(Blamed, IsASickNodeInItsOwnEyesToo) {
    // v hears nothing of most whom it calls unreachable.
    EXPECT_EQ(
        blamed_of(model_of("abcdev", {{"v", "a"}, {"v", "b"}, {"v", "c"}, {"v", "d"}, {"e", "v"}}, "bcd")),
        "v");
}

TEST(LoneAccuser, IsANodeWhoseSuspicionsNobodySharesThoughOthersAreThere) {
    EXPECT_TRUE(is_lone_accuser(model_of("abcd", {{"a", "b"}, {"a", "c"}})));
    EXPECT_FALSE(is_lone_accuser(model_of("abcd", {{"a", "b"}, {"d", "b"}}))) << "d says so too";
    EXPECT_FALSE(is_lone_accuser(model_of("abcd", {{"b", "c"}}))) << "not this node's word";
    EXPECT_FALSE(is_lone_accuser(model_of("ab", {{"a", "b"}}))) << "nobody is left who could share it";
    EXPECT_FALSE(is_lone_accuser(model_of("abcd", {})));
}

TEST(Blamed, ADeniedLeaseTakesTheWholeSide) {
    const LeaseMajorityStrategy strategy;
    const SbrModel model = model_of("abcdefgv", sick_v);
    DowningVerdict verdict = verdict_of(strategy, model, SbrIndirect::Blamed);
    EXPECT_EQ(hosts(nodes_to_down(strategy, model, verdict).nodes), "v");
    verdict.decision = reverse_of(verdict.decision);
    EXPECT_EQ(hosts(nodes_to_down(strategy, model, verdict).nodes), "abcdefgv");
}

TEST(Blamed, TheSurvivorsOfTwoDecisionsHaveAMemberInCommon) {
    // Two nodes may know of different parts of the suspicions.
    const std::string all = "abcdefg";
    const Rows rows = {{"a", "b"}, {"a", "c"}, {"d", "e"}, {"f", "d"}, {"g", "a"},
                       {"b", "d"}, {"c", "g"}, {"e", "g"}, {"f", "b"}};
    const auto survivors = [&](std::uint32_t known) {
        Rows some;
        for (std::size_t i = 0; i < rows.size(); ++i)
            if ((known >> i & 1) != 0) some.push_back(rows[i]);
        const std::string down = blamed_of(model_of(all, some));
        if (down == "nobody") return std::string();
        std::string left;
        for (const char host : all)
            if (down.find(host) == std::string::npos) left += host;
        return left;
    };
    std::vector<std::string> outcomes;
    for (std::uint32_t known = 1; known < 1U << rows.size(); ++known)
        if (auto left = survivors(known); !left.empty()) outcomes.push_back(std::move(left));
    ASSERT_GT(outcomes.size(), 100U);
    for (const auto& one : outcomes)
        for (const auto& other : outcomes)
            ASSERT_NE(one.find_first_of(other), std::string::npos) << one << " and " << other;
}

// --- any set of broken links

/// Nodes 'a', 'b', .. and the broken links between them: one bit for each pair, in the order ab, ac, ..,
/// bc, ..
struct BrokenLinks {
    std::size_t nodes;
    std::uint32_t bits;

    bool broken(std::size_t x, std::size_t y) const {
        if (x > y) std::swap(x, y);
        const std::size_t bit = x * (2 * nodes - x - 1) / 2 + (y - x - 1);
        return (bits >> bit & 1) != 0;
    }
    /// For each node the lowest one that its gossip reaches, directly or through others. It names the part.
    std::vector<std::size_t> parts() const {
        std::vector<std::size_t> part(nodes);
        for (std::size_t i = 0; i < nodes; ++i) part[i] = i;
        for (std::size_t round = 0; round < nodes; ++round)
            for (std::size_t x = 0; x < nodes; ++x)
                for (std::size_t y = 0; y < nodes; ++y)
                    if (x != y && !broken(x, y)) part[x] = std::min(part[x], part[y]);
        return part;
    }
    static std::string name(std::size_t i) { return std::string(1, static_cast<char>('a' + i)); }
    /// The model that every node of that part has once gossip has reached them all.
    SbrModel view(std::size_t part) const {
        const auto of = parts();
        SbrModel model(node(name(part)), "default");
        Reachability table;
        std::vector<UniqueAddress> seen;
        for (std::size_t i = 0; i < nodes; ++i) model.add(member(name(i)));
        for (std::size_t observer = 0; observer < nodes; ++observer) {
            if (of[observer] != part) continue;
            seen.push_back(node(name(observer)));
            for (std::size_t subject = 0; subject < nodes; ++subject) {
                if (subject == observer || !broken(observer, subject)) continue;
                table = table.unreachable(node(name(observer)), node(name(subject)));
                model.add_unreachable(member(name(subject)));
            }
        }
        model.set_reachability(table);
        model.set_seen_by(std::move(seen));
        return model;
    }
};

/// The nodes of each part that stay after its decision. Parts that end altogether are left out.
std::vector<std::string> survivors_of(const BrokenLinks& links, const DowningStrategy& strategy,
                                      SbrIndirect indirect) {
    const auto of = links.parts();
    std::vector<std::string> result;
    for (std::size_t part = 0; part < links.nodes; ++part) {
        if (of[part] != part) continue;
        const SbrModel model = links.view(part);
        std::string down;
        if (!model.unreachable().empty())
            down = hosts(nodes_to_down(strategy, model, verdict_of(strategy, model, indirect)).nodes);
        std::string stay;
        for (std::size_t i = 0; i < links.nodes; ++i)
            if (of[i] == part && down.find(BrokenLinks::name(i)) == std::string::npos)
                stay += BrokenLinks::name(i);
        if (!stay.empty()) result.push_back(stay);
    }
    return result;
}

TEST(BrokenLinksOfFiveNodes, LeaveOnePartOfWhichAllCanReachEachOther) {
    const KeepMajorityStrategy majority;
    const StaticQuorumStrategy quorum(3);
    const KeepOldestStrategy oldest;
    std::size_t saved = 0; // nodes that stay because only the blamed go
    for (const DowningStrategy* strategy :
         std::initializer_list<const DowningStrategy*>{&majority, &quorum, &oldest})
        for (std::uint32_t bits = 0; bits < 1U << 10; ++bits) {
            const BrokenLinks links{5, bits};
            const auto blamed = survivors_of(links, *strategy, SbrIndirect::Blamed);
            const auto all = survivors_of(links, *strategy, SbrIndirect::All);
            ASSERT_LE(blamed.size(), 1U) << strategy->name() << ", links " << bits;
            const std::string stay = blamed.empty() ? "" : blamed.front();
            for (const char x : stay)
                for (const char y : stay)
                    ASSERT_FALSE(x != y && links.broken(static_cast<std::size_t>(x - 'a'),
                                                        static_cast<std::size_t>(y - 'a')))
                        << strategy->name() << ", links " << bits << ": " << stay;
            const std::size_t stay_of_all = all.empty() ? 0 : all.front().size();
            ASSERT_GE(stay.size(), stay_of_all) << strategy->name() << ", links " << bits;
            saved += stay.size() - stay_of_all;
        }
    EXPECT_GT(saved, 500U);
}

TEST(ASplitBesideABrokenLink, LeavesOneSide) {
    const KeepMajorityStrategy majority;
    const StaticQuorumStrategy quorum(4);
    const KeepOldestStrategy oldest;
    const KeepReferee referee(node("a").address());
    constexpr std::size_t n = 7;
    std::size_t stay = 0;
    for (std::uint32_t side = 1; side < (1U << n) - 1; side += 2) { // the one of a
        const auto is_here = [&](std::size_t x) { return (side >> x & 1) != 0; };
        std::uint32_t cut = 0, bit = 1;
        std::array<std::uint32_t, 2> inside{}; // the last link of each side
        for (std::size_t x = 0; x < n; ++x)
            for (std::size_t y = x + 1; y < n; ++y, bit <<= 1)
                if (is_here(x) != is_here(y))
                    cut |= bit;
                else
                    inside[is_here(x) ? 1 : 0] = bit;
        for (const std::uint32_t broken : inside)
            for (const DowningStrategy* strategy :
                 std::initializer_list<const DowningStrategy*>{&majority, &quorum, &oldest, &referee}) {
                const BrokenLinks links{n, cut | broken};
                const auto left = survivors_of(links, *strategy, SbrIndirect::Blamed);
                ASSERT_LE(left.size(), 1U) << strategy->name() << ", links " << links.bits;
                stay += left.size();
            }
    }
    EXPECT_GT(stay, 300U);
}

// --- what was taken back

TEST(WithdrawnSuspicions, AreTheRowsThatDisappeared) {
    WithdrawnSuspicions withdrawn;
    withdrawn.note(rows({{"a", "b"}, {"a", "c"}}), rows({{"a", "c"}, {"d", "e"}}), Instant{milliseconds{10}});
    ASSERT_EQ(withdrawn.size(), 1U);
    EXPECT_EQ(withdrawn.since(Instant{milliseconds{9}}).front(), (Suspicion{node("a"), node("b")}));
    EXPECT_TRUE(withdrawn.since(Instant{milliseconds{10}}).empty());
    withdrawn.note(rows({{"d", "e"}}), rows({}), Instant{std::chrono::minutes{6}});
    EXPECT_EQ(withdrawn.size(), 1U) << "what is long ago is forgotten";
}

TEST(WithdrawnSuspicions, AreBounded) {
    WithdrawnSuspicions withdrawn;
    std::vector<Reachability::Record> many;
    std::vector<Reachability::Version> versions{{node("a"), 1}};
    for (std::int64_t i = 0; i < 10'000; ++i)
        many.push_back({node("a"), node("b", i + 2), ReachabilityStatus::Unreachable, 1});
    for (int turn = 0; turn < 10; ++turn) {
        for (auto& row : many) row.subject = node("c" + std::to_string(turn), row.subject.uid().value);
        withdrawn.note(Reachability(many, versions), Reachability(), Instant{milliseconds{turn}});
        EXPECT_LE(withdrawn.size(), WithdrawnSuspicions::rows_max);
    }
    EXPECT_FALSE(withdrawn.since(Instant{milliseconds{8}}).empty()) << "the newest stay";
}

TEST(LonePair, IsOneSuspicionBetweenTwoWhoStillHearTheRest) {
    EXPECT_TRUE(is_lone_pair(model_of("abcd", {{"b", "c"}})));
    EXPECT_TRUE(is_lone_pair(model_of("abcd", {{"b", "c"}, {"c", "b"}})));
    EXPECT_FALSE(is_lone_pair(model_of("abcd", {{"b", "c"}, {"d", "c"}})));
    EXPECT_FALSE(is_lone_pair(model_of("abcd", {{"b", "c"}}, "c"))) << "c is lost";
    EXPECT_FALSE(is_lone_pair(model_of("ab", {{"a", "b"}})));
    EXPECT_FALSE(is_lone_pair(model_of("abcd", {})));
}

// --- the resolver

void changed(Resolver& r, std::int64_t ms, const Rows& now) { r.tell(ms, ReachabilityChanged{rows(now)}); }

Resolver eight_nodes(SbrSettings settings) {
    Resolver r("a", std::move(settings));
    r.up(0, "abcdefgv");
    r.leader(0, "a");
    return r;
}

TEST(BlamingResolver, RemembersWhatFlickeredBeforeTheDecision) {
    Resolver r = eight_nodes(settings_of("keep-majority", 2000));
    r.unreachable(100, "bc");
    changed(r, 100, {{"v", "b"}, {"v", "c"}});
    r.unreachable(200, "d");
    changed(r, 200, {{"v", "b"}, {"v", "c"}, {"v", "d"}});
    r.reachable(900, "bc");
    changed(r, 900, {{"v", "d"}});
    r.tell(900, SeenChanged{true, nodes("abcdefgv")});
    r.tick(2900);
    EXPECT_EQ(r.take_downs(), "");
    r.tick(2901);
    EXPECT_EQ(r.take_downs(), "v") << "and not d, whom it still accuses";
}

TEST(BlamingResolver, RemembersWhoFlickeredAfterEverythingHealed) {
    Resolver r = eight_nodes(settings_of("keep-majority", 2000));
    r.unreachable(100, "bc");
    changed(r, 100, {{"v", "b"}, {"v", "c"}});
    r.reachable(900, "bc");
    changed(r, 900, {});
    r.unreachable(5000, "d");
    changed(r, 5000, {{"v", "d"}});
    r.tell(5000, SeenChanged{true, nodes("abcdefgv")});
    r.tick(25'000);
    EXPECT_EQ(r.take_downs(), "v");
}

TEST(BlamingResolver, DownsTheYoungerWhereNothingElseTellsThemApart) {
    Resolver r = eight_nodes(settings_of("keep-majority", 2000));
    r.unreachable(5000, "d");
    changed(r, 5000, {{"v", "d"}});
    r.tell(5000, SeenChanged{true, nodes("abcdefgv")});
    r.tick(7000);
    EXPECT_EQ(r.take_downs(), "");
    r.tick(7001);
    EXPECT_EQ(r.take_downs(), "v");
}

/// Who is accused gets further versions late.
TEST(BlamingResolver, TakesNobodyForLostWhoHasYetToSeeTheNewestVersion) {
    Resolver r = eight_nodes(settings_of("keep-majority", 2000));
    r.unreachable(100, "bcdv");
    changed(r, 100, {{"v", "b"}, {"v", "c"}, {"v", "d"}, {"e", "v"}, {"f", "v"}});
    r.tell(200, SeenChanged{true, nodes("abcdefgv")});
    changed(r, 2000, {{"v", "b"}, {"v", "c"}, {"v", "d"}, {"e", "v"}, {"f", "v"}, {"g", "v"}});
    r.tell(2000, SeenChanged{false, nodes("ag")});
    r.tick(2101);
    EXPECT_EQ(r.take_downs(), "v");
}

TEST(BlamingResolver, TakesForLostWhoHasSeenNothingSinceTheLastMemberWasLost) {
    Resolver r = eight_nodes(settings_of("keep-majority", 2000));
    r.unreachable(100, "b");
    changed(r, 100, {{"a", "b"}, {"e", "b"}});
    r.tell(200, SeenChanged{true, nodes("abcdefgv")});
    r.unreachable(1000, "c");
    changed(r, 1000, {{"a", "b"}, {"e", "b"}, {"a", "c"}, {"e", "c"}});
    r.tell(1000, SeenChanged{false, nodes("adefgv")});
    r.tick(3001);
    EXPECT_EQ(r.take_downs(), "bc");
}

SbrSettings unstable_settings(std::string strategy = "keep-majority") {
    SbrSettings settings = settings_of(std::move(strategy), 2000);
    settings.down_all_when_unstable = SbrSettings::Unstable::after(milliseconds{1000});
    return settings;
}

/// v accuses one node after the other, so the table never stays the same for long.
void flicker(Resolver& r) {
    const std::string accused = "bcde";
    r.unreachable(0, "b");
    changed(r, 0, {{"v", "b"}});
    for (std::int64_t ms = 500; ms <= 2500; ms += 500) {
        const std::string now(1, accused[static_cast<std::size_t>(ms / 500) % accused.size()]);
        const std::string before(1, accused[static_cast<std::size_t>(ms / 500 - 1) % accused.size()]);
        r.unreachable(ms, now);
        changed(r, ms, {{"v", before}, {"v", now}});
        r.reachable(ms, before);
        changed(r, ms, {{"v", now}});
        r.tick(ms);
    }
}

TEST(BlamingResolver, EndsAnInstabilityByDowningTheMembersThatExplainIt) {
    Resolver r = eight_nodes(unstable_settings());
    flicker(r);
    r.tick(3001);
    EXPECT_TRUE(r.logged(sbr_code::unstable));
    const auto records = r.all<effect::Record>();
    ASSERT_EQ(records.size(), 1U);
    EXPECT_EQ(records[0].decision->trigger, SbrTrigger::Unstable);
    EXPECT_EQ(hosts(records[0].decision->verdict.blamed), "v");
    EXPECT_NE(records[0].decision->to_line().find(" blamed=1 [v:2551"), std::string::npos)
        << records[0].decision->to_line();
    EXPECT_NE(records[0].decision->to_json().find("\"blamed\":[\"akka.tcp://sys@v:2551"), std::string::npos);
    EXPECT_EQ(r.take_downs(), "v");
}

TEST(BlamingResolver, DownsTheDeadWhoDiedOneAfterTheOther) {
    Resolver r = eight_nodes(unstable_settings());
    r.unreachable(0, "e");
    r.unreachable(1000, "f");
    r.unreachable(2000, "g");
    changed(r, 2000, {{"a", "e"}, {"a", "f"}, {"a", "g"}, {"b", "e"}, {"b", "f"}, {"c", "g"}});
    r.tell(2100, SeenChanged{false, nodes("abcdv")});
    r.tick(3001);
    EXPECT_EQ(r.take_downs(), "efg") << "and neither a nor b, who say most of it";
}

/// v hears little, and calls others unreachable in turn. Those hear of it a moment later.
TEST(BlamingResolver, TakesNobodyForLostWhoWasCalledSoOnlyJustBeforeTheInstabilityEnds) {
    Resolver r = eight_nodes(unstable_settings());
    flicker(r);
    r.unreachable(2990, "f");
    changed(r, 2990, {{"v", "c"}, {"v", "f"}});
    r.tell(2990, SeenChanged{false, nodes("abceg")});
    r.tick(3001);
    EXPECT_EQ(r.take_downs(), "v");
}

TEST(BlamingResolver, TakesNobodyForLostDuringAnInstabilityWhomOnlyALostMemberAccuses) {
    Resolver r = eight_nodes(unstable_settings());
    r.unreachable(0, "bv");
    changed(r, 0, {{"v", "b"}, {"a", "v"}, {"d", "v"}});
    r.tell(0, SeenChanged{false, nodes("acdefg")});
    r.unreachable(1500, "c");
    r.reachable(1600, "c");
    r.tick(3001);
    EXPECT_EQ(r.take_downs(), "v");
}

/// v is deaf, and has called b unreachable, which has not heard of it yet.
TEST(BlamingResolver, WaitsForTheWordOfWhomOnlyALostMemberCallsUnreachable) {
    Resolver r = eight_nodes(settings_of("keep-majority", 1000));
    r.unreachable(0, "bcv");
    changed(r, 0, {{"v", "b"}, {"v", "c"}, {"d", "v"}, {"e", "v"}});
    r.tell(0, SeenChanged{false, nodes("acdefg")});
    r.tick(1500);
    EXPECT_EQ(r.take_downs(), "");
    r.tell(1600, SeenChanged{false, nodes("abcdefg")});
    r.tick(1601);
    EXPECT_EQ(r.take_downs(), "v");
}

TEST(BlamingResolver, KeepsTwoOfThreeMembersWithOneBrokenLink) {
    SbrSettings settings = settings_of("keep-majority", 20'000);
    settings.down_all_when_unstable = SbrSettings::Unstable::on();
    Resolver r("a", std::move(settings));
    r.up(0, "abc");
    r.leader(0, "a");
    r.unreachable(0, "bc");
    changed(r, 0, {{"b", "c"}, {"c", "b"}});
    r.tell(0, SeenChanged{true, nodes("abc")});
    for (std::int64_t ms = 1000; ms <= 20'000; ms += 1000) r.tick(ms);
    EXPECT_EQ(r.take_downs(), "");
    r.tick(20'001);
    EXPECT_EQ(r.take_downs(), "c");
}

/// b and v call each other unreachable from 0 on, and everybody knows. stable-after is 2 s.
Resolver lone_pair_until(std::int64_t end_ms, SbrSettings::Unstable guard) {
    SbrSettings settings = settings_of("keep-majority", 2000);
    settings.down_all_when_unstable = guard;
    Resolver r = eight_nodes(std::move(settings));
    r.unreachable(0, "bv");
    changed(r, 0, {{"b", "v"}, {"v", "b"}});
    r.tell(0, SeenChanged{false, nodes("abcdefgv")});
    for (std::int64_t ms = 100; ms < end_ms; ms += 100) r.tick(ms);
    return r;
}

TEST(BlamingResolver, DecidesAboutALonePairAfterStableAfter) {
    for (const auto guard : {SbrSettings::Unstable::off(), SbrSettings::Unstable::on()}) {
        Resolver r = lone_pair_until(2001, guard);
        EXPECT_EQ(r.take_downs(), "");
        r.tick(2001);
        EXPECT_EQ(r.take_downs(), "v");
    }
}

TEST(BlamingResolver, WaitsAnewWhenALonePairGetsAFurtherRecord) {
    Resolver r = lone_pair_until(1500, SbrSettings::Unstable::on());
    r.unreachable(1500, "c");
    changed(r, 1500, {{"b", "v"}, {"v", "b"}, {"b", "c"}});
    r.tell(1500, SeenChanged{false, nodes("abcdefgv")});
    r.tick(3500);
    EXPECT_EQ(r.take_downs(), "");
    r.tick(3501);
    EXPECT_EQ(r.take_downs(), "b") << "a further row tells which of the two is sick";
}

TEST(BlamingResolver, EndsALonePairThatFlickersForEver) {
    Resolver r = eight_nodes(unstable_settings());
    r.tell(0, SeenChanged{false, nodes("abcdefgv")});
    for (std::int64_t ms = 0; ms <= 4000; ms += 1000) {
        EXPECT_EQ(r.take_downs(), "") << ms;
        const std::string subject = ms % 2000 == 0 ? "b" : "v";
        const std::string observer = subject == "b" ? "v" : "b";
        r.unreachable(ms, subject);
        r.reachable(ms, observer);
        changed(r, ms, {{observer, subject}});
        r.tick(ms);
    }
    EXPECT_EQ(r.take_downs(), "v") << "stable-after and the limit";
}

TEST(BlamingResolver, DownsNobodyForAnInstabilityThatOthersHaveEnded) {
    Resolver r = eight_nodes(unstable_settings());
    r.unreachable(0, "bc");
    changed(r, 0, {{"v", "b"}, {"v", "c"}});
    r.tell(2600, MemberDowned{member("v", MemberStatus::Down)});
    r.tick(3001);
    EXPECT_EQ(r.take_downs(), "");
    EXPECT_FALSE(r.logged(sbr_code::unstable));
}

TEST(BlamingResolver, WaitsNoLongerWhenNobodySharesItsSuspicions) {
    Resolver r = eight_nodes(settings_of("keep-majority", 2000));
    r.unreachable(0, "bc");
    changed(r, 0, {{"a", "b"}, {"a", "c"}});
    r.tick(2000);
    EXPECT_EQ(r.take_downs(), "");
    r.tick(2001);
    EXPECT_EQ(r.take_downs(), "bc") << "a cluster in which one node watches alone still gets rid of the dead";
}

TEST(BlamingResolver, TheDownAllStrategyDownsAll) {
    Resolver r = eight_nodes(unstable_settings("down-all"));
    r.unreachable(0, "v");
    changed(r, 0, {{"b", "v"}});
    r.tick(2500);
    EXPECT_EQ(r.take_downs(), "bcdefgva");
}

TEST(BlamingResolver, OldChangesThatEndedDoNotExplainNewOnes) {
    // z's reachability changed long ago, and no longer does. The changes that go on are v's.
    Resolver r("a", unstable_settings());
    r.up(0, "abcdefgvz");
    r.leader(0, "a");
    r.unreachable(0, "zb");
    changed(r, 0, {{"c", "z"}, {"d", "z"}, {"e", "z"}, {"v", "b"}});
    r.reachable(10, "z");
    changed(r, 10, {{"v", "b"}});
    for (std::int64_t ms = 500; ms <= 3000; ms += 500) {
        const bool odd = ms / 500 % 2 != 0;
        r.unreachable(ms, odd ? "c" : "b");
        changed(r, ms, {{"v", "b"}, {"v", "c"}});
        r.reachable(ms, odd ? "b" : "c");
        changed(r, ms, {{"v", odd ? "c" : "b"}});
        r.tick(ms);
    }
    r.tick(3001);
    EXPECT_EQ(r.take_downs(), "v");
}

TEST(BlamingResolver, ExplainNamesTheMembersThatWouldBeBlamed) {
    Resolver r = eight_nodes(settings_of("keep-majority", 20'000));
    r.unreachable(0, "abcv");
    changed(r, 0, sick_v);
    r.tell(0, SeenChanged{true, nodes("abcdefgv")});
    EXPECT_EQ(hosts(r.runtime.explain(at(10)).verdict.blamed), "v");
}

} // namespace
} // namespace muster::test
