// SPDX-License-Identifier: Apache-2.0
/// A node stops with a backlog: it meets its exit deadline, says what it waits for, and routes meanwhile.
#include "node/common/exit_deadline.hpp"
#include <boost/asio/io_context.hpp>
#include <gmock/gmock.h>
#include <muster/sharding/topics.hpp>
#include <muster/sim/world/entity_kit.hpp>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

struct BacklogJob {
    static constexpr auto manifest = "job";
    using Reply = int;
    int length_ms = 0;
};

struct BacklogWork {
    int jobs = 0;
    sim::Runtime* busy_loop = nullptr; ///< a job occupies it, or else sleeps
};

struct BacklogEntity : Actor<BacklogEntity, BacklogJob> {
    explicit BacklogEntity(BacklogWork* shared) : work(shared) {}
    boost::asio::awaitable<int> on(BacklogJob job) {
        if (work->busy_loop != nullptr)
            work->busy_loop->spend(job.length_ms * 1ms);
        else if (job.length_ms != 0)
            co_await sleep(job.length_ms * 1ms);
        co_return ++work->jobs;
    }
    BacklogWork* work;
};

/// Its stop takes `stop_time`, and only then is its state saved.
struct BacklogAccount : DurableActor<BacklogAccount, BacklogJob> {
    struct State {
        int stops = 0;
    } state;
    explicit BacklogAccount(std::chrono::milliseconds time) : stop_time(time) {}
    int on(BacklogJob /*job*/) const { return state.stops; }
    boost::asio::awaitable<void> on_stop(StopReason /*reason*/) {
        co_await sleep(stop_time);
        ++state.stops;
    }
    std::chrono::milliseconds stop_time;
};

enum class BacklogIn : std::uint8_t { Worker, NodeLoop, Executor, Subscriber };
constexpr std::array backlog_places = {BacklogIn::Worker, BacklogIn::NodeLoop, BacklogIn::Executor,
                                       BacklogIn::Subscriber};

/// Node 0 stops. Each tell of its backlog takes 20 ms.
class LeaveWithBacklog : public testing::Test {
protected:
    static constexpr std::chrono::milliseconds call_time{20};

    void start() {
        options.config.daemon.workers = workers;
        options.links.delay.min = options.links.delay.max = link_delay;
        kit.emplace(options);
    }
    void start_entities() {
        kit->start<BacklogEntity>({.name = "jobs", .count = 6}, &entity_work);
        entities = kit->actors<BacklogEntity>();
    }
    /// Returns the key of a running account on that host.
    std::string start_account(std::size_t host, std::chrono::milliseconds stop_time) {
        kit->start<BacklogAccount>({.name = "accounts", .count = 6}, stop_time);
        int key = 0;
        while (kit->host_of<BacklogAccount>(std::to_string(key)) != host) ++key;
        EXPECT_EQ(kit->ask<BacklogAccount>(std::to_string(key), BacklogJob{}).value(), 0);
        return std::to_string(key);
    }
    /// Starts the stopped cluster again.
    int saved_stops(const std::string& key) {
        EXPECT_TRUE(world().run_until([this] { return world().running().empty(); }, 130s));
        for (std::size_t at = 0; at < world().size(); ++at) world().start(at);
        world().run_for(20s);
        return kit->ask<BacklogAccount>(key, BacklogJob{}).value();
    }
    sim::World& world() { return kit->world(); }
    Node& node(std::size_t at) { return *world()[at].node; }
    sim::Runtime& worker(std::size_t at) { return dynamic_cast<sim::Runtime&>(*node(at).workers()[0]); }

