// SPDX-License-Identifier: Apache-2.0
/// The two rounds of a leave: every accepted tell is handled, or the leave fails.
#include "net/worker_loops.hpp"
#include "node/common/exit_deadline.hpp"
#include "node/node_internals.hpp"
#include "transport/teller.hpp"
#include <boost/asio/io_context.hpp>
#include <gmock/gmock.h>
#include <muster/node/responder.hpp>
#include <muster/sharding/topics.hpp>
#include <muster/sim/world.hpp>

namespace muster::test::leave_rounds {
namespace {

using namespace std::chrono_literals;
using boost::asio::awaitable;

/// Node 0 leaves. The parameter is the number of I/O loops.
class LeaveRounds : public testing::TestWithParam<std::size_t> {
protected:
    void SetUp() override {
        options.links.delay.min = options.links.delay.max = 5ms;
        options.config.transport.io_loops = GetParam();
        options.config.daemon.workers = 1;
        world.emplace(options).start_all();
        ASSERT_TRUE(world->run_until_agreed(30s));
        jobs = node(0).actor("/jobs");
        log = (*world)[0].log;
    }
    Node& node(std::size_t at) { return *(*world)[at].node; }
    std::unique_ptr<Teller> teller_of(std::size_t at) {
        return teller_for(NodeInternals{node(at)}.route(jobs.node()));
    }
    bool has_ended() { return !(*world)[0].running(); }
    auto work(Duration call_time) {
        return [this, call_time](const Delivery& job) -> awaitable<void> {
            const result<void> slept = co_await (*world)[0].runtime->sleep_for(call_time);
            if (!slept) co_return;
            ++handled;
            if (job.is_question()) job.reply({});
        };
    }
    void serve(Duration call_time) { node(0).receive("/jobs", work(call_time)).value().detach(); }
    void serve_on_loop(Duration call_time) {
        const auto occupy_loop = [this, call_time](const Delivery&) {
            (*world)[0].runtime->spend(call_time);
            ++handled;
        };
        node(0).receive("/jobs", occupy_loop).value().detach();
    }
    TellResult tell(ClusterDaemonHandle& from, const Tell& message = {}) {
        const TellResult told = from.tell(jobs, message);
        accepted += told == TellResult::Queued ? 1 : 0;
        return told;
    }
    void add_backlog(std::size_t from, int tells) {
        for (int i = 0; i < tells; ++i) ASSERT_EQ(tell(node(from)), TellResult::Queued);
        world->run_for(50ms);
    }
    /// Until ten seconds after the leaver's end.
    void every(Duration interval, const std::function<void()>& action) {
        if (outcome && world->now() > began + took + 10s) return;
        action();
        world->after(interval, [this, interval, action] { every(interval, action); });
    }
    void begin_leave() {
        began = world->now();
        node(0).async_leave([this](const result<void>& left) {
            outcome = left ? "left" : left.error().advice;
            took = world->now() - began;
            has_failed = NodeInternals{node(0)}.has_leave_failed();
        });
    }
    void end_leave() {
        ASSERT_TRUE(world->run_until([this] { return has_ended(); }, 130s));
        world->run_for(11s);
    }
    void leave() {
        begin_leave();
        end_leave();
    }
    void expect_no_loss() {
        EXPECT_EQ(outcome, "left");
        EXPECT_FALSE(has_failed);
        EXPECT_GT(accepted, 0);
        EXPECT_EQ(handled, accepted);
        EXPECT_EQ(log->count("node.shutdown.phase_timeout"), 0U);
    }

