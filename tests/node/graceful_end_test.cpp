// SPDX-License-Identifier: Apache-2.0
/// The order of a graceful end: stop taking work, finish what was accepted, flush, close.
#include "node/common/exit_deadline.hpp"
#include "node/messaging/drain.hpp"
#include "node_pair.hpp"
#include <muster/sharding/topics.hpp>

namespace muster::test {
namespace {

/// Node 1 leaves. The parameter is the number of I/O loops.
class GracefulEnd : public NodePair, public testing::WithParamInterface<std::size_t> {
public:
    void start_nodes(const Configure& more = {}) {
        const auto configure = [&](RemoteAdapterConfig& config) {
            config.daemon.workers = 2;
            config.transport.io_loops = GetParam();
            if (more) more(config);
        };
        start(configure, 3);
    }
    ActorAddress actor(std::size_t at, std::string_view name) const {
        return ActorAddress::of(world.address_of(at), name).value();
    }
    MailboxOptions on_executor() const { return {.executor = context->get_executor()}; }
    template <class... Arguments>
    void serve(std::size_t at, Arguments... arguments) {
        handlers.push_back(node(at).receive(std::move(arguments)...).value());
    }
    void keep_responders(const char* at = path) {
        serve(1, at, [this](const Delivery& ask) { responders.push_back(ask.responder()); });
    }
    /// Returns a second later, when an idle node would long have stopped.
    void begin_leave(std::size_t members_left = 2) {
        world.network.run_for(100ms);
        node(1).leave();
        world.network.run_for(1s);
        ASSERT_EQ(node(0).snapshot().members().size(), members_left);
    }
    /// The node stays a member until the executor has handled its tells.
    void begin_leave_with_idle_executor() { begin_leave(3); }
    bool stops_within(Duration limit) {
        world.network.run_for(limit);
        return world[1].stopped.has_value();
    }
    void expect_clean_stop() {
        EXPECT_TRUE(stops_within(100ms));
        EXPECT_EQ(world[1].log->count("node.drain.incomplete"), 0U);
        EXPECT_EQ(world[1].log->count("node.shutdown.phase_timeout"), 0U);
    }
    void exit_in(Duration time) {
        muster::detail::set_exit_deadline(node(1), world[1].runtime->monotonic_now() + time);
    }
    static void echo(const Delivery& ask) { ask.reply(text("done")); }

