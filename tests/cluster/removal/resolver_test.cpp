// SPDX-License-Identifier: Apache-2.0
/// Cores and resolvers in the default mode, with polls, votes and an electorate.
#include "cluster/removal/resolver.hpp"

#include "../core_world.hpp"
#include "base/crash_role.hpp"
#include "base/failover_role.hpp"
#include "cluster/sbr/poll_kind.hpp"
#include <gtest/gtest.h>

namespace muster::testing::resolver_test {
namespace {

using namespace std::chrono_literals;
using Indices = std::vector<std::size_t>;

class Resolvers : public ::testing::Test {
protected:
    static constexpr auto margin = 20s;

    Resolvers() {
        world.resolver = {.strategy = std::make_shared<KeepMajorityStrategy>(),
                          .removal_margin = margin,
                          .detection_max = 5s,
                          .keeps_electorate = true};
    }
    void add(std::size_t index) {
        world.start(index);
        world.join(index, 0);
        ASSERT_TRUE(world.run_until(
            [&] { return world.status_of(0, index) == MemberStatus::Up && world.is_agreed(); }, 10s))
            << world.describe();
    }
    void form(std::size_t count) {
        for (std::size_t index = 0; index < count; ++index) add(index);
        world.run_for(5s);
        ASSERT_EQ(electors(), count);
    }
    const removal::Resolver& resolver(std::size_t index) { return *world.node(index).resolver; }
    /// This and the next are as node 0 sees it.
    std::size_t electors() {
        const auto& electorate = resolver(0).model()->electorate();
        return electorate ? electorate->nodes_with(ElectorStatus::Voting).size() : 0;
    }
    bool is_removed_within(std::size_t index, Duration limit) {
        return world.run_until([&] { return world.status_of(0, index) == MemberStatus::Removed; }, limit);
    }
    /// As the daemon does when the kernel has confirmed the exit.
    void show_exit(const UniqueAddress& node, const Indices& witnesses) {
        for (const std::size_t witness : witnesses)
            world.input(witness, [&](ClusterCore& core, const Now& now, Effects& out) {
                core.on_link(node, LinkEvent::ProcessEnded, now, out);
                world.node(witness).resolver->on_exit(node, out);
            });
    }

    CoreWorld world{1, ClusterSettings{}};
};

TEST_F(Resolvers, VoteOutACrashedMemberAfterStableAfterAndStartItsMargin) {
    form(5);
    world.crash(3);
    EXPECT_FALSE(is_removed_within(3, 20s));
    EXPECT_FALSE(resolver(0).removals_settled_at());
    ASSERT_TRUE(is_removed_within(3, 3s));
    EXPECT_EQ(electors(), 4U);
    EXPECT_EQ(resolver(0).removals_settled_at(), world.now().monotonic + margin);
}

TEST_F(Resolvers, StopTheMinorityOfASplitWithinTheMarginOfTheMajority) {
    form(5);
    world.partition({0, 1, 1, 0, 0});
    ASSERT_TRUE(is_removed_within(1, 30s));
    world.run_for(resolver(0).removals_settled_at().value() - world.now().monotonic);
    EXPECT_EQ(world.living(), (Indices{0, 3, 4}));
    EXPECT_EQ(electors(), 3U);
}

TEST_F(Resolvers, TellAJoinerTheMarginOfAMemberThatWasRemovedEarly) {
    world.settings.roles = {detail::crash_role(2s)};
    form(5);
    world.crash(3);
    ASSERT_TRUE(is_removed_within(3, 5s));
    const Instant settled_at = resolver(0).removals_settled_at().value();
    EXPECT_GE(settled_at, world.now().monotonic + margin + 15s);

    world.run_for(10s);
    add(5);
    EXPECT_LT(std::chrono::abs(resolver(5).removals_settled_at().value() - settled_at), 100ms);
    EXPECT_EQ(resolver(0).removals_settled_at(), settled_at);
}

TEST_F(Resolvers, VoteOutAMemberAtOnceWhenASecondMemberHasSeenItsExit) {
    world.settings.roles = {detail::crash_role(15s)};
    form(5);
    const UniqueAddress exited = world.node(4).core->self();
    world.crash(4);
    show_exit(exited, {2});
    EXPECT_FALSE(is_removed_within(4, 1s));
    show_exit(exited, {3});
    EXPECT_TRUE(is_removed_within(4, 200ms));
}

TEST_F(Resolvers, ActOnAnExitWithoutCrashAfterOnlyIfFailoverAfterIsInEffect) {
    world.settings.roles = {std::string{detail::failover_role}};
    world.resolver->settings.failover_after = 3s;
    form(5);
    const UniqueAddress first = world.node(4).core->self();
    world.crash(4);
    show_exit(first, {2, 3});
    EXPECT_TRUE(is_removed_within(4, 200ms));

    world.settings.roles = {};
    world.resolver->settings.failover_after = 0s;
    add(5);
    const UniqueAddress second = world.node(3).core->self();
    world.crash(3);
    show_exit(second, {1, 2});
    EXPECT_FALSE(is_removed_within(3, 10s));
}

TEST_F(Resolvers, DownNobodyOnReportsOfAnExitThatThePollDoesNotConfirm) {
    world.settings.roles = {detail::crash_role(4s)};
    form(5);
    const UniqueAddress leader = world.node(0).core->self();
    world.crash(4);
    for (const std::size_t witness : {2U, 3U}) {
        const VoteRequest report{world.node(witness).core->self(),
                                 leader,
                                 VotePhase::Poll,
                                 poll_ballot(SbrPollKind::Exits, 1),
                                 {world.node(4).core->self()}};
        world.input(0, [&](ClusterCore&, const Now& now, Effects& out) {
            world.node(0).resolver->on_message(report, now, out);
        });
    }
    EXPECT_FALSE(is_removed_within(4, 3900ms));
    EXPECT_TRUE(is_removed_within(4, 1s));
}

TEST_F(Resolvers, SuspendTheElectorateForAJoinerWithoutAStrategy) {
    form(3);
    world.resolver = removal::Resolver::Options{};
    add(3);
    EXPECT_EQ(electors(), 0U);
}

} // namespace
} // namespace muster::testing::resolver_test
