// SPDX-License-Identifier: Apache-2.0
/// Watches of actors whose node leaves, or is not yet known as a member.
#include "node/messaging/watches/pending_watches.hpp"
#include <gtest/gtest.h>
#include <muster/sim/world.hpp>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

struct WatcherSetup {
    const char* name = "";
    std::size_t io_loops = 0;
    std::size_t workers = 0;
    Duration delay = 100us;
};

/// Counts its tells, and holds their lane on request.
struct WatcherSink final : RemoteMessageSink {
    void deliver(std::string_view, std::string_view, const Slice&, std::optional<std::string_view>) override {
    }
    void deliver_batch(std::span<const ReceivedTell> batch) override {
        tells += batch.size();
        if (std::exchange(holds_next, false)) hold = (*batch.front().gate)->hold();
    }
    std::size_t tells = 0;
    bool holds_next = false;
    std::shared_ptr<void> hold;
};

/// Node 0 watches a handler of node 2.
class WatchedMembers : public testing::TestWithParam<WatcherSetup> {
protected:
    using Fates = std::vector<ActorFate>;
    using Registrations = std::vector<Registration>;
    static constexpr const char* child = "/user/child";

    void SetUp() override {
        world.start_all();
        ASSERT_TRUE(world.run_until_agreed(30s));
    }
    sim::WorldOptions options() {
        sim::WorldOptions made{.nodes = 3, .check = false};
        made.links.delay.min = GetParam().delay;
        made.config.transport.io_loops = GetParam().io_loops;
        made.config.daemon.workers = GetParam().workers;
        made.configure = [this](std::size_t, RemoteAdapterConfig& config) {
            if (!joins) config.daemon.cluster.seed_nodes.clear();
        };
        made.make_sink = [this](std::size_t) { return sink; };
        made.application = [this](std::size_t, ClusterRemoteAdapter& adapter) {
            auto kept = std::make_shared<Registrations>();
            const auto count = [this](const Delivery&) { ++handled; };
            kept->push_back(GetParam().workers == 0
                                ? adapter.daemon().receive(child, count).value()
                                : adapter.daemon().receive(child, count, on_worker(0)).value());
            return kept;
        };
        return made;
    }
    ClusterDaemonHandle& node(std::size_t at) { return world[at].daemon(); }
    ActorAddress plain(std::size_t at) { return world[at].node->actor(child); }
    ActorAddress incarnation(std::size_t at) {
        return ActorAddress::of_incarnation(node(at).unique_address(), child).value();
    }
    std::int64_t watches(std::size_t at) { return world[at].runtime->metrics().value("node.watches"); }

    /// Takes 500 ms.
    void watch(const ActorAddress& actor) {
        const auto record = [this, actor](ActorFate fate) {
            fates.push_back(fate);
            tells_before_notice = handled + sink->tells;
            EXPECT_EQ(member_hosting(*node(0).snapshot().state, actor).has_value(),
                      fate != ActorFate::NodeRemoved);
        };
        net::Runtime& loop = GetParam().workers == 0 ? *world[0].runtime : *node(0).workers().front();
        loop.post([this, actor, record] {
            world[0].program<Registrations>().push_back(node(0).watch(actor, record));
        });
        world.run_for(500ms);
    }
    Fates fates_after(Duration time) {
        world.run_for(time);
        return fates;
    }
    void tell_at_shutdown(const char* path, int count) {
        const auto task = [this, path, count](UniqueFunction<void()> done) {
            for (int i = 0; i < count; ++i)
                EXPECT_EQ(node(2).tell(world[0].node->actor(path), text("last")), TellResult::Queued);
            done();
        };
        node(2).add_shutdown_task(ShutdownPhase::BeforeActorSystemTerminate, "last", task);
    }
    void leave() {
        world.leave(2);
        ASSERT_TRUE(world.run_until([&] { return !world[2].running(); }, 30s));
    }
    void start_without_joining(std::size_t at) {
        joins = false;
        world.start(at);
    }
    void connect_to_watcher(std::size_t at) {
        ASSERT_EQ(node(at).tell(plain(0), text("hello")), TellResult::Queued);
        ASSERT_TRUE(world.run_until([this, before = handled] { return handled > before; }, 5s));
    }
    void expect_watches_to_begin_at_join(std::size_t at) {
        watch(plain(at));
        watch(incarnation(at));
        node(at).join(world[1].address);
        EXPECT_EQ(fates_after(10s), Fates{});
        world[at].program<Registrations>().clear();
        EXPECT_EQ(fates_after(1s), Fates(2, ActorFate::Ended));
    }

    bool joins = true;
    Fates fates;
    std::size_t handled = 0;
    std::size_t tells_before_notice = 0;
    std::shared_ptr<WatcherSink> sink = std::make_shared<WatcherSink>();
    sim::World world{options()};
};