    std::vector<Responder> responders;
    std::vector<Registration> handlers;
};
INSTANTIATE_TEST_SUITE_P(IoLoops, GracefulEnd, testing::Values(0, 2));

TEST_P(GracefulEnd, WaitsForRespondersAndStillReceivesReplies) {
    start_nodes();
    keep_responders();
    serve(2, path, echo);
    ask(0, 1, 10);
    begin_leave();
    node(1).async_ask(worker(2), text("?"), 1s, [this](const result<Answer>& reply) {
        ASSERT_TRUE(reply) << reply.error().message();
        for (Responder& responder : responders) responder.reply(text("done"));
    });
    expect_clean_stop();
    EXPECT_EQ(asks.succeeded, 10U) << asks.last_error;
}

TEST_P(GracefulEnd, WaitsForOneBusyExecutorMailboxAmongThousands) {
    start_nodes();
    serve(1, path, echo, on_executor());
    for (int i = 0; i < 3000; ++i) serve(1, "/user/idle" + std::to_string(i), echo, on_executor());
    ask(0, 1, 10);
    begin_leave_with_idle_executor();
    poll();
    expect_clean_stop();
    EXPECT_EQ(asks.succeeded, 10U) << asks.last_error;
}

TEST_P(GracefulEnd, WaitsForTheAsksBehindAReplyThatWaitsForRoom) {
    start_nodes([](RemoteAdapterConfig& config) {
        small_queues(config);
        config.daemon.cluster.quarantine_removed_node_after = 10s;
    });
    const std::string large(100 * kib, 'x');
    serve(
        1, path, [&large](const Delivery& ask) { ask.reply(text(large)); }, on_executor());
    ask(0, 1, 100);
    begin_leave_with_idle_executor();
    for (int i = 0; i < 200; ++i) {
        poll();
        world.network.run_for(10ms);
    }
    expect_clean_stop();
    EXPECT_EQ(asks.succeeded, 100U) << asks.last_error;
}

TEST_P(GracefulEnd, StillForwardsAsksAndAnswersForwardedOnes) {
    start_nodes();
    const auto forward_to = [](const ActorAddress& next) {
        return [next](const Delivery& ask) { EXPECT_TRUE(ask.forward(next)); };
    };
    for (const std::size_t at : {1U, 2U}) {
        serve(at, "/user/echo", echo, at == 1 ? on_executor() : on_worker());
        serve(at, path, forward_to(actor(3 - at, "/user/echo")), at == 1 ? on_executor() : on_worker());
        ask(0, at);
    }
    keep_responders("/user/last");
    node(0).async_ask(actor(1, "/user/last"), text("?"), 1h, replies.token());
    begin_leave_with_idle_executor();
    poll();
    EXPECT_TRUE(wait_for(asks, 2, 1s));
    EXPECT_EQ(asks.succeeded, 2U) << asks.last_error;
}

TEST_P(GracefulEnd, FollowsWorkThroughLocalTells) {
    start_nodes();
    int arrived = 0;
    serve(2, path, [&arrived](const Delivery&) { ++arrived; });
    const auto pass_to = [this](const ActorAddress& next, net::Runtime* loop) {
        return [this, next, loop](const Delivery&) {
            if (loop != nullptr) dynamic_cast<sim::Runtime&>(*loop).spend(1ms);
            EXPECT_EQ(node(1).tell(next, {}), TellResult::Queued);
        };
    };
    serve(1, path, pass_to(actor(1, "/user/plain"), nullptr), on_executor());
    serve(1, "/user/plain", pass_to(actor(1, "/user/first"), world[1].runtime));
    serve(1, "/user/first", pass_to(actor(1, "/user/last"), node(1).workers()[0]), on_worker(0));
    serve(1, "/user/last", pass_to(worker(2), nullptr), on_executor());
    tell(0, 1, 500);
    begin_leave_with_idle_executor();
    poll();
    world.network.run_for(1500ms);
    for (int i = 0; i < Drain::rounds; ++i) {
        poll();
        world.network.run_for(10ms);
    }
    expect_clean_stop();
    EXPECT_EQ(arrived, 500);
}

TEST_P(GracefulEnd, PassesOnEveryTellThatItsSenderHasQueued) {
    constexpr std::int64_t backlog = 6000;
    start_nodes();
    std::int64_t arrived = 0;
    serve(2, path, [&arrived](const Delivery&) { ++arrived; });
    serve(1, path, [&](const Delivery&) {
        world[1].runtime->spend(1ms);
        static_cast<void>(node(1).tell(worker(2), {}));
    });
    tell(0, 1, backlog);
    begin_leave(3);
    EXPECT_TRUE(stops_within(6s));
    world.network.run_for(10s);
    EXPECT_EQ(arrived, backlog);
    EXPECT_EQ(metric(0, "transport.tells.dropped.unconfirmed"), 0);
}

TEST_P(GracefulEnd, TakesNoNewTellWhileItWaits) {
    start_nodes();
    keep_responders();
    serve(
        1, "/user/late", [](const Delivery&) { ADD_FAILURE(); }, on_worker());
    ask(0, 1);
    begin_leave();
    ASSERT_EQ(node(0).tell(actor(1, "/user/late"), {}), TellResult::NoRoute);
    EXPECT_FALSE(stops_within(1s));
    responders.clear();
    expect_clean_stop();
    world.network.run_for(10s);
    EXPECT_EQ(metric(0, "transport.tells.dropped.unconfirmed"), 0);
}

TEST_P(GracefulEnd, CountsAndLogsWhatIsLeftAtItsTimeout) {
    start_nodes([](RemoteAdapterConfig& config) {
        config.daemon.shutdown_phase(ShutdownPhase::BeforeActorSystemTerminate).timeout = 2s;
    });
    keep_responders();
    serve(1, "/user/stuck", echo, on_executor());
    ask(0, 1);
    begin_leave();
    for (int i = 0; i < 7; ++i) ASSERT_EQ(node(1).tell(actor(1, "/user/stuck"), {}), TellResult::Queued);
    ask(1, 1, 2);
    EXPECT_TRUE(stops_within(1500ms));
    EXPECT_EQ(metric(1, "node.drain.unfinished.tells"), 7);
    EXPECT_EQ(metric(1, "node.drain.unfinished.responders"), 3);
    EXPECT_EQ(world[1].log->count("node.drain.incomplete"), 1U);
}

TEST_P(GracefulEnd, WaitsForRespondersUntilShortlyBeforeTheExitDeadline) {
    start_nodes();
    keep_responders();
    ask(0, 1, 2);
    exit_in(2s);
    begin_leave();
    EXPECT_FALSE(stops_within(300ms));
    responders.front().reply(text("done"));
    EXPECT_TRUE(stops_within(400ms));
    EXPECT_EQ(asks.succeeded, 1U);
    EXPECT_EQ(metric(1, "node.drain.unfinished.responders"), 1);
}

TEST_P(GracefulEnd, MeetsAnExitDeadlineThatIsSetDuringTheDrain) {
    start_nodes();
    keep_responders();
    ask(0, 1);
    begin_leave();
    exit_in(400ms);
    EXPECT_TRUE(stops_within(390ms));
}

TEST_P(GracefulEnd, ShortensTheFlushByTheTimeOfTheDrainToMeetTheExitDeadline) {
    start_nodes();
    keep_responders();
    ask(0, 1);
    exit_in(4500ms);
    begin_leave();
    world[2].runtime->pause();
    tell(1, 2, 1);
    EXPECT_FALSE(stops_within(3s));
    EXPECT_TRUE(stops_within(390ms));
}

TEST_P(GracefulEnd, DoesNotDelayAnIdleNodeWhoseExecutorDoesNotRun) {
    start_nodes();
    serve(1, path, echo, on_executor());
    std::vector<Instant> times;
    for (const ShutdownPhase phase : {ShutdownPhase::ClusterShutdown, ShutdownPhase::ActorSystemTerminate})
        node(1).add_shutdown_task(phase, "clock", [&](UniqueFunction<void()> done) {
            times.push_back(world[1].runtime->monotonic_now());
            done();
        });
    begin_leave();
    ASSERT_EQ(times.size(), 2U);
    EXPECT_LT(times[1] - times[0], 1ms);
}

TEST_P(GracefulEnd, IsNotForANodeThatWasDowned) {
    start_nodes();
    keep_responders();
    ask(0, 1);
    world.network.run_for(100ms);
    node(0).down(world.address_of(1));
    ASSERT_TRUE(world.run_until([&] { return world[1].stopped.has_value(); }));
    EXPECT_EQ(world[1].log->count("node.shutdown.phase_timeout"), 0U);
}

TEST_P(GracefulEnd, OfNodesThatTellEachOtherDoesNotWaitForTheOthersConfirmation) {
    start_nodes();
    for (const std::size_t at : {1U, 2U})
        serve(at, path, [this](const Delivery& ask) { responders.push_back(ask.responder()); });
    ask(0, 1);
    ask(0, 2);
    world.network.run_for(100ms);
    node(1).leave();
    node(2).leave();
    ASSERT_TRUE(world.run_until([&] { return node(0).snapshot().members().size() == 1; }));
    world.network.run_for(1s);
    std::array<int, 3> accepted{}; // a node that has seen the other one's removal refuses the tells
    for (const std::size_t at : {1U, 2U})
        for (int i = 0; i < 5; ++i)
            accepted.at(at) += node(at).tell(worker(3 - at), {}) == TellResult::Queued ? 1 : 0;
    EXPECT_GT(accepted[1] + accepted[2], 0);
    world.network.run_for(100ms);
    responders.clear();
    EXPECT_TRUE(stops_within(500ms));
    EXPECT_TRUE(world[2].stopped.has_value());
    for (const std::size_t at : {1U, 2U})
        EXPECT_EQ(metric(at, "transport.tells.dropped.unconfirmed"), accepted.at(at));
}

TEST_P(GracefulEnd, StillPublishesAndForgetsTheSubscribersAtItsExit) {
    start_nodes();
    const Topics leaver = Topics::start(node(1)).value();
    Topics stayer = Topics::start(node(2)).value();
    int arrived = 0;
    const auto subscription = stayer.subscribe("news", [&arrived](const Delivery&) { ++arrived; }).value();
    ASSERT_TRUE(world.run_until([&] { return leaver.subscribing_nodes("news") == 1; }));
    keep_responders();
    ask(0, 1);
    world.network.run_for(10s);
    begin_leave();
    EXPECT_EQ(leaver.publish("news", text("last")).value().queued, 1U);
    responders.clear();
    expect_clean_stop();
    EXPECT_EQ(arrived, 1);
    EXPECT_EQ(leaver.subscribing_nodes("news"), 0U);
}

TEST_P(GracefulEnd, LeavesTimeForTheFlushBeforeThePeersQuarantineIt) {
    start_nodes();
    keep_responders();
    int arrived = 0;
    serve(2, path, [&](const Delivery&) {
        ++arrived;
        world[2].runtime->spend(1ms);
    });
    ask(0, 1);
    begin_leave();
    EXPECT_FALSE(stops_within(1900ms));
    tell(1, 2, 1000);
    EXPECT_TRUE(stops_within(1600ms));
    EXPECT_EQ(arrived, 1000);
    EXPECT_EQ(metric(1, "node.drain.unfinished.responders"), 1);
    EXPECT_EQ(world[1].log->count("node.shutdown.phase_timeout"), 0U);
}

TEST_P(GracefulEnd, GivesTheBacklogOfAWorkerTheWholePhase) {
    start_nodes();
    const auto slowly = [this](const Delivery& ask) {
        dynamic_cast<sim::Runtime&>(*node(1).workers()[0]).spend(10ms);
        echo(ask);
    };
    serve(1, path, slowly, on_worker(0));
    node(1).add_shutdown_task(ShutdownPhase::ClusterExitingDone, "after the flush",
                              [this](UniqueFunction<void()> done) {
                                  ask(1, 1, 400);
                                  done();
                              });
    begin_leave();
    EXPECT_TRUE(stops_within(4s));
    EXPECT_EQ(asks.succeeded, 400U) << asks.last_error;
}

TEST_P(GracefulEnd, RefusesTheTellsOfAHandlerToItselfAfterItsLastRound) {
    start_nodes();
    TellResult last{};
    const auto again = [&](const Delivery&) { last = node(1).tell(worker(1), {}); };
    serve(1, path, again, on_executor());
    tell(0, 1, 1);
    begin_leave_with_idle_executor();
    for (int i = 0; i < 2 * Drain::rounds && !stops_within(50ms); ++i) poll();
    expect_clean_stop();
    EXPECT_EQ(last, TellResult::NoRoute);
}

TEST_P(GracefulEnd, TakesItsOwnTellsUntilTheOtherTasksOfItsPhaseAreDone) {
    start_nodes();
    keep_responders();
    UniqueFunction<void()> end_task;
    node(1).add_shutdown_task(ShutdownPhase::BeforeActorSystemTerminate, "waits",
                              [&end_task](UniqueFunction<void()> done) { end_task = std::move(done); });
    begin_leave();
    serve(1, "/user/back", [&end_task](const Delivery&) { end_task(); });
    ask(1, 1);
    ASSERT_EQ(node(1).tell(actor(1, "/user/back"), {}), TellResult::Queued);
    EXPECT_FALSE(stops_within(500ms)) << "it waits for the Responder that was opened during the task";
    responders.clear();
    expect_clean_stop();
}

TEST_P(GracefulEnd, OfNodesThatAskEachOtherFailsThoseAsksAtItsDeadline) {
    start_nodes();
    for (const std::size_t at : {1U, 2U}) {
        serve(at, path, [this](const Delivery& ask) { responders.push_back(ask.responder()); });
        ask(0, at);
    }
    world.network.run_for(100ms);
    node(1).leave();
    node(2).leave();
    ASSERT_TRUE(world.run_until([&] { return node(0).snapshot().members().size() == 1; }));
    world.network.run_for(1s);
    for (const std::size_t at : {1U, 2U}) node(at).async_ask(worker(3 - at), text("?"), 1h, replies.token());
    EXPECT_TRUE(stops_within(3s));
    EXPECT_EQ(replies.ended, 2U);
    EXPECT_EQ(replies.succeeded, 0U);
    for (const std::size_t at : {1U, 2U}) EXPECT_EQ(metric(at, "node.drain.unfinished.responders"), 1);
}

} // namespace
} // namespace muster::test