    /// The last node sends them. If there are entities, the handler passes each tell on to one.
    void add_backlog(BacklogIn place, int tells) {
        const std::size_t sender = world().size() - 1;
        sim::Runtime* const loop = place == BacklogIn::Executor   ? nullptr
                                   : place == BacklogIn::NodeLoop ? world()[0].runtime.get()
                                                                  : &worker(0);
        const auto work = [this, loop](const Delivery&) {
            if (loop != nullptr) loop->spend(call_time);
            ++handled;
            if (entities) static_cast<void>(entities->tell(std::to_string(handled % 7), BacklogJob{}));
        };
        MailboxOptions mailbox = on_worker();
        if (place == BacklogIn::Executor) mailbox = {.executor = executor.get_executor()};

        if (place == BacklogIn::Subscriber) {
            const auto topics = kit->on_each_node([](Node& one) { return Topics::start(one).value(); });
            kit->on(0, topics).subscribe("jobs", work, mailbox).value().detach();
            world().run_for(1s);
            for (int i = 0; i < tells; ++i)
                ASSERT_EQ(kit->on(sender, topics).publish("jobs", text("x")).value().queued, 1U);
        } else {
            node(0).receive("/jobs", work, mailbox).value().detach();
            for (int i = 0; i < tells; ++i)
                ASSERT_EQ(node(sender).tell(node(0).actor("/jobs"), text("x")), TellResult::Queued);
        }
        if (place == BacklogIn::Executor) run_executor();
        world().run_for(100ms);
    }
    /// Node 1 sends tells as fast as node 0 handles them.
    void keep_sending(const ActorAddress& jobs) {
        if (!world()[0].running()) return;
        static_cast<void>(node(1).tell(jobs, text("x")));
        world().after(call_time, [this, jobs] { keep_sending(jobs); });
    }
    void run_executor() {
        if (is_executor_stuck) return;
        const int before = handled;
        executor.restart();
        executor.poll_one();
        world().after(std::max(handled - before, 1) * call_time, [this] { run_executor(); });
    }
    /// Node 0 tells one entity of that host. A sender waits only for an entity that occupies its worker.
    void add_entity_backlog(std::size_t host, int tells) {
        if (host != 0) entity_work.busy_loop = &worker(host);
        int key = 0;
        while (kit->host_of<BacklogEntity>(std::to_string(key)) != host) ++key;
        for (int i = 0; i < tells; ++i)
            ASSERT_TRUE(entities->tell(std::to_string(key), BacklogJob{call_time / 1ms}));
        world().run_for(100ms);
    }
    /// Node 0 tells a handler on the loop of node 1.
    void add_outgoing_backlog(int tells) {
        const auto work = [this](const Delivery&) { world()[1].runtime->spend(call_time / 4); };
        node(1).receive("/jobs", work).value().detach();
        const std::string body(1000, 'x');
        for (int i = 0; i < tells; ++i)
            ASSERT_EQ(node(0).tell(node(1).actor("/jobs"), text(body)), TellResult::Queued);
    }

    void finish_after(Duration time, UniqueFunction<void()> task) {
        world().after(time,
                      [done = std::make_shared<UniqueFunction<void()>>(std::move(task))] { (*done)(); });
    }
    void set_exit_deadline(Duration time) {
        muster::detail::set_exit_deadline(node(0), world().now() + time);
    }
    /// Returns how long the stop has taken.
    Duration stop(std::optional<Duration> exit_deadline = {}) {
        const Instant began = world().now();
        log = world()[0].log;
        if (exit_deadline) set_exit_deadline(*exit_deadline);
        node(0).async_leave([this](const result<void>& left) { error = left ? "" : left.error().message(); });
        EXPECT_TRUE(world().run_until([this] { return !world()[0].running(); }, 130s));
        return world().now() - began;
    }
    std::vector<std::string> explanations() const {
        std::vector<std::string> lines;
        for (const LogRecord& record : log->records())
            if (record.code == "node.stop.waiting") lines.push_back(record.to_line());
        return lines;
    }

    sim::WorldOptions options{.nodes = 3, .check = false};
    std::size_t workers = 1; ///< must be 0 for BacklogIn::NodeLoop
    std::chrono::milliseconds link_delay{1};
    int handled = 0;
    BacklogWork entity_work;
    bool is_executor_stuck = false;
    std::string error = "the leave has not ended";
    std::shared_ptr<MemoryLogSink> log;
    boost::asio::io_context executor;
    std::optional<sim::EntityKit> kit;
    std::optional<ActorsRef<BacklogEntity>> entities;
};

/// The parameter is the exit deadline in seconds.
class ExitDeadlineWithBacklog : public LeaveWithBacklog, public testing::WithParamInterface<int> {
protected:
    static Duration deadline() { return GetParam() * 1s; }
    void expect_stop_in_time() { EXPECT_LT(stop(deadline()) / 1ms, deadline() / 1ms); }
};
INSTANTIATE_TEST_SUITE_P(Deadlines, ExitDeadlineWithBacklog, testing::Values(2, 6, 12));

TEST_P(ExitDeadlineWithBacklog, IsMetWithTellsOnAWorker) {
    start();
    add_backlog(BacklogIn::Worker, 1000);
    expect_stop_in_time();
    EXPECT_EQ(log->count("node.drain.incomplete"), 1U);
}

