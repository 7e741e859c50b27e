// SPDX-License-Identifier: Apache-2.0
// The age of tombstones, apart from the core (protocol.md §2, Tombstones); the clock alone:
// tombstone_clock_test.cpp.
#include "cluster/core/tombstones.hpp"

#include "subject_support.hpp"
#include <gtest/gtest.h>
#include <limits>

namespace muster::testing {
namespace {

ClusterSettings pruning_after(milliseconds d) {
    ClusterSettings settings;
    settings.prune_gossip_tombstones_after = d;
    return settings;
}

Gossip without_b() { return all_up({a, b}).remove(std::vector{b}, WallTime{1}); }

Member of_west(const UniqueAddress& n, MemberStatus status) { return {n, status, {"dc-west"}, 2}; }

TEST(Tombstones, ExpireAfterTheirTimeHere) {
    Tombstones tombstones(pruning_after(seconds{15}));
    Effects out;
    const Gossip before = all_up({a, b});
    const Gossip after = without_b();
    tombstones.on_published(before, after, at(), out);
    tombstones.check(after);
    for (int s = 0; s <= 14; ++s) tombstones.tick(after, at(seconds{s}), out);
    EXPECT_TRUE(tombstones.expired().empty());
    tombstones.tick(after, at(seconds{15}), out);
    EXPECT_EQ(tombstones.expired(), std::vector{b});
}

TEST(Tombstones, StandStillWhileADataCenterIsLostUntilItIsForgotten) {
    Tombstones tombstones(pruning_after(seconds{5}));
    Effects out;
    const Gossip whole = gossip_of({up(a, 1), of_west(b, MemberStatus::Up)}, {a});
    const Gossip downed = whole.mark_down(std::vector{b});
    const Gossip removed = downed.remove(std::vector{b}, WallTime{1});
    tombstones.on_published(Gossip{}, whole, at(), out);
    tombstones.on_published(whole, downed, at(), out);
    tombstones.on_published(downed, removed, at(), out);
    EXPECT_TRUE(tombstones.lost().contains("west"));
    for (int s = 0; s <= 20; ++s) tombstones.tick(removed, at(seconds{s}), out);
    EXPECT_TRUE(tombstones.expired().empty());

    EXPECT_FALSE(tombstones.forget_data_center("east", out).has_value());
    ASSERT_TRUE(tombstones.forget_data_center("west", out).has_value());
    for (int s = 21; s <= 30; ++s) tombstones.tick(removed, at(seconds{s}), out);
    EXPECT_EQ(tombstones.expired(), std::vector{b});
}

/// A node that joins at `now` a cluster that has removed b and c. Tombstones last 240 s.
struct JoinerWithTombstones {
    JoinerWithTombstones(WallTime b_removed, WallTime c_removed, WallTime now,
                         const Gossip& rest = all_up({a}))
        : gossip(rest.remove(std::vector{b}, b_removed).remove(std::vector{c}, c_removed)) {
        Now joined = at();
        joined.wall = now;
        tombstones.on_published(Gossip{}, gossip, joined, out);
        tombstones.check(gossip);
    }
    /// Absent if it outlasts an hour.
    std::optional<int> seconds_until_b_expires() {
        for (int s = 0; s <= 3600; ++s) {
            tombstones.tick(gossip, at(seconds{s}), out);
            if (std::ranges::count(tombstones.expired(), b) != 0) return s;
        }
        return std::nullopt;
    }

    Gossip gossip;
    Tombstones tombstones{pruning_after(seconds{240})};
    Effects out;
};

TEST(InheritedTombstones, KeepTheAgeThatTheyHadAtTheJoin) {
    JoinerWithTombstones joiner({0}, {100'000}, {100'000});
    EXPECT_EQ(joiner.seconds_until_b_expires(), 140);
    EXPECT_EQ(joiner.tombstones.expired(), std::vector{b});
}

TEST(InheritedTombstones, AreNoOlderForOneClockThatIsAhead) {
    EXPECT_EQ(JoinerWithTombstones({0}, {100'000}, {900'000}).seconds_until_b_expires(), 140);
    EXPECT_EQ(JoinerWithTombstones({0}, {900'000}, {100'000}).seconds_until_b_expires(), 140);
    EXPECT_EQ(JoinerWithTombstones({900'000}, {0}, {100'000}).seconds_until_b_expires(), 240);
}

TEST(InheritedTombstones, LastATwentyFourthOfTheirTimeWhateverTheClocksSay) {
    using Limits = std::numeric_limits<std::int64_t>;
    JoinerWithTombstones joiner({Limits::min()}, {Limits::max()}, {Limits::max()});
    EXPECT_EQ(joiner.seconds_until_b_expires(), 10);
}

TEST(InheritedTombstones, DoNotExpireWhileADataCenterIsUnreachable) {
    const Gossip cut =
        gossip_of({up(a, 1), of_west(d, MemberStatus::Up)}, {a}, Reachability{}.unreachable(a, d));
    EXPECT_EQ(JoinerWithTombstones({0}, {900'000}, {900'000}, cut).seconds_until_b_expires(), std::nullopt);
}

TEST(Tombstones, AnotherIncarnationKnowsOfNone) {
    Tombstones tombstones(pruning_after(seconds{0}));
    Effects out;
    tombstones.on_published(all_up({a, b}), without_b(), at(), out);
    EXPECT_EQ(tombstones.expired(), std::vector{b});
    tombstones.on_new_incarnation();
    EXPECT_TRUE(tombstones.expired().empty());
    tombstones.check(Gossip{});
}

} // namespace
} // namespace muster::testing
