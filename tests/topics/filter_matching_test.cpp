// SPDX-License-Identifier: Apache-2.0
/// Which filters are valid, and which topics they match.
#include "topics/directory.hpp"
#include <algorithm>
#include <gtest/gtest.h>
#include <muster/sharding/topics.hpp>
#include <muster/sim/random.hpp>

namespace muster::test::filter_matching {
namespace {

using Levels = std::vector<std::string>;

std::string pattern(std::string_view filter) { return topics::pattern_of(TopicFilter{filter}).value(); }

bool matches(std::string_view filter, std::string_view topic) {
    topics::FilterIndex index;
    index.add(pattern(filter));
    return !index.matches(topic).empty();
}

bool matches_plainly(const Levels& filter, const Levels& topic) {
    if (topic[0].starts_with('$') && (filter[0] == "+" || filter[0] == "#")) return false;
    for (std::size_t i = 0; i < filter.size(); ++i) {
        if (filter[i] == "#") return true;
        if (i == topic.size() || (filter[i] != "+" && filter[i] != topic[i])) return false;
    }
    return filter.size() == topic.size();
}

std::string joined(const Levels& levels) {
    std::string text = levels[0];
    for (std::size_t i = 1; i < levels.size(); ++i) text += "/" + levels[i];
    return text;
}

/// A name may have "+" and "#" as ordinary levels.
Levels draw_levels(sim::Random& random, bool is_filter) {
    const Levels words{"a", "ab", "", "$a", "+", "+", "#"};
    Levels levels(1 + random.below(4));
    for (std::string& level : levels) level = words[random.below(words.size())];
    const auto rest = std::ranges::find(levels, "#");
    if (is_filter && rest != levels.end()) levels.erase(rest + 1, levels.end());
    if (joined(levels).empty()) levels.emplace_back();
    return levels;
}

TEST(FilterMatching, FollowsTheRulesOfMqtt) {
    EXPECT_TRUE(matches("sport/tennis/player1/#", "sport/tennis/player1/score/wimbledon"));
    EXPECT_TRUE(matches("sport/#", "sport"));
    EXPECT_FALSE(matches("sport/#", "sports"));
    EXPECT_TRUE(matches("sport/tennis/+", "sport/tennis/player1"));
    EXPECT_FALSE(matches("sport/tennis/+", "sport/tennis/player1/ranking"));
    EXPECT_FALSE(matches("sport/+", "sport"));
    EXPECT_TRUE(matches("sport/+", "sport/"));
    EXPECT_TRUE(matches("+/+", "/finance"));
    EXPECT_TRUE(matches("/+", "/finance"));
    EXPECT_FALSE(matches("+", "/finance"));
    EXPECT_FALSE(matches("#", "$SYS/monitor"));
    EXPECT_FALSE(matches("+/monitor/Clients", "$SYS/monitor/Clients"));
    EXPECT_TRUE(matches("$SYS/#", "$SYS/monitor"));
    EXPECT_FALSE(matches("ACCOUNTS/#", "Accounts"));
}

TEST(FilterMatching, TheTailOfNatsIsALevelAndTheRest) {
    EXPECT_FALSE(matches("foo/+/#", "foo"));
    EXPECT_TRUE(matches("foo/+/#", "foo/bar"));
    EXPECT_TRUE(matches("foo/+/#", "foo/bar/baz"));
}

TEST(FilterMatching, TheDirectoryAgreesWithAPlainMatcher) {
    const auto node = [](std::uint64_t number) {
        return UniqueAddress{Address::remote("akka.tcp", "test", "h", static_cast<std::uint16_t>(1 + number)),
                             Uid{1}};
    };
    constexpr std::uint64_t peers = 3;
    constexpr topics::Instance instance{1};
    std::set<std::size_t> node_counts;
    for (std::uint64_t seed = 1; seed <= 20; ++seed) {
        sim::Random random{seed};
        topics::Directory directory{node(peers), instance, 100};
        for (std::uint64_t peer = 0; peer < peers; ++peer) directory.add_member(node(peer));
        std::set<std::pair<UniqueAddress, Levels>> held;
        std::vector<Levels> names(8); // they recur, so that a stale cache shows
        for (Levels& name : names) name = draw_levels(random, false);

        for (int step = 0; step < 100; ++step) {
            std::pair changed{node(random.below(peers)), Levels{}};
            changed.second = draw_levels(random, true);
            if (random.below(20) < held.size())
                changed = *std::next(held.begin(), static_cast<std::ptrdiff_t>(random.below(held.size())));
            const bool is_added = held.erase(changed) == 0;
            if (is_added) held.insert(changed);
            ASSERT_TRUE(directory.on_update(
                changed.first, {instance, instance, {{pattern(joined(changed.second)), is_added}}}));

            for (const Levels& name : names) {
                const std::string topic = joined(name);
                std::set<UniqueAddress> expected;
                std::set<topics::TopicKey> filters;
                for (const auto& [peer, filter] : held) {
                    if (!matches_plainly(filter, name)) continue;
                    expected.insert(peer);
                    if (const std::string one = pattern(joined(filter)); one != topic)
                        filters.insert(topics::key_of(one));
                }
                const auto found = directory.subscribers(topic);
                ASSERT_TRUE(
                    std::ranges::is_permutation(found ? *found : topics::Directory::Nodes{}, expected))
                    << topic << ", seed " << seed;
                ASSERT_TRUE(std::ranges::is_permutation(directory.filters_of(topic), filters))
                    << topic << ", seed " << seed;
                ASSERT_EQ(directory.is_subscriber(node(0), topic), expected.contains(node(0)));
                node_counts.insert(expected.size());
            }
        }
    }
    EXPECT_EQ(node_counts.size(), peers + 1);
}

TEST(FilterMatching, StaysRightBeyondTheLimitOfItsCache) {
    topics::FilterIndex index;
    index.add(pattern("+/1"));
    for (std::size_t n = 0; n < 20'000; ++n)
        ASSERT_EQ(index.matches(std::to_string(n) + "/" + std::to_string(n % 2)).size(), n % 2);
}

TEST(FilterMatching, StaysRightWhenManyMatchesFillItsCache) {
    constexpr std::size_t filters = 256;
    topics::FilterIndex index;
    for (std::size_t bits = 0; bits < filters; ++bits) {
        std::string filter;
        for (std::size_t bit = 1; bit < filters; bit *= 2) filter += (bits & bit) != 0 ? "+/" : "a/";
        index.add(pattern(filter + "#"));
    }
    for (std::size_t n = 0; n < 1100; ++n)
        ASSERT_EQ(index.matches("a/a/a/a/a/a/a/a/" + std::to_string(n)).size(), filters);
}

} // namespace
} // namespace muster::test::filter_matching