TEST_P(ExitDeadlineWithBacklog, IsMetWithTellsOnTheNodesLoop) {
    workers = 0;
    start();
    add_backlog(BacklogIn::NodeLoop, 1000);
    expect_stop_in_time();
}

TEST_P(ExitDeadlineWithBacklog, IsMetWithTellsOnAnExecutor) {
    start();
    add_backlog(BacklogIn::Executor, 1000);
    expect_stop_in_time();
}

TEST_P(ExitDeadlineWithBacklog, IsMetWithTellsForASubscriber) {
    start();
    add_backlog(BacklogIn::Subscriber, 1000);
    expect_stop_in_time();
}

TEST_P(ExitDeadlineWithBacklog, IsMetWithAReplayThatASubscriberHoldsUp) {
    start();
    const auto topics =
        kit->on_each_node([](Node& one) { return std::optional{Topics::start(one).value()}; });
    const auto subscription =
        kit->on(1, topics)->subscribe("jobs", [](const Delivery&) {}, {.tells_max = 10, .worker = 0});
    kit->on(0, topics).reset();
    world().run_for(1s);
    worker(1).pause();
    kit->on(0, topics).emplace(Topics::start(node(0)).value());
    const std::string body(20'000, ' ');
    for (int i = 0; i < 800; ++i)
        ASSERT_EQ(kit->on(0, topics)->publish("jobs", text(body)).value().dropped, 0U);
    world().run_for(1s);
    expect_stop_in_time();
}

TEST_P(ExitDeadlineWithBacklog, IsMetWithTellsToAPeerBesideTellsOnAWorker) {
    start();
    add_backlog(BacklogIn::Worker, 1000);
    add_outgoing_backlog(4000);
    expect_stop_in_time();
}

TEST_P(ExitDeadlineWithBacklog, IsMetWithTellsToItsOwnEntity) {
    start();
    start_entities();
    add_entity_backlog(0, 2000);
    expect_stop_in_time();
}

TEST_P(ExitDeadlineWithBacklog, IsMetWithTellsToTheEntityOfAnotherHostWhichFailTheLeave) {
    start();
    start_entities();
    add_entity_backlog(1, 4000);
    expect_stop_in_time();
    EXPECT_THAT(error, testing::HasSubstr("shard group jobs"));
}

TEST_P(ExitDeadlineWithBacklog, IsMetByTheLastHost) {
    options.nodes = 1;
    start();
    start_entities();
    add_entity_backlog(0, 2000);
    add_backlog(BacklogIn::Worker, 1000);
    expect_stop_in_time();
}

TEST_P(ExitDeadlineWithBacklog, IsMetByTheLastHostIfAnEntityOccupiesItsWorker) {
    options.nodes = 1;
    start();
    start_entities();
    entity_work.busy_loop = &worker(0);
    add_entity_backlog(0, 2000);
    expect_stop_in_time();
}

TEST_P(ExitDeadlineWithBacklog, IsMetWhileTheWholeClusterStops) {
    start();
    start_entities();
    add_entity_backlog(0, 2000);
    add_backlog(BacklogIn::Worker, 1000);
    world().after(1ms, [this] {
        for (const std::size_t other : {1U, 2U}) node(other).leave();
    });
    expect_stop_in_time();
}

TEST_P(ExitDeadlineWithBacklog, IsMetByAHandlerThatTellsEntities) {
    start();
    start_entities();
    add_backlog(BacklogIn::Worker, 1000);
    expect_stop_in_time();
}

TEST_P(ExitDeadlineWithBacklog, IsMetByANodeThatWasDowned) {
    start();
    add_backlog(BacklogIn::Worker, 1000);
    node(1).down(node(0).address());
    ASSERT_TRUE(world().run_until([this] { return node(0).snapshot().shutdown_reason.has_value(); }, 10s));
    expect_stop_in_time();
}

TEST_F(LeaveWithBacklog, MeetsAnExitDeadlineThatIsSetWhileItWaitsForItsWorkers) {
    start();
    add_backlog(BacklogIn::Worker, 1000);
    world().after(3500ms, [this] { set_exit_deadline(1s); });
    EXPECT_LT(stop() / 1ms, 4500);
}

TEST_F(LeaveWithBacklog, FinishesABacklogThatEndsJustBeforeTheExitDeadline) {
    start();
    add_backlog(BacklogIn::Worker, 9900ms / call_time); // a tenth of a second has passed at the stop
    EXPECT_LT(stop(10s) / 1ms, 10'000);
    EXPECT_EQ(handled, 9900ms / call_time);
    EXPECT_EQ(error, "");
}

TEST_F(LeaveWithBacklog, DeliversTellsToAnEntityUntilThreeQuartersOfASecondBeforeTheExitDeadline) {
    start();
    start_entities();
    add_entity_backlog(1, 9200ms / call_time);
    EXPECT_LT(stop(10s) / 1ms, 10'000);
    EXPECT_EQ(entity_work.jobs, 9200ms / call_time);
    EXPECT_EQ(error, "");
}

TEST_F(LeaveWithBacklog, LetsTheEntitiesOfTheLastHostWorkUntilHalfASecondBeforeTheExitDeadline) {
    options.nodes = 1;
    start();
    start_entities();
    add_entity_backlog(0, 5400ms / call_time);
    EXPECT_LT(stop(6s) / 1ms, 6000);
    EXPECT_EQ(entity_work.jobs, 5400ms / call_time);
    EXPECT_EQ(error, "");
}

class GatewayWithBacklog : public LeaveWithBacklog, public testing::WithParamInterface<BacklogIn> {};
INSTANTIATE_TEST_SUITE_P(Places, GatewayWithBacklog, testing::ValuesIn(backlog_places));

TEST_P(GatewayWithBacklog, ReachesEntitiesWhileTheLeaveWaitsAndSaysWhatThatWaitsFor) {
    if (GetParam() == BacklogIn::NodeLoop) workers = 0;
    start();
    start_entities();
    add_backlog(GetParam(), 500);
    EXPECT_LT(stop() / 1ms, 11'000);
    EXPECT_EQ(entity_work.jobs, 500);
    EXPECT_EQ(error, "");
    EXPECT_EQ(log->count("node.drain.routing_ended"), 0U);
    const auto explanation = testing::ContainsRegex("mailbox .*jobs with [0-9]+ tells.*at_most_s=[1-9]");
    EXPECT_THAT(explanations(), testing::ElementsAre(explanation, explanation));
}

TEST_F(LeaveWithBacklog, RoutesUntilFiveSecondsBeforeTheExitDeadline) {
    start();
    start_entities();
    add_backlog(BacklogIn::Worker, 2000);
    stop(20s);
    EXPECT_NEAR(entity_work.jobs, 15s / call_time, 10);
    EXPECT_EQ(log->count("node.drain.routing_ended"), 1U);
}

TEST_F(LeaveWithBacklog, LeavesItsShardGroupsTheEndOfItsBudget) {
    start();
    start_entities();
    add_backlog(BacklogIn::Worker, 7000);
    stop();
    EXPECT_GT(entity_work.jobs, 110s / call_time);
    EXPECT_EQ(log->count("sharding.leave.incomplete"), 0U);
    EXPECT_THAT(error, testing::HasSubstr("confirmed tells are unhandled"));
}

TEST_F(LeaveWithBacklog, RoutesNoLongerAsTheLastHostAndSaysHowLongTheFlushMayTake) {
    options.nodes = 1;
    start();
    start_entities();
    add_backlog(BacklogIn::Worker, 450);
    stop(25s);
    EXPECT_NEAR(entity_work.jobs, 3s / call_time, 10);
    EXPECT_EQ(log->count("node.drain.routing_ended"), 1U);
    EXPECT_THAT(explanations(), testing::ElementsAre(testing::ContainsRegex("mailbox /jobs.*at_most_s=15")));
}

/// The parameter is whether the last host has an exit deadline of 10 s.
class LastHostBesideBacklog : public LeaveWithBacklog, public testing::WithParamInterface<bool> {
protected:
    /// Node 0 has begun to leave with a backlog of 40 s. Node 1, the last host, follows after `delay`.
    void expect_saved_state_after(Duration delay) {
        options.nodes = 2;
        start();
        const std::string key = start_account(1, 2s);
        add_backlog(BacklogIn::Worker, 2000);
        const auto gateway_log = world()[0].log;
        const auto host_log = world()[1].log;
        node(0).leave();
        world().run_for(delay);

        if (GetParam()) muster::detail::set_exit_deadline(node(1), world().now() + 10s);
        node(1).async_leave([this](const result<void>& left) { error = left ? "" : left.error().message(); });
        EXPECT_TRUE(world().run_until([this] { return !world()[1].running(); }, 10s));
        EXPECT_EQ(saved_stops(key), 1);
        EXPECT_EQ(error, "");
        EXPECT_EQ(host_log->count("node.shutdown.phase_timeout"), 0U);
        EXPECT_EQ(gateway_log->count("node.drain.routing_ended"), 1U);
    }
};
INSTANTIATE_TEST_SUITE_P(Deadlines, LastHostBesideBacklog, testing::Bool());

TEST_P(LastHostBesideBacklog, SavesItsStatesWhileTheWholeClusterStops) { expect_saved_state_after(500ms); }

TEST_P(LastHostBesideBacklog, SavesItsStatesIfAnotherLeaverAlreadyRoutesForItsBacklog) {
    expect_saved_state_after(10s);
}

TEST_P(LastHostBesideBacklog, LeavesItsEntitiesTheirTimeToStopBesideItsOwnBacklog) {
    options.nodes = 1;
    start();
    const std::string key = start_account(0, 6s);
    add_backlog(BacklogIn::Worker, 400);
    stop(GetParam() ? std::optional<Duration>{10s} : std::nullopt);
    EXPECT_EQ(error, "");
    EXPECT_EQ(log->count("node.shutdown.phase_timeout"), 0U);
    EXPECT_EQ(saved_stops(key), 1);
}

TEST_F(LeaveWithBacklog, RoutesLongerOnlyToTheTypesWithAHostThatStays) {
    start();
    start_entities();
    const auto unhosted = Actors<BacklogEntity>::start_proxy(node(0), {.name = "unhosted"}).value();
    add_backlog(BacklogIn::Worker, 500);
    world().after(3500ms, [&] { EXPECT_FALSE(unhosted.tell("a", BacklogJob{})); });
    stop();
    EXPECT_EQ(entity_work.jobs, 500);
    EXPECT_EQ(log->count("node.drain.routing_ended"), 1U);
}

TEST_F(LeaveWithBacklog, WaitsForOneBacklogWhileASenderKeepsItsMailboxFull) {
    start();
    start_entities();
    add_backlog(BacklogIn::Worker, 20s / call_time);
    keep_sending(node(0).actor("/jobs"));
    // The sender is paused once a second of its tells waits behind the backlog.
    const Instant began = world().now();
    Duration exit_time = Duration::max();
    node(0).add_shutdown_task(ShutdownPhase::ClusterExitingDone, "time", [&](UniqueFunction<void()> done) {
        exit_time = world().now() - began;
        done();
    });
    stop();
    EXPECT_LT(exit_time / 1ms, 22'000);
    EXPECT_GT(handled, 20s / call_time);
    EXPECT_EQ(entity_work.jobs, handled);
    EXPECT_EQ(error, "");
}

TEST_F(LeaveWithBacklog, FlushesAndRoutesTheTellsThatArriveDuringATaskOfClusterExiting) {
    start();
    start_entities();
    add_backlog(BacklogIn::Worker, 500);
    node(0).add_shutdown_task(ShutdownPhase::ClusterExiting, "slow",
                              [this](UniqueFunction<void()> done) { finish_after(6s, std::move(done)); });
    world().after(5s, [this, jobs = node(0).actor("/jobs")] {
        for (int i = 0; i < 1000; ++i) ASSERT_EQ(node(1).tell(jobs, text("x")), TellResult::Queued);
    });
    stop();
    EXPECT_EQ(entity_work.jobs, 1500);
    EXPECT_EQ(error, "");
}

/// Ten nodes whose links take 50 ms, and an exit deadline of 10 s.
class ExitDeadlineOnSlowLinks : public LeaveWithBacklog {
protected:
    void SetUp() override {
        options.nodes = 10;
        link_delay = 50ms;
        start();
        kit->start<BacklogEntity>({.name = "jobs", .count = 20}, &entity_work);
        entities = kit->actors<BacklogEntity>();
        world().run_for(5s);
    }
    /// The backlog keeps the node until its last second.
    void expect_stop_in_time() {
        EXPECT_THAT(stop(10s) / 1ms, testing::AllOf(testing::Gt(9000), testing::Lt(10'000)));
    }
};

TEST_F(ExitDeadlineOnSlowLinks, IsMetWithTellsOnAWorker) {
    add_backlog(BacklogIn::Worker, 1000);
    expect_stop_in_time();
}

TEST_F(ExitDeadlineOnSlowLinks, IsMetWithTellsToTheEntityOfAnotherHost) {
    add_entity_backlog(1, 4000);
    expect_stop_in_time();
}

TEST_F(ExitDeadlineOnSlowLinks, IsMetWithTellsToTheEntityOfAnotherHostBesideTellsOnAWorker) {
    add_entity_backlog(1, 4000);
    add_backlog(BacklogIn::Worker, 1000);
    expect_stop_in_time();
}

TEST_F(ExitDeadlineOnSlowLinks, IsMetByTheLastHostWhileTheWholeClusterStops) {
    add_entity_backlog(0, 2000);
    for (std::size_t other = 1; other < world().size(); ++other) node(other).leave();
    expect_stop_in_time();
}

TEST_F(ExitDeadlineOnSlowLinks, IsMetByTheLastHostWhileTheOtherMembersAreStillLeaving) {
    add_entity_backlog(0, 2000);
    for (std::size_t other = 1; other < world().size(); ++other) {
        node(other).add_shutdown_task(
            ShutdownPhase::ClusterExiting, "slow",
            [this](UniqueFunction<void()> done) { finish_after(15s, std::move(done)); });
        node(other).leave();
    }
    expect_stop_in_time();
}

TEST_F(LeaveWithBacklog, RoutesForAMailboxThatStallsForLongerThanThePhaseAllowsItsTasks) {
    start();
    start_entities();
    add_backlog(BacklogIn::Executor, 500);
    is_executor_stuck = true;
    world().after(70s, [this] {
        is_executor_stuck = false;
        run_executor();
    });
    stop();
    EXPECT_EQ(entity_work.jobs, 500);
    EXPECT_EQ(error, "");
}

TEST_F(LeaveWithBacklog, StillFlushesTheTellsThatArriveWhileItRoutes) {
    start();
    start_entities();
    add_backlog(BacklogIn::Worker, 250);
    world().after(2s, [this, jobs = node(0).actor("/jobs")] {
        for (int i = 0; i < 1000; ++i) ASSERT_EQ(node(1).tell(jobs, text("x")), TellResult::Queued);
    });
    stop();
    EXPECT_EQ(handled, 1250);
    EXPECT_EQ(entity_work.jobs, 1250);
    EXPECT_EQ(error, "");
}

TEST_F(LeaveWithBacklog, AcceptsNoBurstWhileItRoutesForABacklog) {
    start();
    start_entities();
    add_backlog(BacklogIn::Worker, 4000);
    world().after(4s, [this] { // fills the mailbox
        for (int i = 0; i < 400; ++i) static_cast<void>(node(1).tell(node(0).actor("/jobs"), text("x")));
    });
    world().after(4100ms,
                  [this] { EXPECT_EQ(node(1).tell(node(0).actor("/jobs"), text("x")), TellResult::Full); });
    EXPECT_GT(stop(10s), 5s);
}

TEST_F(LeaveWithBacklog, SaysEveryFiveSecondsWhichMailboxItWaitsFor) {
    start();
    add_backlog(BacklogIn::Worker, 500);
    stop(25s);
    EXPECT_THAT(explanations(),
                testing::ElementsAre(testing::ContainsRegex("mailbox /jobs with 39. tells\" at_most_s=18"),
                                     testing::ContainsRegex("mailbox /jobs with 14. tells\" at_most_s=13")));
}

TEST_F(LeaveWithBacklog, SaysThatItWaitsForPeers) {
    start();
    add_outgoing_backlog(1000);
    stop();
    EXPECT_THAT(explanations(), testing::ElementsAre(testing::HasSubstr("peers to confirm")));
}

TEST_F(LeaveWithBacklog, SaysWhichShardGroupItWaitsFor) {
    start();
    start_entities();
    add_entity_backlog(1, 250);
    stop();
    EXPECT_THAT(explanations(), testing::ElementsAre(testing::HasSubstr("shard group jobs")));
}

TEST_F(LeaveWithBacklog, SaysNothingOfAShortWait) {
    start();
    start_entities();
    add_backlog(BacklogIn::Worker, 75);
    stop();
    EXPECT_EQ(entity_work.jobs, 75);
    EXPECT_THAT(explanations(), testing::IsEmpty());
}

} // namespace
} // namespace muster::test