TEST_P(WatchedMembers, AWatchEndsRightAfterTheLastTellOfANodeThatHasLeft) {
    watch(incarnation(2));
    tell_at_shutdown(child, 1000);
    leave();
    EXPECT_EQ(fates_after(500ms), Fates{ActorFate::NodeRemoved});
    EXPECT_EQ(tells_before_notice, 1000U);
    EXPECT_EQ(watches(0), 0);
}

TEST_P(WatchedMembers, AWatchEndsAsSoonIfItsSessionHasEndedBeforeTheLeave) {
    watch(plain(2));
    world.reset_connections(0, 2);
    world.run_for(5s);
    leave();
    EXPECT_EQ(fates_after(500ms), Fates{ActorFate::NodeRemoved});
}

TEST_P(WatchedMembers, TheNoticeWaitsForTheTellsOfAHeldLane) {
    watch(incarnation(2));
    sink->holds_next = true;
    tell_at_shutdown("/user/sink", 200);
    leave();
    EXPECT_EQ(fates_after(1s), Fates{});
    EXPECT_LT(sink->tells, 200U);
    sink->hold.reset();
    EXPECT_EQ(fates_after(50ms), Fates{ActorFate::NodeRemoved});
    EXPECT_EQ(tells_before_notice, 200U);
}

TEST_P(WatchedMembers, ALaneThatStaysHeldDelaysTheNoticeOnlyUntilTheQuarantine) {
    watch(incarnation(2));
    sink->holds_next = true;
    tell_at_shutdown("/user/sink", 200);
    leave();
    EXPECT_EQ(fates_after(5s), Fates{ActorFate::NodeRemoved});
    sink->hold.reset();
    world.run_for(1s);
    EXPECT_EQ(sink->tells, tells_before_notice);
}

TEST_P(WatchedMembers, ANodeThatStopsWithoutLeavingIsReportedAtItsRemoval) {
    watch(incarnation(2));
    node(2).down(world[2].address);
    EXPECT_EQ(fates_after(20s), Fates{ActorFate::NodeRemoved});
}

TEST_P(WatchedMembers, AWatchWaitsForItsNodeToBecomeAMember) {
    start_without_joining(world.add_node());
    connect_to_watcher(3);
    expect_watches_to_begin_at_join(3);
}

TEST_P(WatchedMembers, OnlyAWatchOfAnIncarnationWaitsForANodeThatHasNotConnected) {
    start_without_joining(world.add_node());
    watch(plain(3));
    watch(incarnation(3));
    EXPECT_EQ(fates, Fates{ActorFate::NodeRemoved});

    node(3).join(world[1].address);
    EXPECT_EQ(fates_after(10s), Fates{ActorFate::NodeRemoved});
    EXPECT_EQ(watches(0), 1);
}

TEST_P(WatchedMembers, AWatchOfAnotherIncarnationAtAMembersAddressEndsAtOnce) {
    const UniqueAddress earlier{world[2].address, Uid{node(2).unique_address().uid().value ^ 1}};
    watch(ActorAddress::of_incarnation(earlier, child).value());
    EXPECT_EQ(fates, Fates{ActorFate::NodeRemoved});
}

TEST_P(WatchedMembers, AWatchWaitsForTheSuccessorOfARemovedNodeOnceThatHasConnected) {
    leave();
    world.run_for(10s);
    start_without_joining(2);
    connect_to_watcher(2);
    expect_watches_to_begin_at_join(2);
}

TEST_P(WatchedMembers, AWatchOfAnAddressEndsAtOnceIfTheNodeThereHasStoppedWithoutJoining) {
    start_without_joining(world.add_node());
    connect_to_watcher(3);
    const ActorAddress actor = plain(3);
    world.leave(3);
    ASSERT_TRUE(world.run_until([&] { return !world[3].running(); }, 30s));
    world.run_for(1s);
    watch(actor);
    EXPECT_EQ(fates, Fates{ActorFate::NodeRemoved});
}

TEST_P(WatchedMembers, AnUnknownIncarnationIsForgottenWhenAKnownOneConnectsFromItsAddress) {
    const UniqueAddress member = node(2).unique_address();
    const UniqueAddress unknown{member.address(), Uid{member.uid().value ^ 1}};
    const ActorAddress actor = ActorAddress::of_incarnation(unknown, child).value();
    const auto state = node(0).snapshot().state;

    PendingWatches pending;
    pending.on_connected(*state, unknown);
    pending.on_ended(member);
    EXPECT_TRUE(pending.is_unknown(*state, actor));
    pending.on_connected(*state, member);
    EXPECT_FALSE(pending.is_unknown(*state, actor));
}

