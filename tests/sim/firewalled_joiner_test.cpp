// SPDX-License-Identifier: Apache-2.0
/// A joiner's accusations cost no established member its work or its failover (protocol.md §4.6).
#include <algorithm>
#include <gtest/gtest.h>
#include <muster/sim/world.hpp>

namespace muster::sim::firewalled_joiner_test {
namespace {

using namespace std::chrono_literals;
using Nodes = std::vector<std::size_t>;

struct QuorumLosses final : QuorumObserver {
    void on_quorum_lost() override { ++count; }
    void on_quorum_regained() override {}
    int count = 0;
};

class FirewalledJoiner : public testing::Test {
protected:
    static constexpr std::size_t established = 4;

    void form(std::uint64_t seed = 1) {
        WorldOptions options{.seed = seed, .nodes = established, .seed_nodes = established};
        options.configure = [this](std::size_t node, RemoteAdapterConfig& config) {
            config.daemon.sbr = settings;
            if (node < established) config.daemon.quorum_observers = {losses};
        };
        world = std::make_unique<World>(std::move(options));
        world->start_all();
        ASSERT_TRUE(world->run_until_agreed(30s));
        world->run_for(12s);
    }
    void join_without(const Nodes& blocked) {
        const std::size_t joiner = world->add_node();
        world->partition_one_way({joiner}, blocked);
        world->partition_one_way(blocked, {joiner});
        world->start(joiner);
    }
    World::Node& at(std::size_t node) { return (*world)[node]; }
    bool is_available(std::size_t node, std::size_t viewer) {
        return std::ranges::count(at(viewer).snapshot().available_members(), at(node).address,
                                  &Member::address) != 0;
    }
    bool are_all_available() {
        for (std::size_t viewer = 0; viewer < established; ++viewer)
            for (std::size_t node = 0; node < established; ++node)
                if (!is_available(node, viewer)) return false;
        return true;
    }
    template <class Event>
    const Event* event_about(std::size_t node, std::size_t viewer) {
        for (const ClusterEvent& event : at(viewer).events)
            if (const auto* found = std::get_if<Event>(&event);
                found && found->member.address() == at(node).address)
                return found;
        return nullptr;
    }
    /// For several firewalls, and each member as the victim.
    void expect_failover(void (World::*fail)(std::size_t), Duration detection, Duration removal) {
        std::uint64_t seed = 0;
        for (const Nodes& blocked : {Nodes{1, 2, 3}, Nodes{0, 1, 2}, Nodes{2}})
            for (std::size_t victim = 0; victim < established; ++victim) {
                SCOPED_TRACE(testing::PrintToString(blocked) + ", victim " + std::to_string(victim));
                form(++seed);
                join_without(blocked);
                world->run_for(12s);
                ((*world).*fail)(victim);

                const std::size_t viewer = (victim + 1) % established;
                EXPECT_TRUE(world->run_until(
                    [&] { return event_about<UnreachableMember>(victim, viewer) != nullptr; }, detection));
                EXPECT_FALSE(is_available(victim, viewer));
                EXPECT_TRUE(world->run_until(
                    [&] { return event_about<MemberRemoved>(victim, viewer) != nullptr; }, removal));
                if (const auto* const removed = event_about<MemberRemoved>(victim, viewer)) {
                    EXPECT_GE(removed->removal_margin, 2 * settings.stable_after - removal);
                }
                world->run_for(45s);
                for (std::size_t node = 0; node < established; ++node)
                    EXPECT_EQ(at(node).running(), node != victim);
            }
    }

    SbrSettings settings;
    std::shared_ptr<QuorumLosses> losses = std::make_shared<QuorumLosses>();
    std::unique_ptr<World> world;
};

TEST_F(FirewalledJoiner, IsDownedAndMakesNoMemberUnavailable) {
    settings.crash_after = settings.failover_after = 1s;
    for (std::uint64_t seed = 1; seed <= 6; ++seed) {
        SCOPED_TRACE(seed);
        form(seed);
        for (std::uint64_t i = 0; i <= seed % 3; ++i) join_without({1, 2, 3});
        EXPECT_FALSE(world->run_until([&] { return !are_all_available(); }, 40s));
        EXPECT_EQ(world->running(), (Nodes{0, 1, 2, 3}));
        EXPECT_EQ(event_about<MemberUp>(established, 0), nullptr);
        EXPECT_EQ(event_about<UnreachableMember>(1, 0), nullptr);
        EXPECT_EQ(event_about<ReachableMember>(1, 0), nullptr);
        EXPECT_EQ(losses->count, 0);
    }
}

TEST_F(FirewalledJoiner, FailsNoAskOrWatchAndIsAloneUnreachableForALateSubscriber) {
    form();
    ClusterDaemonHandle& node = at(0).daemon();
    const Registration watch = node.watch_node(
        at(1).identity.value(), [](NodeFate) { ADD_FAILURE(); }, 1s);
    const auto echo =
        at(1).daemon().receive("/user/echo", [](const Delivery& ask) { ask.reply("text", ask.payload()); });
    join_without({1, 2, 3});
    world->run_for(10s);
    ASSERT_EQ(node.snapshot().state->unreachable_addresses().size(), 4U);

    bool is_answered = false;
    node.async_ask(ActorAddress::of(at(1).address, "/user/echo").value(), text("job"), 1s,
                   {.fail_fast = true},
                   [&](const result<Answer>& answer) { is_answered = answer.has_value(); });
    std::vector<Address> unreachable;
    const auto note = [&](const ClusterEvent& event) { unreachable.push_back(member_of(event)->address()); };
    const auto subscription =
        node.events().subscribe(EventCategory::Reachability, note, ClusterEventBus::InitialState::Events);
    std::size_t in_snapshot = 0;
    const auto count = [&](const CurrentClusterState& current) { in_snapshot = current.unreachable.size(); };
    const auto with_snapshot = node.events().subscribe(EventCategory::Reachability, count, note);
    world->run_for(2s);
    EXPECT_TRUE(is_answered);
    EXPECT_EQ(unreachable, std::vector{at(established).address});
    EXPECT_EQ(in_snapshot, 1U);
}

TEST_F(FirewalledJoiner, StillCausesEventsWhereNoResolverBlamesIt) {
    settings.dry_run = true;
    form();
    join_without({1});
    world->run_for(10s);
    EXPECT_NE(event_about<UnreachableMember>(1, 0), nullptr);
}

TEST_F(FirewalledJoiner, IsNoWitnessThatAPausedMemberRefusesConnections) {
    settings.crash_after = 2s;
    settings.failover_after = 0s; // it would rightly down the paused member
    form();
    for (int i = 0; i < 2; ++i) {
        const std::size_t joiner = world->add_node();
        world->links().reject(std::vector{world->host(joiner)}, std::vector{world->host(2)});
        world->start(joiner);
    }
    world->run_for(10s);
    world->pause(2, 6s);
    world->run_for(45s);
    EXPECT_EQ(world->running(), (Nodes{0, 1, 2, 3}));
}

TEST_F(FirewalledJoiner, DoesNotDelayCrashAfter) {
    settings.crash_after = 1s;
    expect_failover(&World::crash, 200ms, 3s);
}

TEST_F(FirewalledJoiner, DoesNotDelayFailoverAfter) {
    settings.failover_after = 2s;
    expect_failover(&World::power_off, 1s, 4s);
}

} // namespace
} // namespace muster::sim::firewalled_joiner_test
