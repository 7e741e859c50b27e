// SPDX-License-Identifier: Apache-2.0
// Whole cores that monitor each other mutually (protocol.md §12.8): silence is noticed soon, and nobody is
// called silent who is not.
#include "../core_world.hpp"

#include <algorithm>
#include <gtest/gtest.h>

namespace muster::testing {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

struct Silence : ::testing::TestWithParam<std::size_t> {
    void form(std::size_t n) {
        for (std::size_t i = 0; i < n; ++i) world.start(i);
        world.join(0, 0);
        for (std::size_t i = 1; i < n; ++i) world.join(i, 0);
        ASSERT_TRUE(world.run_until([&] { return world.living_members().size() == n && world.is_agreed(); },
                                    seconds{5}))
            << world.describe();
        world.run_for(seconds{10});
        expect_nobody_accused();
    }
    std::vector<Reachability::Record> rows(std::size_t viewer = 0) {
        const auto records = world.gossip(viewer).reachability().records();
        return {records.begin(), records.end()};
    }
    void expect_nobody_accused() { EXPECT_TRUE(rows().empty()) << world.describe(); }
    bool all_hold(std::size_t subject, bool reachable) {
        const UniqueAddress node = world.node(subject).core->self();
        return std::ranges::all_of(world.living(), [&](std::size_t i) {
            return i == subject || world.gossip(i).reachability().is_reachable(node) == reachable;
        });
    }
    /// How long until all others hold it for unreachable.
    Duration noticed(std::size_t subject) {
        const Duration began = world.elapsed();
        EXPECT_TRUE(world.run_until([&] { return all_hold(subject, false); }, seconds{20}))
            << world.describe();
        return world.elapsed() - began;
    }