    sim::WorldOptions options{.nodes = 3, .check = false};
    ActorAddress jobs;
    int accepted = 0;
    int handled = 0;
    std::optional<std::string> outcome;
    bool has_failed = false;
    Instant began{};
    Duration took{};
    std::shared_ptr<MemoryLogSink> log;
    boost::asio::io_context executor;
    std::optional<sim::World> world;
};
INSTANTIATE_TEST_SUITE_P(IoLoops, LeaveRounds, testing::Values(0, 2));

TEST_P(LeaveRounds, LoseNoTellOfAStreamThatGoesOn) {
    serve(100us);
    TellResult last{};
    every(2ms, [&] { last = tell(node(1)); });
    every(7ms, [&] { tell(node(2), {.priority = true}); });
    world->run_for(100ms);
    leave();
    expect_no_loss();
    EXPECT_EQ(last, TellResult::NoRoute);
    EXPECT_LT(took, 200ms);
}

TEST_P(LeaveRounds, WaitForTheQueueOfASenderOnASlowLink) {
    node(0).receive("/jobs", [this](const Delivery&) { ++handled; }).value().detach();
    world->links().set_bandwidth(world->host(1), 100'000);
    const std::string body(1000, 'x');
    for (int i = 0; i < 1000; ++i) tell(node(1), text(body));
    leave();
    expect_no_loss();
    EXPECT_GT(took, 9s);
}

TEST_P(LeaveRounds, OutlastAResetConnectionAndAPausedSender) {
    serve(100us);
    every(2ms, [&] {
        if (!(*world)[1].is_frozen()) tell(node(1));
    });
    node(0).add_shutdown_task(ShutdownPhase::ClusterExiting, "faults", [this](UniqueFunction<void()> done) {
        world->after(200ms, [this, done = std::make_shared<UniqueFunction<void()>>(std::move(done))] {
            world->reset_connections(0, 1);
            world->pause(1, 1s);
            (*done)();
        });
    });
    leave();
    expect_no_loss();
}

TEST_P(LeaveRounds, WaitForTheTellsThatABusyWorkerHasGathered) {
    serve(1ms);
    add_backlog(1, 1);
    world->run_for(10s); // the sender counts as idle
    auto& worker = dynamic_cast<sim::Runtime&>(*node(1).workers()[0]);
    worker.pause();
    {
        const net::OnWorker in_long_job{net::CurrentWorker{0, &worker}};
        for (int i = 0; i < 5; ++i) tell(node(1));
    }
    world->after(20s, [&worker] { worker.resume(); });
    leave();
    expect_no_loss();
    EXPECT_EQ(accepted, 6);
    EXPECT_NEAR(took / 1.0s, 20, 0.2);
}

TEST_P(LeaveRounds, OutlastTheSessionTimeoutForAWorkerButNotForASilentSender) {
    serve(1ms);
    add_backlog(1, 1);
    auto& worker = dynamic_cast<sim::Runtime&>(*node(1).workers()[0]);
    worker.pause();
    {
        const net::OnWorker in_long_job{net::CurrentWorker{0, &worker}};
        ASSERT_EQ(tell(node(1)), TellResult::Queued);
    }
    const Duration alive = options.config.transport.session_timeout + 5s;
    begin_leave();
    world->run_for(alive);
    EXPECT_EQ(node(0).snapshot().self_status(), MemberStatus::Exiting);
    world->pause(1, 5s);
    end_leave();
    EXPECT_EQ(outcome, "left");
    EXPECT_LT(took, alive + 10s);
    worker.resume();
}

TEST_P(LeaveRounds, EndSoonBesideAWorkerThatAlwaysHasABatch) {
    serve(100us);
    auto& worker = dynamic_cast<sim::Runtime&>(*node(1).workers()[0]);
    worker.pause();
    every(2ms, [&] {
        worker.resume();
        worker.post([&] {
            tell(node(1));
            worker.pause(); // ahead of its flush
        });
    });
    world->run_for(100ms);
    leave();
    worker.resume();
    expect_no_loss();
    EXPECT_LT(took, 200ms);
}

TEST_P(LeaveRounds, WaitForATellerUntilItFlushesOrIsRefused) {
    serve(1ms);
    const Tell job{.target_path = "/jobs"};
    std::vector<std::unique_ptr<Teller>> tellers;
    for (const std::size_t from : {1U, 2U}) {
        add_backlog(from, 1);
        tellers.push_back(teller_of(from));
        ASSERT_EQ(tellers.back()->tell(job), TellResult::Queued);
        ++accepted;
    }
    world->after(1s, [&] { tellers[0]->flush(); });
    world->after(2s, [&] { EXPECT_EQ(tellers[1]->tell(job), TellResult::NoRoute); });
    leave();
    expect_no_loss();
    EXPECT_NEAR(took / 1.0s, 2, 0.2);
}

TEST_P(LeaveRounds, HaveTheSenderReportGatheredTellsThatTheyDoNotKnowOf) {
    serve(1ms);
    std::uint64_t reported = 0;
    node(2).on_session_ended([&reported](const SessionEnd& end) { reported += end.unconfirmed; }).detach();
    const std::unique_ptr<Teller> teller = teller_of(2);
    ASSERT_EQ(teller->tell({.target_path = jobs.path()}), TellResult::Queued); // without a session
    leave();
    teller->flush();
    world->run_for(1s);
    EXPECT_EQ(handled, 0);
    EXPECT_EQ(reported, 1U);
}

TEST_P(LeaveRounds, RefuseTheFirstTellOfANodeUntilTheLeaverHasASuccessor) {
    serve(1ms);
    begin_leave();
    ASSERT_TRUE(world->run_until([this] { return has_ended(); }, 1s));
    world->run_for(100ms);
    EXPECT_EQ(tell(node(2)), TellResult::NoRoute);

    world->start(0);
    serve(1ms);
    ASSERT_TRUE(world->run_until_agreed(30s));
    EXPECT_EQ(tell(node(2)), TellResult::Queued);
    world->run_for(100ms);
    EXPECT_EQ(handled, 1);
}

TEST_P(LeaveRounds, ServeOtherRecipientsAtFirstAndLaterRefuseAsksButTakeReplies) {
    const auto echo = [](const Delivery& ask) { ask.reply({}); };
    for (const std::size_t at : {0U, 1U}) node(at).receive("/echo", echo).value().detach();
    const auto ask = [this](std::size_t from, std::size_t to) {
        std::optional<result<Answer>> reply;
        node(from).async_ask(node(to).actor("/echo"), {}, 5s,
                             [&](result<Answer> got) { reply = std::move(got); });
        world->run_for(100ms);
        return reply.value();
    };
    serve(3s);
    add_backlog(1, 1);
    begin_leave();
    world->run_for(2s);
    EXPECT_TRUE(ask(1, 0));
    add_backlog(1, 1);
    world->run_for(2s);
    EXPECT_EQ(ask(1, 0).error(), Errc::not_found);
    EXPECT_TRUE(ask(0, 1));
    end_leave();
    expect_no_loss();
}

TEST_P(LeaveRounds, TakeLittleLongerThanTheBacklogBesideASteadySender) {
    serve(20ms);
    add_backlog(1, 1000);
    every(20ms, [&] { tell(node(2)); });
    leave();
    expect_no_loss();
    EXPECT_LT(took, 22s);
}

TEST_P(LeaveRounds, WaitForACallBeyondTheTimeoutOfTheirPhase) {
    serve(100s);
    add_backlog(1, 1);
    leave();
    expect_no_loss();
}

TEST_P(LeaveRounds, FollowATaskThatHasUsedUpItsPhase) {
    serve(70s);
    add_backlog(1, 1);
    node(0).add_shutdown_task(ShutdownPhase::ClusterExiting, "hung", [](UniqueFunction<void()> /*done*/) {});
    leave();
    EXPECT_EQ(outcome, "left");
    EXPECT_EQ(handled, 1);
    EXPECT_EQ(log->count("node.shutdown.phase_timeout"), 1U);
}

TEST_P(LeaveRounds, WaitForTheNodesOwnTells) {
    serve(100ms);
    add_backlog(0, 300);
    leave();
    expect_no_loss();
}

TEST_P(LeaveRounds, WaitForTheTellsOfAWorkerToAHandlerWithoutAMailbox) {
    serve_on_loop(10ms);
    node(0).workers()[0]->post([this] {
        for (int i = 0; i < 2000; ++i) tell(node(0));
    });
    world->run_for(50ms);
    leave();
    expect_no_loss();
    EXPECT_EQ(accepted, 2000);
}

TEST_P(LeaveRounds, FailIfTheNodesOwnTellsToAHandlerWithoutAMailboxOutlastTheExitDeadline) {
    serve_on_loop(10ms);
    add_backlog(0, 2000);
    muster::detail::set_exit_deadline(node(0), world->now() + 10s);
    leave();
    EXPECT_LT(handled, accepted);
    EXPECT_THAT(outcome.value_or(""), testing::EndsWith("confirmed tells are unhandled"));
}

TEST_P(LeaveRounds, FailIfAPlainCallOutlastsTheExitDeadline) {
    const auto wait_for_end = [this](const Delivery&) {
        world->run_until([this] { return outcome.has_value(); }, 20s);
    };
    node(0).receive("/jobs", wait_for_end, {.executor = executor.get_executor()}).value().detach();
    add_backlog(1, 1);
    muster::detail::set_exit_deadline(node(0), world->now() + 10s);
    begin_leave();
    executor.poll();
    EXPECT_EQ(outcome, "1 confirmed tell is unhandled");
}

TEST_P(LeaveRounds, WaitForASenderWhoseLaneWasHeldForLong) {
    std::shared_ptr<void> hold;
    const auto hold_at_first = [&](const Delivery& job) {
        if (++handled == 1) hold = (*job.raw().gate)->hold();
    };
    node(0).receive("/jobs", hold_at_first).value().detach();
    world->links().set_bandwidth(world->host(1), 100'000);
    const std::string body(1000, 'x');
    for (int i = 0; i < 1000; ++i) tell(node(1), text(body));
    world->after(10s, [&hold] { hold.reset(); });
    leave();
    expect_no_loss();
}

TEST_P(LeaveRounds, WaitForTellsOnAnExecutor) {
    const auto count = [this](const Delivery&) { ++handled; };
    node(0).receive("/jobs", count, {.executor = executor.get_executor()}).value().detach();
    add_backlog(1, 5);
    world->after(30s, [this] { executor.poll(); });
    leave();
    expect_no_loss();
    EXPECT_GT(took, 29s);
}

TEST_P(LeaveRounds, FailWithTheNumberOfTellsThatTheExitDeadlineLeavesNoTimeFor) {
    serve(1s);
    add_backlog(0, 20);
    add_backlog(1, 20);
    muster::detail::set_exit_deadline(node(0), world->now() + 20s);
    leave();
    EXPECT_EQ(outcome, std::to_string(40 - handled) + " confirmed tells are unhandled");
    EXPECT_TRUE(has_failed);
    EXPECT_EQ(log->count("node.leave.unhandled"), 1U);
    EXPECT_GT(handled, 15);
    EXPECT_LT(took, 20s);
}

TEST_P(LeaveRounds, FailIfTheTellsOfASenderDoNotArriveInTime) {
    node(0).receive("/jobs", [this](const Delivery&) { ++handled; }).value().detach();
    world->links().set_bandwidth(world->host(1), 100'000);
    const std::string body(1000, 'x');
    for (int i = 0; i < 3000; ++i) tell(node(1), text(body));
    muster::detail::set_exit_deadline(node(0), world->now() + 10s);
    leave();
    EXPECT_EQ(outcome, "the last tells of 1 node are undelivered");
    EXPECT_LT(took, 10s);
}

TEST_P(LeaveRounds, EndInTimeForTheSumOfThePhasesAndLeaveLaterTasksTheirTime) {
    serve(1h);
    add_backlog(1, 1);
    node(0).add_shutdown_task(ShutdownPhase::ClusterShutdown, "hung", [](UniqueFunction<void()> /*done*/) {});
    const Duration budget = NodeInternals{node(0)}.config().shutdown_time_max();
    leave();
    EXPECT_EQ(outcome, "1 confirmed tell is unhandled");
    EXPECT_GT(took, budget - 10s);
    EXPECT_LT(took, budget);
}

TEST_P(LeaveRounds, GiveAKeptResponderThreeSecondsAndFailForNoTimerThatTellsTheNode) {
    std::vector<Responder> polls;
    node(0).receive("/poll", [&](const Delivery& ask) { polls.push_back(ask.responder()); }).value().detach();
    node(1).async_ask(node(0).actor("/poll"), {}, 1h, [](const result<Answer>&) {});
    serve(9ms);
    every(10ms, [&] {
        if (!has_ended()) tell(node(0));
    });
    world->run_for(100ms);
    leave();
    expect_no_loss();
    EXPECT_NEAR(took / 1.0s, 3, 0.3);
}

TEST_P(LeaveRounds, DoNotWaitForACallThatAwaitsTheLeave) {
    const auto stop = [this](const Delivery&) -> awaitable<void> {
        begin_leave();
        static_cast<void>(co_await (*world)[0].runtime->sleep_for(1h));
    };
    node(0).receive("/jobs", stop).value().detach();
    add_backlog(1, 1);
    end_leave();
    EXPECT_EQ(outcome, "left");
    EXPECT_LT(took, 4s);
}

TEST_P(LeaveRounds, EndWhenTheNodeIsDowned) {
    serve(1h);
    add_backlog(1, 1);
    world->after(5s, [this] { node(1).down(node(0).address()); });
    leave();
    EXPECT_TRUE(has_failed);
    EXPECT_LT(took, 10s);
}

TEST_P(LeaveRounds, FailAPublicationThatHasNoOtherSubscriber) {
    std::vector<Topics> topics;
    for (std::size_t at = 0; at < 2; ++at) topics.push_back(Topics::start(node(at)).value());
    topics[0].subscribe("news", work(1s)).value().detach();
    world->run_for(5s);
    std::vector<Errc> outcomes;
    begin_leave();
    for (int i = 0; i < 3; ++i, world->run_for(600ms))
        topics[1].async_publish("news", {}, [&](const result<void>& sent) {
            outcomes.push_back(sent ? Errc{} : sent.error().code);
        });
    end_leave();
    EXPECT_THAT(outcomes, testing::ElementsAre(Errc{}, Errc{}, Errc::not_found));
    EXPECT_EQ(handled, 2);
}

TEST_P(LeaveRounds, AreSkippedByAPublicationWhichReachesTheOtherSubscribers) {
    std::vector<Topics> topics;
    for (std::size_t at = 0; at < 3; ++at) topics.push_back(Topics::start(node(at)).value());
    int at_stayer = 0;
    int succeeded = 0;
    int published = 0;
    topics[0].subscribe("news", work(1ms)).value().detach();
    topics[2].subscribe("news", [&](const Delivery&) { ++at_stayer; }).value().detach();
    serve(1s);
    world->run_for(5s);
    add_backlog(2, 1);
    world->after(500ms, [this] { tell(node(2)); });
    begin_leave();
    for (; published < 500; ++published, world->run_for(5ms))
        topics[1].async_publish("news", {}, [&](const result<void>& sent) { succeeded += sent ? 1 : 0; });
    end_leave();

    EXPECT_EQ(outcome, "left");
    EXPECT_EQ(succeeded, published);
    EXPECT_EQ(at_stayer, published);
    const auto dropped = (*world)[1].runtime->metrics().value("sharding.topics.dropped.not_queued");
    EXPECT_NEAR(static_cast<double>(dropped), 200, 10) << "for the second round, which takes a second";
    EXPECT_EQ((*world)[1].runtime->metrics().value("transport.tells.dropped.unconfirmed"), 0);
    EXPECT_NEAR(handled, 2 + 190, 10) << "the jobs, and the publications of the first round";
}

} // namespace
} // namespace muster::test::leave_rounds
