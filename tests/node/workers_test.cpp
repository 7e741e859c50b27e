// SPDX-License-Identifier: Apache-2.0
/// Handlers, asks and timers on simulated workers.
#include "lane_holds.hpp"
#include "node/available_workers.hpp"
#include "node_pair.hpp"
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <fstream>
#include <gmock/gmock.h>
#include <unistd.h>

namespace muster::test {
namespace {

using testing::HasSubstr;

std::vector<std::string> numbers_below(std::size_t count) {
    std::vector<std::string> numbers;
    numbers.reserve(count);
    for (std::size_t i = 0; i < count; ++i) numbers.push_back(std::to_string(i));
    return numbers;
}

class Workers : public NodePair {
public:
    void start_workers(std::size_t count = 3) {
        start([count](RemoteAdapterConfig& config) { config.daemon.workers = count; });
    }
    sim::Runtime& loop(std::size_t at, std::size_t index) {
        return dynamic_cast<sim::Runtime&>(*node(at).workers()[index]);
    }
    ActorAddress actor(std::size_t at, std::string_view name) const {
        return ActorAddress::of(world.address_of(at), name).value();
    }
    /// Records into seen[name], and replies.
    void record(const std::string& name, std::optional<MailboxOptions> mailbox, std::size_t at = 1) {
        const auto handler = [this, name](const Delivery& delivery) {
            seen[name].emplace_back(delivery.text());
            if (delivery.is_question()) delivery.reply(text("done"));
        };
        handlers[name] =
            (mailbox ? node(at).receive(name, handler, *mailbox) : node(at).receive(name, handler)).value();
    }
    void tell_numbers(std::size_t from, const ActorAddress& to, std::size_t first, std::size_t end) {
        for (std::size_t i = first; i < end; ++i)
            ASSERT_EQ(node(from).tell(to, text(std::to_string(i))), TellResult::Queued);
    }
    void run_on(std::size_t at, std::size_t index, UniqueFunction<void()> action) {
        loop(at, index).post(std::move(action));
        world.network.run_for(100ms);
    }
    std::string logged(std::size_t at, std::string_view code, std::string_view field) {
        for (const LogRecord& entry : world[at].log->records())
            for (const LogField& one : entry.fields)
                if (entry.code == code && one.name == field) return one.value;
        return {};
    }

