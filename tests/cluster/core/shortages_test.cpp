// SPDX-License-Identifier: Apache-2.0
/// Who learns of a shortage, and whom it costs (protocol.md §15.4, Shortages).
#include "cluster/core/shortages.hpp"

#include "../sbr_support.hpp"
#include "cluster/protocol/electorate.hpp"
#include "cluster/sbr/shortage_blame.hpp"
#include <gtest/gtest.h>

namespace muster::test::shortage_rules {
namespace {

using namespace std::chrono_literals;
using Members = std::vector<UniqueAddress>;

Members each_of(std::string_view letters) {
    Members all;
    for (const char letter : letters) all.push_back(node(std::string(1, letter)));
    return all;
}

/// As a sees it.
MembershipState view_with(std::string_view up, std::string_view joining = "") {
    std::vector<Member> all;
    std::int32_t age = 0;
    for (const UniqueAddress& one : each_of(up))
        all.emplace_back(one, MemberStatus::Up, std::vector<std::string>{}, ++age);
    for (const UniqueAddress& one : each_of(joining)) all.emplace_back(one, MemberStatus::Joining);
    Gossip gossip = Gossip::from_parts(std::move(all), {}, Reachability{}, VectorClock{}, {}).value();
    return {node("a"), "default", std::make_shared<const Gossip>(std::move(gossip))};
}

TEST(OwnShortage, BeginsWhenItLastsAndOutlastsAFreeDescriptor) {
    Shortages shortages;
    Instant now{};
    std::string announced;
    for (const char result : std::string_view{"xx.....x.x.x......"}) {
        Effects out;
        shortages.on_test(result == 'x' ? std::optional{Errc::no_descriptors} : std::nullopt, now += 1s, out);
        announced += shortages.tick(view_with("ab"), each_of("b"), now).empty() ? '.' : 'x';
    }
    EXPECT_EQ(announced, ".........xxxxxxx..");
}

TEST(ShortageNotices, CountOnlyAmongMembersExpireAndArePassedOnOnce) {
    Shortages shortages;
    Effects out;
    const Instant now{};
    shortages.on_notice(view_with("abcd"), node("x"), each_of("d"), now, out);
    shortages.on_notice(view_with("abcd"), node("b"), each_of("abcx"), now, out);
    EXPECT_EQ(shortages.members(node("a"), now), each_of("bc"));
    EXPECT_EQ(shortages.first_hand(node("a"), now), each_of("b"));
    EXPECT_EQ(shortages.members(node("a"), now + Shortages::ends_after), Members{});
}

struct ShortageCase {
    std::string_view up;
    std::string_view joining{};
    std::string_view with_shortage;
    std::vector<std::string_view> links;
    std::string_view lost{};
    SbrSettings settings{};
};

/// Nullopt: the usual rules apply.
std::optional<Members> downed_in(const ShortageCase& given) {
    SbrModel model = SbrModel::from_state(view_with(given.up, given.joining));
    SbrElectorate electorate{.is_in_force = true};
    std::uint32_t age = 0;
    for (const UniqueAddress& one : each_of(given.up))
        electorate.entries.push_back({one, ElectorStatus::Voting, ++age});
    model.set_electorate(std::make_shared<const SbrElectorate>(std::move(electorate)));

    DowningGrounds grounds{.lost = each_of(given.lost)};
    for (const std::string_view link : given.links)
        grounds.broken_links.push_back({each_of(link).front(), each_of(link).back()});
    const auto strategy = given.settings.make_strategy().value();
    const auto verdict = verdict_on_shortages(*strategy, model, each_of(given.with_shortage), grounds);
    if (!verdict) return std::nullopt;
    return nodes_to_down(*strategy, model, *verdict).nodes;
}

TEST(ShortageBlame, CostsOnlyTheMembersThatHaveABrokenLink) {
    EXPECT_EQ(downed_in({.up = "abcde", .with_shortage = "ab", .links = {"ea"}}), each_of("a"));
    EXPECT_EQ(downed_in({.up = "abcde", .with_shortage = "ab", .links = {"be"}}), each_of("b"));
    EXPECT_EQ(downed_in({.up = "abcde", .with_shortage = "ab", .links = {"de"}}), std::nullopt);
}

TEST(ShortageBlame, NeedsAMajorityThatIsNeitherShortNorLost) {
    EXPECT_EQ(downed_in({.up = "abcd", .with_shortage = "cd", .links = {"ad"}}), Members{});
    EXPECT_EQ(downed_in({.up = "abcd", .with_shortage = "d", .links = {"ad"}, .lost = "c"}), Members{});
}

TEST(ShortageBlame, LetsJoinersBreakATieButOutvoteNoElectors) {
    EXPECT_EQ(downed_in({.up = "ab", .joining = "j", .with_shortage = "a", .links = {"ja"}}), each_of("a"));
    EXPECT_EQ(downed_in({.up = "abc", .joining = "jkl", .with_shortage = "bc", .links = {"jb"}}), Members{});
}

TEST(ShortageBlame, LeavesALosingSideToTheStrategyWhateverItsJoiners) {
    EXPECT_EQ(
        downed_in({.up = "abcde", .joining = "jkl", .with_shortage = "b", .links = {"jb"}, .lost = "cde"}),
        std::nullopt);
}

TEST(ShortageBlame, ExcusesNoJoinerThatIsAtFaultItself) {
    EXPECT_EQ(downed_in({.up = "abc", .joining = "j", .with_shortage = "b", .links = {"jb", "cj"}}),
              std::nullopt);
    EXPECT_EQ(downed_in({.up = "abc", .joining = "j", .with_shortage = "bj", .links = {"jb"}}), std::nullopt);
}

TEST(ShortageBlame, SparesAMemberThatTheStrategyNeeds) {
    ShortageCase given{.up = "abcde", .with_shortage = "ab", .links = {"ea"}};
    given.settings.strategy = "static-quorum";
    given.settings.quorum_size = 4;
    EXPECT_EQ(downed_in(given), Members{});
}

} // namespace
} // namespace muster::test::shortage_rules