    CoreWorld world{GetParam(), ClusterSettings{}};
};

TEST_P(Silence, OfAStoppedMemberIsKnownToAllWithinASecondAndOverAsSoonAsItGoesOn) {
    const std::size_t n = GetParam();
    form(n);
    for (std::size_t victim = 0; victim < std::min<std::size_t>(n, 6); ++victim) {
        world.run_for(world.random.between(seconds{2}, seconds{4}));
        world.pause(victim, seconds{5});
        const Duration took = noticed(victim);
        EXPECT_GT(took, milliseconds{500});
        EXPECT_LT(took, milliseconds{900});
        world.run_for(seconds{5} - took);
        const Duration resumed = world.elapsed();
        ASSERT_TRUE(world.run_until([&] { return all_hold(victim, true); }, seconds{5})) << world.describe();
        EXPECT_LT(world.elapsed() - resumed, milliseconds{100});
        world.run_for(milliseconds{100});
        expect_nobody_accused();
    }
}

TEST_P(Silence, IsNotAssumedByAMemberThatStoodStillItself) {
    const std::size_t n = GetParam();
    form(n);
    const UniqueAddress self = world.node(1).core->self();
    for (int round = 0; round < 5; ++round) {
        world.pause(1, seconds{1});
        for (int step = 0; step < 500; ++step) {
            world.run_for(milliseconds{10});
            for (const std::size_t viewer : {std::size_t{0}, std::size_t{1}})
                for (const auto& row : rows(viewer)) ASSERT_NE(row.observer, self) << world.describe();
        }
    }
    expect_nobody_accused();
}

INSTANTIATE_TEST_SUITE_P(Nodes, Silence, ::testing::Values(2U, 3U, 5U, 10U, 30U));

TEST(SilenceWhereLinksHaveToBeMade, OfOneOfAFewJoinersIsSaidWithoutTheGraceOfAMassJoin) {
    CoreWorld world{7, ClusterSettings{}};
    world.options = {.link_cost = LinkCost::Plain, .first_link_time = seconds{10}};
    world.filter = [](std::size_t from, std::size_t to, const ClusterMessage&) {
        return std::min(from, to) == 0 || std::max(from, to) != 3; // only 0, who lets it in, is linked with 3
    };
    for (std::size_t i = 0; i < 4; ++i) {
        world.start(i);
        world.join(i, 0);
    }
    world.run_for(seconds{2});
    EXPECT_EQ(world.living_members().size(), 4U);
    EXPECT_TRUE(world.gossip(0).reachability().records().empty()) << "node 0 hears it: " << world.describe();
    for (int second = 0; second < 4; ++second) {
        world.run_for(seconds{1});
        world.input(1, [&](ClusterCore& core, const Now& now, Effects& out) { // its control probes succeed
            core.on_link(world.node(0).core->self(), LinkEvent::Answered, now, out);
            core.on_link(world.node(2).core->self(), LinkEvent::Answered, now, out);
        });
    }
    EXPECT_FALSE(world.gossip(0).reachability().records().empty()) << "after alone-after";
}

struct SilenceOfThirty : Silence {
    std::vector<std::size_t> observers_of(std::size_t subject) {
        std::vector<std::size_t> observers;
        for (const auto& row : rows())
            for (std::size_t i = 0; i < world.nodes().size(); ++i)
                if (row.subject == world.node(subject).core->self() &&
                    row.observer == world.node(i).core->self())
                    observers.push_back(i);
        return observers;
    }
};

TEST_P(SilenceOfThirty, IsSaidByTwoAtLeastAndNotByAllMonitors) {
    form(30);
    world.pause(7, seconds{30});
    world.run_for(seconds{3});
    const std::vector<std::size_t> first = observers_of(7);
    EXPECT_GE(first.size(), 2U);
    EXPECT_LE(first.size(), 4U) << "it has ten monitors or so";
    // When these cannot be relied on any more, others say it.
    for (const std::size_t observer : first) world.pause(observer, seconds{20});
    world.run_for(seconds{4});
    std::vector<std::size_t> second = observers_of(7);
    std::erase_if(second, [&](std::size_t i) { return std::ranges::find(first, i) != first.end(); });
    EXPECT_GE(second.size(), 2U);
}

INSTANTIATE_TEST_SUITE_P(One, SilenceOfThirty, ::testing::Values(30U));

struct SilenceOfTen : Silence {};

TEST_P(SilenceOfTen, BetweenTwoMembersIsNoSilenceAsLongAsOthersHearBoth) {
    form(10);
    world.filter = [](std::size_t from, std::size_t to, const ClusterMessage& m) {
        const bool is_beat = std::holds_alternative<Beat>(m);
        return !is_beat || !((from == 3 && to == 4) || (from == 4 && to == 3));
    };
    world.run_for(milliseconds{2500});
    expect_nobody_accused();
    world.run_for(seconds{3});
    for (const auto& row : rows())
        EXPECT_TRUE(row.observer == world.node(3).core->self() || row.observer == world.node(4).core->self());
    EXPECT_EQ(rows().size(), 2U) << "but it does not stay unsaid";
    world.filter = nullptr;
    world.run_for(seconds{2});
    expect_nobody_accused();
}

TEST_P(SilenceOfTen, OfOneThatNobodyReachesIsSaidOnBothSides) {
    form(10);
    world.partition({1, 0, 0, 0, 0, 0, 0, 0, 0, 0});
    const UniqueAddress cut_off = world.node(0).core->self();
    const auto others_know = [&] { return !world.gossip(5).reachability().is_reachable(cut_off); };
    const Duration began = world.elapsed();
    ASSERT_TRUE(world.run_until(others_know, seconds{1})) << world.describe();
    const auto it_knows = [&] {
        return world.gossip(0).reachability().all_unreachable_from(cut_off).size() == 9;
    };
    ASSERT_TRUE(world.run_until(it_knows, seconds{5})) << world.describe();
    EXPECT_GT(world.elapsed() - began, seconds{2}) << "it suspects itself first";
    world.heal();
    world.run_for(seconds{4});
    expect_nobody_accused();
}

TEST_P(SilenceOfTen, IsNotSeenInLostAndLateMessages) {
    form(10);
    world.network.loss = 0.05;
    world.network.straggler = 0.05;
    world.network.straggler_max = milliseconds{250};
    for (int step = 0; step < 6000; ++step) {
        world.run_for(milliseconds{10});
        ASSERT_TRUE(rows().empty()) << world.describe();
    }
}

INSTANTIATE_TEST_SUITE_P(One, SilenceOfTen, ::testing::Values(10U));

} // namespace
} // namespace muster::testing