    std::map<std::string, std::vector<std::string>> seen;
    std::map<std::string, Registration> handlers;
};

TEST_F(Workers, RefuseMoreThanTheLimit) {
    DaemonConfig config;
    config.workers = net::Runtime::workers_max + 1;
    EXPECT_THAT(config.validate().error().message(), HasSubstr("at most 256"));
}

TEST_F(Workers, RefuseAPlacementThatDoesNotExist) {
    start_workers();
    const auto nothing = [](const Delivery&) {};
    EXPECT_THAT(node(1).receive(path, nothing, on_worker(3)).error().message(),
                HasSubstr("there is no worker 3: the node has 3"));
    const MailboxOptions both{.executor = context->get_executor(), .worker = 0};
    EXPECT_THAT(node(1).receive(path, nothing, both).error().message(), HasSubstr("not both"));
    EXPECT_THAT(Dispatcher{}.receive(path, nothing, on_worker()).error().message(), HasSubstr("has none"));
}

TEST_F(Workers, GetMailboxesInTurnAndShowTheWholeTell) {
    start_workers();
    std::vector<std::size_t> ran_on;
    const std::string large(100 * kib, 'x');
    for (int i = 0; i < 4; ++i) {
        const auto check = [&](const Delivery& delivery) {
            for (std::size_t index = 0; index < 3; ++index)
                if (loop(1, index).in_runtime_thread()) ran_on.push_back(index);
            EXPECT_EQ(delivery.manifest(), "m");
            EXPECT_EQ(delivery.retain().text(), large);
            EXPECT_EQ(Slice{delivery.trace_context()}.text(), "trace");
            EXPECT_EQ(*delivery.from(), node(0).unique_address());
            delivery.reply(text("done"));
        };
        const std::string name = "/user/" + std::to_string(i);
        handlers[name] = node(1).receive(name, check, on_worker()).value();
        node(0).async_ask(
            actor(1, name),
            {.manifest = "m", .payload = payload_of(large), .trace_context = payload_of("trace")}, 1h,
            asks.token());
        ASSERT_TRUE(wait_for(asks, static_cast<std::size_t>(i) + 1));
    }
    EXPECT_EQ(asks.succeeded, 4U);
    EXPECT_THAT(ran_on, testing::ElementsAre(0, 1, 2, 0));
}

TEST_F(Workers, WithoutAnyTheLoopRunsTheMailbox) {
    start_workers(0);
    record(path, on_worker());
    tell(0, 1, 10'000);
    world.network.run_for(1s);
    EXPECT_EQ(seen[path], numbers_below(10'000));
}

TEST_F(Workers, AStalledOneHoldsUpNoOtherUntilItsRecipientIsFull) {
    start_workers();
    const auto holds = use_up_held_paths(world.network, node(0), node(1));
    record("/user/blocked", MailboxOptions{.tells_max = 100, .worker = 0});
    record("/user/free", on_worker(1));
    loop(1, 0).pause();
    tell_numbers(0, actor(1, "/user/blocked"), 0, 99);
    tell_numbers(0, actor(1, "/user/free"), 0, 1);
    world.network.run_for(1s);
    EXPECT_EQ(seen["/user/free"].size(), 1U);

    tell_numbers(0, actor(1, "/user/blocked"), 99, 1000);
    tell_numbers(0, actor(1, "/user/free"), 1, 2);
    world.network.run_for(1s);
    EXPECT_EQ(seen["/user/free"].size(), 1U) << "the lane is paused";

    loop(1, 0).resume();
    world.network.run_for(1s);
    EXPECT_EQ(seen["/user/blocked"], numbers_below(1000));
    EXPECT_EQ(seen["/user/free"], numbers_below(2));
}

TEST_F(Workers, ManyRecipientsOfAStalledOneShareABound) {
    // The budget of held recipients adds to the inbox. The default budget would have room
    // for all tells.
    constexpr std::size_t budget = 32 * mib;
    start([](RemoteAdapterConfig& config) {
        config.daemon.workers = 3;
        config.transport.retained_bytes_max = budget / 4;
    });
    for (int i = 0; i < 100; ++i) record("/user/" + std::to_string(i), on_worker(0));
    loop(1, 0).pause();
    const std::string payload(8 * kib, 'x');
    std::size_t accepted = 0;
    for (int round = 0; round < 100; ++round) {
        for (int i = 0; i < 100; ++i)
            accepted +=
                node(0).tell(actor(1, "/user/" + std::to_string(i)), text(payload)) == TellResult::Queued;
        world.network.run_for(50ms);
    }
    EXPECT_THAT(node(1).worker_statuses()[0].waiting_bytes,
                testing::AllOf(testing::Ge(16 * mib), testing::Le(17 * mib + budget)));
    loop(1, 0).resume();
    world.network.run_for(2s);
    EXPECT_EQ(node(1).worker_statuses()[0].handled, accepted);
}

TEST_F(Workers, RejectKeepsExactlyTheLimit) {
    start_workers();
    record(path, MailboxOptions{.tells_max = 8, .overflow = MailboxOverflow::Reject, .worker = 0});
    loop(1, 0).pause();
    ask(0, 1, 100);
    ASSERT_TRUE(wait_for(asks, 92, 1s));
    EXPECT_EQ(asks.errors[Errc::limit_reached], 92U);
    loop(1, 0).resume();
    ASSERT_TRUE(wait_for(asks, 100));
    EXPECT_EQ(asks.succeeded, 8U);
}

TEST_F(Workers, ABusyRecipientDelaysTheOthersByAFewOfItsCalls) {
    start_workers();
    const auto slow = [this](const Delivery& delivery) {
        seen["slow"].emplace_back(delivery.text());
        loop(1, 0).spend(10ms);
    };
    handlers["slow"] = node(1).receive("/user/slow", slow, on_worker(0)).value();
    record(path, on_worker(0));
    tell_numbers(0, actor(1, "/user/slow"), 0, 1000);
    for (std::size_t i = 1; i <= 20; ++i) {
        ask(0, 1);
        ASSERT_TRUE(wait_for(asks, i, 50ms));
    }
    world.network.run_for(11s);
    EXPECT_EQ(seen["slow"], numbers_below(1000));
}

TEST_F(Workers, CountAnExceptionFailItsAskAndGoOn) {
    start_workers();
    const auto throws = [](const Delivery&) { throw std::runtime_error("disk full"); };
    handlers[path] = node(1).receive(path, throws, on_worker(2)).value();
    ask(0, 1, 50);
    ASSERT_TRUE(wait_for(asks, 50));
    EXPECT_THAT(asks.last_error, HasSubstr("disk full"));
    EXPECT_EQ(metric(1, "node.mailbox.handler_failed"), 50);
    EXPECT_EQ(logged(1, "node.mailbox.threw", "target"), path);
}

TEST_F(Workers, AnEndedHandlerDropsItsWaitingTellsAndIsDestroyed) {
    start_workers();
    auto state = std::make_shared<int>();
    const std::weak_ptr<int> weak = state;
    handlers[path] = node(1)
                         .receive(
                             path, [state = std::move(state)](const Delivery&) { FAIL(); }, on_worker(0))
                         .value();
    loop(1, 0).pause();
    ask(0, 1, 5);
    world.network.run_for(100ms);
    handlers.clear();
    loop(1, 0).resume();
    ASSERT_TRUE(wait_for(asks, 5, 1s));
    EXPECT_EQ(asks.errors[Errc::not_found], 5U);
    EXPECT_TRUE(weak.expired());
}

TEST_F(Workers, LocalTellsAndAsksNeedNoTurnOfTheNodesLoop) {
    start_workers();
    record(path, on_worker(1));
    world.network.run_for(1s);
    world[1].runtime->spend(300ms);
    run_on(1, 0, [&] {
        tell_numbers(1, worker(1), 0, 1000);
        node(1).async_ask(worker(1), text("1000"), 1h, asks.token());
    });
    EXPECT_EQ(seen[path], numbers_below(1001));
    EXPECT_EQ(asks.succeeded, 1U);
}

TEST_F(Workers, LocalTellsAnswerFullAndAsyncTellWaitsForRoom) {
    start_workers();
    record(path, MailboxOptions{.tells_max = 10, .worker = 1});
    loop(1, 1).pause();
    run_on(1, 0, [&] {
        tell_numbers(1, worker(1), 0, 10);
        EXPECT_EQ(node(1).tell(worker(1), text("refused")), TellResult::Full);
        for (int i = 10; i < 50; ++i) node(1).async_tell(worker(1), text(std::to_string(i)), replies.token());
    });
    EXPECT_EQ(replies.ended, 0U);
    loop(1, 1).resume();
    world.network.run_for(100ms);
    EXPECT_EQ(replies.succeeded, 40U);
    EXPECT_EQ(seen[path], numbers_below(50));
}

/// Worker 0 of node 1 sends, and worker 1 is stuck. A stalled mailbox grows after a second, which also wakes
/// the sender, so the tests of the other causes end earlier.
class WaitingLocalTells : public Workers {
public:
    void SetUp() override {
        start_workers();
        loop(1, 1).pause();
    }
    static MailboxOptions two_tells_on(std::size_t index) { return {.tells_max = 2, .worker = index}; }
    /// On the sending worker.
    void fill_and_await(const std::string& name) {
        tell_numbers(1, actor(1, name), 0, 2);
        node(1).async_tell(actor(1, name), text("2"), replies.token());
    }
    void await_crowded_inbox() {
        record("/user/bulk", MailboxOptions{.bytes_max = 64 * mib, .worker = 1});
        record(path, on_worker(1));
        run_on(1, 0, [this] {
            const std::string payload(mib, 'x');
            while (node(1).tell(actor(1, "/user/bulk"), text(payload)) == TellResult::Queued) continue;
            node(1).async_tell(worker(1), text("0"), replies.token());
        });
        ASSERT_EQ(replies.ended, 0U);
    }
    void resume(std::size_t index) {
        loop(1, index).resume();
        world.network.run_for(10ms);
    }
};

TEST_F(WaitingLocalTells, LetTheirWorkerSleepUntilTheMailboxHasRoom) {
    record(path, two_tells_on(1));
    run_on(1, 0, [this] { fill_and_await(path); });
    std::size_t turns = 0;
    world.on_turn([&turns] { ++turns; });
    world.network.run_for(500ms);
    world.on_turn({});
    EXPECT_LT(turns, 1000U) << "of all loops of both nodes";
    EXPECT_EQ(replies.ended, 0U);
    resume(1);
    EXPECT_EQ(seen[path], numbers_below(3));
}

TEST_F(WaitingLocalTells, GoOnWhenTheInboxIsNoLongerCrowded) {
    await_crowded_inbox();
    resume(1);
    EXPECT_EQ(seen[path], numbers_below(1));
}

TEST_F(WaitingLocalTells, GoOnWhenTheStalledMailboxGrows) {
    record(path, two_tells_on(1));
    run_on(1, 0, [this] { fill_and_await(path); });
    world.network.run_for(3s);
    EXPECT_EQ(replies.succeeded, 1U);
    resume(1);
    EXPECT_EQ(seen[path], numbers_below(3));
}

TEST_F(WaitingLocalTells, GoOnWhenTheirHandlerEnds) {
    record(path, two_tells_on(1));
    run_on(1, 0, [this] { fill_and_await(path); });
    EXPECT_EQ(replies.ended, 0U);
    handlers.erase(path);
    world.network.run_for(10ms);
    EXPECT_EQ(replies.ended, 1U);
    resume(1);
}

TEST_F(WaitingLocalTells, FollowANewHandlerBelowAFullPrefix) {
    handlers["prefix"] = node(1)
                             .receive_prefix(
                                 "/user/", [](const Delivery&) {}, two_tells_on(1))
                             .value();
    run_on(1, 0, [this] { fill_and_await(path); });
    record(path, on_worker(2));
    world.network.run_for(10ms);
    EXPECT_THAT(seen[path], testing::ElementsAre("2"));
    resume(1);
}

TEST_F(WaitingLocalTells, GoOnBehindMoreFullMailboxesThanOneIterationTries) {
    loop(1, 2).pause();
    const auto name = [](int number) { return "/user/" + std::to_string(number); };
    for (int i = 0; i < 620; ++i) record(name(i), two_tells_on(i < 600 ? 1 : 2));
    run_on(1, 0, [&] {
        for (int i = 0; i < 620; ++i) fill_and_await(name(i));
    });
    resume(2);
    EXPECT_EQ(replies.succeeded, 20U);
    resume(1);
    EXPECT_EQ(replies.succeeded, 620U);
}

TEST_F(WaitingLocalTells, FailWhenTheirNodeEnds) {
    await_crowded_inbox();
    sim::Runtime& stuck = loop(1, 1);
    node(1).leave();
    EXPECT_TRUE(wait_for(replies, 1, 130s));
    EXPECT_EQ(replies.errors[Errc::not_found], 1U);
    stuck.resume();
    world.network.run_for(10ms);
}

TEST_F(WaitingLocalTells, ARouteCallsBackOnlyWhenTheMailboxHasRoom) {
    record(path, two_tells_on(1));
    const TellRoute route = node(1).route(world.address_of(1));
    std::vector<TellResult> retries;
    run_on(1, 0, [&] {
        tell_numbers(1, worker(1), 0, 2);
        const auto retry = [&] { retries.push_back(route.tell({.target_path = path})); };
        EXPECT_TRUE(route.when_room({.target_path = path}, retry));
    });
    EXPECT_TRUE(retries.empty());
    resume(1);
    EXPECT_THAT(retries, testing::ElementsAre(TellResult::Queued));
}

TEST_F(Workers, ALocalTellDoesNotOvertakeOneThatWaits) {
    start_workers();
    record(path, MailboxOptions{.tells_max = 10, .worker = 1});
    record("/user/free", on_worker(2));
    loop(1, 1).pause();
    run_on(1, 0, [&] {
        tell_numbers(1, worker(1), 0, 10);
        node(1).async_tell(worker(1), text("10"), replies.token());
        EXPECT_EQ(node(1).tell(worker(1), text("later")), TellResult::Full);
        tell_numbers(1, actor(1, "/user/free"), 0, 1);
    });
    EXPECT_EQ(seen["/user/free"], numbers_below(1)) << "another recipient does not wait";
    loop(1, 1).resume();
    world.network.run_for(100ms);
    run_on(1, 0, [&] { tell_numbers(1, worker(1), 11, 12); });
    EXPECT_EQ(seen[path], numbers_below(12));
}

TEST_F(Workers, ALocalFloodDoesNotKeepAPeersLanePaused) {
    start_workers();
    const auto slow = [this](const Delivery&) { loop(1, 1).spend(1ms); };
    handlers[path] = node(1).receive(path, slow, {.tells_max = 20, .worker = 1}).value();
    record("/user/free", on_worker(2));
    bool floods = true;
    const std::function<void()> flood = [&] {
        while (node(1).tell(worker(1), text("local")) == TellResult::Queued) {
        }
        if (floods) loop(1, 0).schedule(loop(1, 0).monotonic_now() + 200us, [&] { flood(); });
    };
    run_on(1, 0, [&] { flood(); });
    tell_numbers(0, worker(1), 0, 50);
    tell_numbers(0, actor(1, "/user/free"), 0, 1);
    world.network.run_for(2s);
    EXPECT_EQ(seen["/user/free"].size(), 1U);
    floods = false;
    world.network.run_for(100ms);
}

TEST_F(Workers, ASlowRecipientAmongQuickOnesIsFound) {
    start_workers();
    const auto slow = [this](const Delivery&) { loop(1, 0).spend(10ms); };
    handlers["slow"] = node(1).receive("/user/slow", slow, on_worker(0)).value();
    record(path, on_worker(0));
    for (std::size_t i = 0; i < 100; ++i) {
        tell_numbers(0, worker(1), 50 * i, 50 * (i + 1));
        tell_numbers(0, actor(1, "/user/slow"), i, i + 1);
    }
    world.network.run_for(200ms);
    EXPECT_EQ(seen[path].size(), 5000U) << "the slow calls take 1 s";
}

TEST_F(Workers, LargePayloadsCountTowardsTheSharedBound) {
    start_workers();
    for (int i = 0; i < 100; ++i) record("/user/" + std::to_string(i), on_worker(0));
    loop(1, 0).pause();
    const std::string payload(64 * kib, 'x');
    std::size_t accepted = 0;
    run_on(1, 1, [&] {
        for (int i = 0; i < 1000; ++i) {
            const ActorAddress to = actor(1, "/user/" + std::to_string(i % 100));
            accepted += node(1).tell(to, text(payload)) == TellResult::Queued;
        }
    });
    EXPECT_THAT(accepted * payload.size(), testing::AllOf(testing::Ge(15 * mib), testing::Le(18 * mib)));
    loop(1, 0).resume();
    world.network.run_for(1s);
    EXPECT_EQ(node(1).worker_statuses()[0].waiting_bytes, 0U);
}

TEST_F(Workers, LocalTellsKeepTheirOrderWhenTheHandlerIsRegisteredBetweenThem) {
    start_workers();
    world[1].runtime->spend(150ms);
    run_on(1, 0, [&] {
        tell_numbers(1, worker(1), 0, 10);
        record(path, on_worker(1));
        tell_numbers(1, worker(1), 10, 20);
    });
    world.network.run_for(100ms);
    world[1].runtime->spend(150ms);
    run_on(1, 0, [&] { tell_numbers(1, worker(1), 20, 30); });
    EXPECT_EQ(seen[path], numbers_below(30)) << "the last ten go straight to the worker";
}

TEST_F(Workers, LocalTellsFollowAHandlerThatIsReplaced) {
    start_workers();
    const auto count_as = [this](const char* name) {
        return [this, name](const Delivery& delivery) { seen[name].emplace_back(delivery.text()); };
    };
    handlers["prefix"] = node(1).receive_prefix("/user/", count_as("prefix"), on_worker(1)).value();
    run_on(1, 0, [&] { tell_numbers(1, worker(1), 0, 1); });
    handlers["exact"] = node(1).receive(path, count_as("exact"), on_worker(2)).value();
    run_on(1, 0, [&] { tell_numbers(1, worker(1), 1, 2); });
    handlers.erase("exact");
    handlers["loop"] = node(1).receive(path, count_as("loop")).value();
    run_on(1, 0, [&] { tell_numbers(1, worker(1), 2, 3); });
    EXPECT_THAT(seen, testing::ElementsAre(testing::Pair("exact", testing::ElementsAre("1")),
                                           testing::Pair("loop", testing::ElementsAre("2")),
                                           testing::Pair("prefix", testing::ElementsAre("0"))));
}

TEST_F(Workers, LocalTellsWaitForAFullMailboxOnAnExecutor) {
    start_workers();
    record(path, MailboxOptions{.executor = context->get_executor(), .tells_max = 8});
    run_on(1, 0, [&] { tell_numbers(1, worker(1), 0, 100); });
    run_on(1, 0, [&] {
        EXPECT_EQ(node(1).tell(worker(1), text("refused")), TellResult::Full);
        node(1).async_tell(worker(1), text("100"), replies.token());
    });
    EXPECT_EQ(replies.ended, 0U);
    for (int step = 0; step < 50; ++step) {
        world.network.run_for(1ms);
        poll();
    }
    EXPECT_EQ(seen[path], numbers_below(101));
}

TEST_F(Workers, EveryWayToTellKeepsTheOrder) {
    start_workers();
    for (const std::size_t at : {0U, 1U}) {
        seen.clear();
        record(path, on_worker(1), at);
        const TellRoute route = node(1).route(world.address_of(at));
        run_on(1, 0, [&] {
            const std::array batch{Tell{.target_path = path, .payload = payload_of("4")}};
            node(1).tell(worker(at), text("0"));
            route.tell({.target_path = path, .payload = payload_of("1")});
            node(1).async_tell(worker(at), text("2"), replies.token());
            node(1).tell(worker(at), text("3"));
            route.tell_batch(batch);
            route.tell({.target_path = path, .payload = payload_of("5")});
            node(1).async_ask(worker(at), text("6"), 1s, asks.token());
            node(1).tell(world.address_of(at), {.target_path = path, .payload = payload_of("7")});
        });
        EXPECT_EQ(seen[path], numbers_below(8)) << "to node " << at;
    }
}

TEST_F(Workers, GatheredTellsOutliveTheirAddressesAndAFullQueueLosesNone) {
    start([](RemoteAdapterConfig& config) {
        config.daemon.workers = 1;
        small_queues(config);
    });
    const auto check = [this](const Delivery& delivery) {
        EXPECT_EQ(delivery.path(), "/user/" + std::string{delivery.text()});
        EXPECT_EQ(delivery.sender().path(), "/client/" + std::string{delivery.text()});
        EXPECT_EQ(delivery.manifest(), delivery.text().substr(0, 1));
        seen[path].emplace_back(delivery.text());
    };
    handlers[path] = node(0).receive_prefix("/user/", check).value();
    std::size_t told = 0;
    const auto fill = [&] {
        for (;; ++told) {
            const std::string number = std::to_string(told);
            const ActorAddress from = actor(1, "/client/" + number);
            const Tell message{.manifest = std::string_view{number}.substr(0, 1),
                               .payload = payload_of(number),
                               .sender_path = from.text()};
            if (node(1).tell(actor(0, "/user/" + number), message) != TellResult::Queued) return;
        }
    };
    for (int round = 0; round < 3; ++round) run_on(1, 0, fill);
    world.network.run_for(1s);
    EXPECT_GT(told, 3000U);
    // Each has a recipient of its own, so they have no order.
    std::ranges::sort(seen[path], {}, [](const std::string& number) { return std::stoul(number); });
    EXPECT_EQ(seen[path], numbers_below(told));
}

TEST_F(Workers, AsksTimersAndCoroutinesCompleteWhereTheyBegan) {
    start_workers();
    record(path, std::nullopt, 0);
    handlers["silent"] = node(0).receive("/user/silent", [](const Delivery&) {}).value();
    std::vector<std::string> steps;
    const auto note = [&](const std::string& step) {
        steps.push_back(loop(1, 2).in_runtime_thread() ? step : step + " elsewhere");
    };
    const auto converse = [&]() -> net::Task<> {
        const Tell question = text("?");
        const ActorAddress to = worker(0);
        const auto answer = co_await node(1).async_ask(to, question, 1s, boost::asio::use_awaitable);
        note(answer ? "coroutine" : answer.error().message());
    };
    run_on(1, 2, [&] {
        node(1).async_ask(worker(0), text("?"), 1s,
                          [&](const result<Answer>& answer) { note(answer ? "answer" : "error"); });
        node(1).async_ask(actor(0, "/user/silent"), text("?"), 300ms, [&](const result<Answer>& answer) {
            note(!answer && answer.error() == Errc::timed_out ? "timeout" : "no timeout");
        });
        node(1).call_after(200ms, [&] { note("timer"); }).detach();
    });
    boost::asio::co_spawn(loop(1, 2).executor(), converse(), boost::asio::detached);
    world.network.run_for(1s);
    EXPECT_THAT(steps, testing::ElementsAre("answer", "coroutine", "timer", "timeout"));
}

TEST_F(Workers, AnAnswerThatHasArrivedCountsAlthoughItsNodeEnds) {
    start_workers();
    record(path, std::nullopt, 0);
    loop(1, 0).post([&] {
        ask(1, 0);
        loop(1, 0).post([&] { loop(1, 0).pause(); });
    });
    world.network.run_for(100ms);
    world[0].kill();
    world.network.run_for(2s);
    loop(1, 0).resume();
    ASSERT_TRUE(wait_for(asks, 1));
    EXPECT_EQ(asks.succeeded, 1U);
}

TEST_F(Workers, TheWatchNoticeFollowsTheLastTellsToABusyWatcher) {
    start_workers();
    for (const std::size_t at : {0U, 1U}) {
        seen.clear();
        const auto slow = [&](const Delivery& delivery) {
            seen["watcher"].emplace_back(delivery.text());
            loop(at, 1).spend(1ms);
        };
        handlers["watcher"] = node(at).receive("/user/watcher", slow, on_worker(1)).value();
        const auto dies = [&](const Delivery&) {
            tell_numbers(1, actor(at, "/user/watcher"), 0, 100);
            handlers.erase(path);
        };
        handlers[path] = node(1).receive(path, dies, on_worker(0)).value();
        run_on(at, 1, [&] {
            handlers["watch"] = node(at).watch(worker(1), [&](ActorFate) {
                seen["watcher"].emplace_back(loop(at, 1).in_runtime_thread() ? "100" : "elsewhere");
            });
        });
        tell(0, 1, 1);
        world.network.run_for(1s);
        EXPECT_EQ(seen["watcher"], numbers_below(101)) << "on node " << at;
    }
}

TEST_F(Workers, AStuckOneIsExportedAndFailsAfterItsTimeout) {
    start([](RemoteAdapterConfig& config) {
        config.daemon.workers = 2;
        config.daemon.worker_timeout = 5s;
    });
    loop(1, 1).pause();
    world.network.run_for(3s);
    EXPECT_EQ(metric(1, "node.workers.stuck"), 1);
    EXPECT_FALSE(node(1).worker_statuses()[1].has_failed);
    world.network.run_for(3s);
    EXPECT_TRUE(node(1).worker_statuses()[1].has_failed);
    EXPECT_FALSE(node(1).worker_statuses()[0].has_failed);
    EXPECT_EQ(logged(1, "node.worker.failed", "worker"), "1");
    loop(1, 1).resume();
    world.network.run_for(1s);
    EXPECT_EQ(metric(1, "node.workers.stuck"), 0);
    EXPECT_FALSE(node(1).worker_statuses()[1].has_failed);
}

TEST_F(Workers, AFrozenProcessHasNoStuckOne) {
    start_workers();
    world[1].runtime->pause();
    world.network.run_for(60s);
    world[1].runtime->resume();
    world.network.run_for(2s);
    EXPECT_EQ(logged(1, "node.worker.stuck", "worker"), "");
}

TEST_F(Workers, ALeaveWaitsForTheirTellsAndReplies) {
    start_workers();
    const auto slow = [this](const Delivery& delivery) {
        loop(1, 0).spend(10ms);
        delivery.reply(text("done"));
    };
    handlers[path] = node(1).receive(path, slow, on_worker(0)).value();
    ask(0, 1, 100);
    world.network.run_for(10ms);
    node(1).leave();
    ASSERT_TRUE(wait_for(asks, 100));
    EXPECT_EQ(asks.succeeded, 100U) << asks.last_error;
    ASSERT_TRUE(world.run_until([&] { return world[1].stopped.has_value(); }));
    run_on(1, 0, [&] { EXPECT_EQ(node(1).tell(worker(1), text("late")), TellResult::NoRoute); });
}

TEST_F(Workers, HandleEveryQueuedTellBeforeTheirNodeStops) {
    start_workers();
    int queued = 0;
    int handled = 0;
    const auto slow = [&](const Delivery&) {
        loop(1, 0).spend(1ms);
        ++handled;
        queued += node(1).tell(worker(1), {}) == TellResult::Queued ? 1 : 0;
    };
    handlers[path] = node(1).receive(path, slow, on_worker(0)).value();
    for (; queued < 20; ++queued) ASSERT_EQ(node(1).tell(worker(1), {}), TellResult::Queued);
    std::optional<int> missing;
    node(1).on_stopped([&](ShutdownReason) { missing = queued - handled; });
    node(1).leave();
    ASSERT_TRUE(world.run_until([&] { return missing.has_value(); }));
    EXPECT_EQ(missing, 0);
    EXPECT_EQ(metric(1, "node.mailbox.unfinished"), 0);
}

TEST_F(Workers, WithoutThemAStopWaitsForTheMailboxesOfTheLoop) {
    start_workers(0);
    const auto slow = [this](const Delivery&) {
        world[1].runtime->spend(1ms);
        seen[path].emplace_back();
    };
    handlers[path] = node(1).receive(path, slow, on_worker()).value();
    node(1).add_shutdown_task(ShutdownPhase::BeforeActorSystemTerminate, "last tells",
                              [this](UniqueFunction<void()> done) {
                                  tell_numbers(1, worker(1), 0, 500);
                                  done();
                              });
    std::optional<std::size_t> handled;
    node(1).on_stopped([&](ShutdownReason) { handled = seen[path].size(); });
    node(1).leave();
    ASSERT_TRUE(world.run_until([&] { return handled.has_value(); }));
    EXPECT_EQ(handled, 500U);
}

TEST_F(Workers, AStopThatCannotWaitForThemSaysSo) {
    start_workers();
    handlers[path] = node(1)
                         .receive(
                             path, [this](const Delivery&) { loop(1, 0).spend(1s); }, on_worker(0))
                         .value();
    tell_numbers(1, worker(1), 0, 1000);
    node(1).leave();
    ASSERT_TRUE(world.run_until([&] { return world[1].stopped.has_value(); }, 130s));
    EXPECT_EQ(metric(1, "node.mailbox.unfinished"), 1);
}

TEST_F(Workers, ASinkPlacesItsRecipientsOnThem) {
    struct Framework final : RemoteMessageSink {
        void deliver(std::string_view, std::string_view, const Slice&,
                     std::optional<std::string_view>) override {}
        void deliver_batch(std::span<const ReceivedTell> tells) override {
            for (const ReceivedTell& tell : tells) mailbox.put(Delivery::of(tell));
        }
        SinkMailbox mailbox;
    };
    start({}, 1);
    const auto framework = std::make_shared<Framework>();
    world.add_host();
    RemoteAdapterConfig config = world.config(1);
    config.daemon.sbr.reset();
    config.daemon.workers = 1;
    ClusterRemoteAdapter& hosted = *world.start(1, std::move(config), framework).node;
    const auto handler = [&](const Delivery& delivery) {
        EXPECT_TRUE(hosted.workers()[0]->in_runtime_thread());
        delivery.reply(text("done"));
    };
    framework->mailbox = hosted.dispatcher().make_mailbox("actor 7", handler, on_worker(0)).value();
    ask(0, 1, 100);
    ASSERT_TRUE(wait_for(asks, 100));
    EXPECT_EQ(asks.succeeded, 100U);
    framework->mailbox.end();
    ask(0, 1);
    ASSERT_TRUE(wait_for(asks, 101));
    EXPECT_EQ(asks.errors[Errc::not_found], 1U);
}

class CgroupQuota : public testing::Test {
public:
    ~CgroupQuota() override { std::filesystem::remove_all(root); }
    void write(const std::string& name, const std::string& content) const {
        std::filesystem::create_directories((root / name).parent_path());
        std::ofstream{root / name} << content;
    }
    std::filesystem::path root =
        std::filesystem::temp_directory_path() / ("muster-cgroup-" + std::to_string(getpid()));
};

TEST_F(CgroupQuota, IsTheLowestOnTheWayToTheTopRoundedUp) {
    EXPECT_EQ(cgroup_cpus(root), std::nullopt);
    write("proc/self/cgroup", "0::/pods/one\n");
    write("sys/fs/cgroup/pods/one/cpu.max", "max 100000\n");
    EXPECT_EQ(cgroup_cpus(root), std::nullopt);
    write("sys/fs/cgroup/pods/cpu.max", "250000 100000\n");
    write("sys/fs/cgroup/cpu.max", "800000 100000\n");
    EXPECT_EQ(cgroup_cpus(root), 3U);
}

TEST_F(CgroupQuota, IsFoundWhereverItsHierarchyIsMounted) {
    write("proc/self/mountinfo",
          "30 25 0:26 /docker/a /sys/fs/cgroup/cpuset ro - cgroup cgroup rw,cpuset\n"
          "31 25 0:27 /docker/a /sys/fs/cgroup/cpuacct,cpu ro master:9 - cgroup cgroup rw,cpu,cpuacct\n"
          "32 25 0:28 / /mnt/unified rw - cgroup2 none rw\nnonsense\n");
    write("proc/self/cgroup", "4:cpu,cpuacct:/docker/a/inner\n");
    write("sys/fs/cgroup/cpuacct,cpu/inner/cpu.cfs_period_us", "100000\n");
    write("sys/fs/cgroup/cpuacct,cpu/inner/cpu.cfs_quota_us", "400000\n");
    EXPECT_EQ(cgroup_cpus(root), 4U);
    write("proc/self/cgroup", "0::/\n");
    write("mnt/unified/cpu.max", "200000 100000\n");
    EXPECT_EQ(cgroup_cpus(root), 2U);
}

TEST_F(CgroupQuota, IsReadFromVersion1InAContainer) {
    write("proc/self/cgroup", "5:cpuset:/docker/a\n4:cpu,cpuacct:/docker/a\nnonsense\n");
    write("sys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us", "100000\n");
    write("sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us", "-1\n");
    EXPECT_EQ(cgroup_cpus(root), std::nullopt);
    write("sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us", "400000\n");
    EXPECT_EQ(cgroup_cpus(root), 4U);
}

TEST_F(Workers, AskOtherRecipientsWhileAStreamKeepsTheQueueFull) {
    start_workers();
    for (const std::size_t at : {0U, 1U}) {
        const std::string echo = "/user/echo" + std::to_string(at);
        const std::string stream = "/user/stream" + std::to_string(at);
        record(echo, std::nullopt, at);
        record(stream, std::nullopt, at);
        Outcomes others;
        Outcomes own;
        Outcomes waited;
        run_on(0, 0, [&] {
            for (const std::size_t bytes : {4000U, 1U})
                while (node(0).tell(actor(at, stream), text(std::string(bytes, 's'))) == TellResult::Queued)
                    continue;
            node(0).async_tell(actor(at, stream), text("last"), waited.token());
            node(0).async_ask(actor(at, stream), text("behind it"), 1h, own.token());
            for (int i = 0; i < 100; ++i) node(0).async_ask(actor(at, echo), text("?"), 1h, others.token());
        });
        ASSERT_TRUE(wait_for(others, 100) && wait_for(own, 1) && wait_for(waited, 1)) << at;
        world.network.run_for(1s);
        EXPECT_EQ(others.succeeded, 100U) << at << ": " << others.last_error;
        EXPECT_EQ(own.succeeded, 1U) << at << ": " << own.last_error;
        EXPECT_EQ(seen[stream].back(), "behind it") << at;
    }
}

} // namespace
} // namespace muster::test