TEST_P(WatchedMembers, EachWatchOfANodeThatNeverJoinsEndsAfterFiveSeconds) {
    start_without_joining(world.add_node());
    connect_to_watcher(3);
    watch(incarnation(3));
    watch(plain(3));
    world.run_for(2s);
    watch(incarnation(3));
    EXPECT_EQ(fates_after(1s), Fates{});
    EXPECT_EQ(fates_after(1100ms), Fates(2, ActorFate::NodeRemoved));
    EXPECT_EQ(fates_after(2500ms), Fates(3, ActorFate::NodeRemoved));
    EXPECT_EQ(watches(0), 0);
}

TEST_P(WatchedMembers, AProgramThatRetriesItsWatchWaitsAgainOnlyAfterThirtySeconds) {
    start_without_joining(world.add_node());
    connect_to_watcher(3);
    watch(incarnation(3));
    for (std::size_t attempts = 2; attempts <= 4; ++attempts) {
        world.run_for(10s);
        watch(incarnation(3));
        EXPECT_EQ(fates, Fates(attempts, ActorFate::NodeRemoved));
    }

    world.run_for(4s);
    fates.clear();
    expect_watches_to_begin_at_join(3);
}

TEST_P(WatchedMembers, WatchesWaitAgainForAnOverdueNodeOnceItHasConnected) {
    start_without_joining(world.add_node());
    watch(plain(3));
    watch(incarnation(3));
    EXPECT_EQ(fates_after(6s), Fates(2, ActorFate::NodeRemoved));

    fates.clear();
    connect_to_watcher(3);
    expect_watches_to_begin_at_join(3);
}

TEST_P(WatchedMembers, AWatchOfNobodyOrOfAnotherClusterEndsAtOnce) {
    Address foreign = world[2].address;
    foreign.system = "another";
    watch(ActorAddress{});
    watch(ActorAddress::of(foreign, child).value());
    EXPECT_EQ(fates, Fates(2, ActorFate::NodeRemoved));
}

TEST_P(WatchedMembers, AWatchThatIsCancelledWhileItWaitsNeverBegins) {
    start_without_joining(world.add_node());
    watch(incarnation(3));
    world[0].program<Registrations>().clear();
    node(3).join(world[1].address);
    EXPECT_EQ(fates_after(10s), Fates{});
    EXPECT_EQ(watches(0) + watches(3), 0);
}

TEST_P(WatchedMembers, AWatchOfARemovedNodeEndsAtOnce) {
    const std::array actors{plain(2), incarnation(2)};
    leave();
    world.run_for(1s);
    for (const ActorAddress& actor : actors) watch(actor);
    EXPECT_EQ(fates, Fates(2, ActorFate::NodeRemoved));
}

INSTANTIATE_TEST_SUITE_P(
    Setups, WatchedMembers,
    testing::Values(WatcherSetup{.name = "OneLoop"}, WatcherSetup{.name = "Workers", .workers = 1},
                    WatcherSetup{.name = "IoLoops", .io_loops = 2},
                    WatcherSetup{.name = "Delay", .delay = 50ms},
                    WatcherSetup{.name = "All", .io_loops = 2, .workers = 1, .delay = 50ms}),
    [](const auto& setup) { return setup.param.name; });

TEST(PendingWatchTable, RefusesWatchesBeyondItsLimitUntilSomeAreReleased) {
    PendingWatches pending{1};
    const auto watch = std::make_shared<ActorWatch>();
    watch->actor = ActorAddress::of(Address::remote("akka.tcp", "test", "other", 1), "/user/a").value();
    EXPECT_TRUE(pending.add(watch));
    EXPECT_FALSE(pending.add(watch));
    for (std::uint64_t tick = 0; tick < PendingWatches::ticks_max; ++tick) pending.tick();
    EXPECT_TRUE(pending.add(watch));
}

TEST(PendingWatchTable, RemembersOnlyTheNodesThatHaveConnectedLast) {
    const auto address = [](std::size_t port) {
        return Address::remote("akka.tcp", "test", "host", static_cast<std::uint16_t>(port));
    };
    sim::World world{{.nodes = 1}};
    world.start_all();
    MembershipState state = *world[0].daemon().snapshot().state;
    state.self = {address(1), Uid{1}};

    PendingWatches pending;
    constexpr std::size_t count = PendingWatches::connected_max + 10;
    for (std::size_t i = count; i-- > 0;) pending.on_connected(state, {address(2 + i), Uid{1}});
    for (std::size_t i = 0; i < count; ++i) {
        const ActorAddress actor = ActorAddress::of(address(2 + i), "/user/a").value();
        ASSERT_EQ(pending.is_unknown(state, actor), i < PendingWatches::connected_max) << i;
    }
}

} // namespace
} // namespace muster::test
