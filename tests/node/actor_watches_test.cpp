// SPDX-License-Identifier: Apache-2.0
/// ClusterDaemonHandle::watch between nodes, and its tables by themselves.
#include "node/messaging/watches/actor_watches.hpp"
#include "node_pair.hpp"

namespace muster::test {
namespace {

using ActorFates = std::vector<ActorFate>;

class WatchedActors : public NodePair {
public:
    Registration idle(std::size_t at) {
        return node(at).receive(path, [](const Delivery&) {}).value();
    }
    /// Node 0 watches the worker of a node, and the request has arrived.
    Registration watch(std::size_t at) {
        auto registration = node(0).watch(worker(at), [this](ActorFate fate) {
            fates.push_back(fate);
            tells_before_notice = tells;
        });
        world.network.run_for(1s);
        return registration;
    }
    Registration count_tells() {
        return node(0).receive(path, [this](const Delivery&) { ++tells; }).value();
    }
    ActorFates fates_after(Duration time) {
        world.network.run_for(time);
        return fates;
    }
    ActorFates fates;
    std::size_t tells = 0;
    std::size_t tells_before_notice = 0;
};

TEST_F(WatchedActors, GiveOneNoticeAfterTheLastTellAndLeaveNothingBehind) {
    start();
    const auto counter = count_tells();
    Registration actor;
    const auto last_words = [&](const Delivery&) {
        actor.end();
        tell(1, 0, 100);
    };
    actor = node(1).receive(path, last_words).value();
    const auto watching = watch(1);
    EXPECT_EQ(metric(1, "node.watches"), 1);
    EXPECT_EQ(fates, ActorFates{});
    tell(0, 1, 1);
    EXPECT_EQ(fates_after(12s), ActorFates{ActorFate::Ended});
    EXPECT_EQ(tells_before_notice, 100U);
    EXPECT_EQ(metric(0, "node.watches") + metric(1, "node.watches"), 0);
}

TEST_F(WatchedActors, TheNoticeDoesNotOvertakeLargeTells) {
    start();
    const auto counter = count_tells();
    auto actor = idle(1);
    const auto watching = watch(1);
    const std::string large(2 * mib, 'x');
    for (int i = 0; i < 3; ++i) ASSERT_EQ(node(1).tell(worker(0), text(large)), TellResult::Queued);
    actor.end();
    ASSERT_TRUE(world.run_until([&] { return !fates.empty(); }));
    EXPECT_EQ(tells_before_notice, 3U);
}

TEST_F(WatchedActors, TheNoticeWaitsForARunningMailboxHandler) {
    start();
    const auto counter = count_tells();
    Registration actor;
    const auto slow = [&](const Delivery&) {
        actor.end();
        world.network.run_for(1s); // the nodes go on, as beside another thread
        tell(1, 0, 1);
    };
    actor = node(1).receive(path, slow, {.executor = context->get_executor()}).value();
    const auto watching = watch(1);
    tell(0, 1, 1);
    world.network.run_for(1s);
    poll();
    EXPECT_EQ(fates_after(1s), ActorFates{ActorFate::Ended});
    EXPECT_EQ(tells_before_notice, 1U);
}

TEST_F(WatchedActors, ASuccessorAtThePathIsAnotherActor) {
    start();
    auto actor = idle(1);
    const auto first = watch(1);
    actor.end();
    actor = idle(1);
    const auto second = watch(1);
    EXPECT_EQ(fates_after(1s), ActorFates{ActorFate::Ended});
    actor.end();
    EXPECT_EQ(fates_after(1s), (ActorFates{ActorFate::Ended, ActorFate::Ended}));
}

TEST_F(WatchedActors, AMissingHandlerOrMemberIsReportedAtOnce) {
    start();
    world.add_host();
    const std::array watches{watch(1), watch(0), watch(2)};
    EXPECT_EQ(fates, (ActorFates{ActorFate::NoHandler, ActorFate::NoHandler, ActorFate::NodeRemoved}));
}

TEST_F(WatchedActors, TheRemovalOfANodeEndsTheWatchesInBothDirections) {
    start({}, 3);
    const std::array actors{idle(0), idle(2)};
    const std::array watches{watch(2), node(2).watch(worker(0), [](ActorFate) {})};
    world.network.run_for(1s);
    EXPECT_EQ(metric(0, "node.watches"), 2);
    const Address crashed = world[2].address();
    world[2].kill();
    node(0).down(crashed);
    EXPECT_EQ(fates_after(20s), ActorFates{ActorFate::NodeRemoved});
    EXPECT_EQ(metric(0, "node.watches"), 0);
}

TEST_F(WatchedActors, TheLastTellOfALeavingNodeComesBeforeTheNotice) {
    start({}, 3);
    const auto counter = count_tells();
    const auto actor = idle(2);
    const auto watching = watch(2);
    node(2).add_shutdown_task(ShutdownPhase::BeforeActorSystemTerminate, "last",
                              [&](UniqueFunction<void()> done) {
                                  tell(2, 0, 1);
                                  done();
                              });
    node(2).leave();
    EXPECT_EQ(fates_after(20s), ActorFates{ActorFate::NodeRemoved});
    EXPECT_EQ(tells_before_notice, 1U);
}

TEST_F(WatchedActors, AnEndedWatchIsSilentAndFreesBothTables) {
    start();
    auto actor = idle(1);
    watch(1).end();
    world.network.run_for(1s);
    EXPECT_EQ(metric(0, "node.watches") + metric(1, "node.watches"), 0);
    actor.end();
    EXPECT_EQ(fates_after(1s), ActorFates{});
}

TEST_F(WatchedActors, ANoticeThatIsLostWithItsSessionIsRepeated) {
    start([](RemoteAdapterConfig& config) { config.transport.session_timeout = 10s; });
    auto actor = idle(1);
    const auto watching = watch(1);
    cut(0, 1);
    actor.end();
    EXPECT_EQ(fates_after(40s), ActorFates{});
    EXPECT_GT(metric(1, "transport.sessions.own_tells_dropped"), 0);
    world.heal();
    EXPECT_EQ(fates_after(30s), ActorFates{ActorFate::Ended});
}

class WatchTables : public testing::Test {
protected:
    using Kind = WatchMessage::Kind;
    using Kinds = std::vector<Kind>;
    void add() {
        const auto watch = std::make_shared<ActorWatch>();
        watch->actor = ActorAddress::of(peer.address(), "/user/a").value();
        watches.add(watch, peer);
    }
    void receive(Kind kind, std::uint64_t id) {
        watches.receive(peer, {kind, id}, [](std::string_view) { return std::optional<std::uint64_t>{1}; });
    }
    void repeat(bool is_reachable) {
        watches.repeat([is_reachable](const UniqueAddress&) { return is_reachable; });
    }
    Kinds sent() {
        Kinds kinds;
        watches.flush([&](const UniqueAddress&, const WatchMessage& message) {
            kinds.push_back(message.kind);
            return true;
        });
        return kinds;
    }
    ActorFates notices() {
        ActorFates fates;
        for (const auto& [watch, fate] : watches.take_notices()) fates.push_back(fate);
        return fates;
    }
    const UniqueAddress peer{Address::remote("akka.tcp", "test", "10.0.0.2", 2551), Uid{2}};
    ActorWatches watches{2};
};

TEST_F(WatchTables, RefuseWatchesBeyondTheLimitOnBothSides) {
    for (int i = 0; i < 3; ++i) add();
    EXPECT_EQ(notices(), ActorFates{ActorFate::Refused});
    EXPECT_EQ(sent(), (Kinds{Kind::Watch, Kind::Watch}));
    for (const std::uint64_t id : {1U, 2U, 2U, 3U}) receive(Kind::Watch, id);
    EXPECT_EQ(sent(), (Kinds{Kind::Watching, Kind::Watching, Kind::Watching, Kind::Full}));
    receive(Kind::Full, 1);
    EXPECT_EQ(notices(), ActorFates{ActorFate::Refused});
    EXPECT_EQ(watches.size(), 3U);
}

TEST_F(WatchTables, BoundTheMessagesThatCannotBeSent) {
    for (int i = 0; i < 100; ++i) receive(Kind::Watch, 1);
    EXPECT_EQ(sent().size(), 5U);
    EXPECT_EQ(watches.take_dropped(), 95U);
}

TEST_F(WatchTables, GiveOneNoticeForARepeatedEnd) {
    add();
    receive(Kind::Ended, 1);
    receive(Kind::Ended, 1);
    EXPECT_EQ(notices(), ActorFates{ActorFate::Ended});
    EXPECT_EQ(sent(), (Kinds{Kind::Watch, Kind::Unwatch, Kind::Unwatch}));
    EXPECT_FALSE(watches.has_unanswered());
}

TEST_F(WatchTables, RefuseWhenAReachablePeerNeverAnswers) {
    add();
    for (unsigned round = 0; round < ActorWatches::silent_rounds_max; ++round) {
        EXPECT_EQ(sent(), Kinds{Kind::Watch});
        repeat(false);
        repeat(true);
    }
    EXPECT_EQ(sent(), Kinds{Kind::Watch});
    EXPECT_EQ(notices(), ActorFates{});
    repeat(true);
    EXPECT_EQ(notices(), ActorFates{ActorFate::Refused});
}

TEST_F(WatchTables, MessagesOfAWrongSizeOrKindAreRejected) {
    const std::string good = WatchMessage{Kind::Watch, 7, "/user/a"}.encode();
    EXPECT_EQ(good, std::string("\0\7\0\0\0\0\0\0\0/user/a", 16));
    EXPECT_EQ(WatchMessage::decode(payload_of(good)).value().text, "/user/a");
    for (const std::string& bad : {good.substr(0, 8), '\6' + good, good + std::string(1024, 'x')})
        EXPECT_FALSE(WatchMessage::decode(payload_of(bad)));
}

TEST_F(WatchTables, KeepAShareForOtherPeers) {
    ActorWatches shared{16};
    const auto fill = [&shared](const UniqueAddress& from) {
        const std::size_t before = shared.size();
        for (std::uint64_t id = 1; id < 100; ++id)
            shared.receive(from, {Kind::Watch, id, "/user/a"},
                           [](std::string_view) { return std::uint64_t{1}; });
        return shared.size() - before;
    };
    EXPECT_EQ(fill(peer), 16U);
    EXPECT_EQ(fill({Address::remote("akka.tcp", "a", "other", 1), Uid{9}}), 2U);
}

} // namespace
} // namespace muster::test
