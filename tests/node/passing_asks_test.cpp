// SPDX-License-Identifier: Apache-2.0
/// Asks beside the backlog of an overloaded mailbox.
#include <array>
#include <boost/asio/io_context.hpp>
#include <gtest/gtest.h>
#include <map>
#include <muster/sim/world.hpp>
#include <random>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

/// Node 0 has the mailbox /store, which is full with 200 tells and needs 1 ms for each. Node 1 streams.
/// Each message has its number among those of its sender.
class AsksBesideABacklog : public testing::Test {
protected:
    static constexpr std::size_t kib = 1024;

    AsksBesideABacklog() {
        options.links.delay.min = options.links.delay.max = 1ms;
        options.config.daemon.workers = 1;
        options.config.transport.association_bytes_max = 256 * kib;
        options.config.daemon.waiting_reply_bytes_max =
            600 * kib; // so that a few large replies pause a sender
    }
    void start(const MailboxOptions& mailbox = {.tells_max = 200, .worker = 0}) {
        world.emplace(options).start_all();
        ASSERT_TRUE(world->run_until_agreed(30s));
        const auto work = [this, is_on_worker = mailbox.worker.has_value()](const Delivery& message) {
            if (is_on_worker) dynamic_cast<sim::Runtime&>(*node(0).workers()[0]).spend(call_time);
            const int number = std::stoi(std::string{message.text()});
            out_of_order += number == handled_of[message.from()->address()]++ ? 0 : 1;
            ++(message.is_question() ? handled_asks : handled_tells);
            if (message.is_question()) static_cast<void>(message.reply(text(reply)));
        };
        registration = node(0).receive("/store", work, mailbox).value();
        world->run_for(1s);
    }
    void start_overloaded() {
        start();
        stream();
        world->run_for(1s);
        ASSERT_GT(accepted_tells - handled_tells, 200);
    }
    /// Also full with 200 tells, but the bound in tells is far away. So it takes a whole burst.
    static MailboxOptions limited_in_bytes() {
        return {.tells_max = 10'000, .bytes_max = 140 * kib, .worker = 0};
    }
    Node& node(std::size_t index) { return *(*world)[index].node; }
    std::string next_of(std::size_t from) { return std::to_string(sent[from]) + std::string(500, ' '); }
    void tell(std::size_t from) {
        if (node(from).tell(node(0).actor("/store"), text(next_of(from))) != TellResult::Queued) return;
        ++sent[from];
        ++accepted_tells;
    }
    void ask(std::size_t from, std::chrono::milliseconds timeout = 10s) {
        node(from).async_ask(node(0).actor("/store"), text(next_of(from)), timeout,
                             [this, began = world->now()](const result<Answer>& answer) {
                                 ++(answer ? answered : failed);
                                 longest_ask = std::max(longest_ask, world->now() - began);
                             });
        ++sent[from];
    }
    void stream() {
        if (!streams) return;
        tell(1);
        tell(1);
        world->after(1ms, [this] { stream(); });
    }
    void ask_regularly(std::size_t from, int count) {
        for (int i = 0; i < count; ++i, world->run_for(20ms)) ask(from);
    }

    /// A client that asks again after each reply.
    void keep_asking(std::size_t from, std::chrono::milliseconds timeout) {
        if (!(*world)[from].running()) return;
        const auto again = [this, from, timeout, began = world->now()](const result<Answer>& answer) {
            ++(answer ? answered : failed);
            longest_ask = std::max(longest_ask, world->now() - began);
            if (answer) keep_asking(from, timeout);
        };
        node(from).async_ask(node(0).actor("/store"), text(next_of(from)), timeout, again);
        ++sent[from];
    }

    sim::WorldOptions options{.nodes = 4, .check = false};
    Duration call_time = 1ms;
    std::string reply = "done";
    bool streams = true;
    std::map<std::size_t, int> sent;
    std::map<Address, int> handled_of;
    int accepted_tells = 0;
    int handled_tells = 0;
    int handled_asks = 0;
    int out_of_order = 0;
    int answered = 0;
    int failed = 0;
    Duration longest_ask{};
    boost::asio::io_context executor;
    std::optional<sim::World> world;
    Registration registration;
};

TEST_F(AsksBesideABacklog, AreAnsweredWithinAFewCalls) {
    start_overloaded();
    ask_regularly(2, 50);
    EXPECT_EQ(answered, 50);
    EXPECT_LT(longest_ask, 10ms);
}

TEST_F(AsksBesideABacklog, PassAlthoughAnEarlierAskOfTheirSenderWaits) {
    start_overloaded();
    for (int i = 0; i < 10; ++i) ask(2);
    world->run_for(50ms);
    EXPECT_EQ(answered, 10);
    EXPECT_EQ(out_of_order, 0);
}

TEST_F(AsksBesideABacklog, WaitForAnEarlierTellOfTheirSenderAndPassOnceThatIsHandled) {
    start_overloaded();
    tell(2);
    ask_regularly(2, 5);
    EXPECT_EQ(answered, 0) << "the tell passes no other tell";
    ask_regularly(2, 50);
    longest_ask = {};
    ask_regularly(2, 5);
    EXPECT_EQ(answered, 60);
    EXPECT_LT(longest_ask, 10ms);
    EXPECT_EQ(out_of_order, 0);
}

TEST_F(AsksBesideABacklog, DoNotPassIfTheirSenderHasMuchWaiting) {
    start({.executor = executor.get_executor(), .tells_max = 200});
    for (int i = 0; i < 300; ++i) tell(1);
    world->run_for(200ms);
    for (int i = 0; i < 300; ++i) ask(2);
    world->run_for(200ms);
    while (handled_tells < 280) ASSERT_EQ(executor.poll_one(), 1U);
    EXPECT_EQ(handled_asks, 0);
}

TEST_F(AsksBesideABacklog, LeaveThreeOfFourCallsToTheBacklog) {
    start_overloaded();
    const int tells_before = handled_tells;
    for (int step = 0; step < 1000; ++step, world->run_for(1ms))
        for (const std::size_t from : {2U, 3U})
            if (sent[from] - handled_of[node(from).address()] < 10) ask(from);
    EXPECT_NEAR(handled_asks, 250, 5);
    EXPECT_NEAR(handled_tells - tells_before, 750, 5);
    EXPECT_NEAR(sent[2], sent[3], 1) << "the senders take turns";
}

TEST_F(AsksBesideABacklog, GetOneOfSixteenCallsInTheLongRunIfTheyHaveTime) {
    start_overloaded();
    for (int client = 0; client < 5; ++client) keep_asking(2, 10s);
    world->run_for(2s);
    const int asks_before = handled_asks;
    world->run_for(1600ms);
    EXPECT_NEAR(handled_asks - asks_before, 100, 3);
}

TEST_F(AsksBesideABacklog, GetMoreCallsIfTheyWouldWaitForAThirdOfTheirTimeout) {
    start_overloaded();
    for (int client = 0; client < 20; ++client) keep_asking(2, 450ms); // 20 early passes take 320 ms
    world->run_for(3s);
    longest_ask = {};
    world->run_for(1s);
    EXPECT_EQ(failed, 0);
    EXPECT_GE(longest_ask, 146ms); // the last pass before 150 ms
    EXPECT_LT(longest_ask, 240ms);
}

TEST_F(AsksBesideABacklog, AreNotDelayedIfTheirTimeoutIsOnlyAFewCalls) {
    start_overloaded();
    keep_asking(3, 10s); // uses up the early passes
    world->run_for(3s);
    world->power_off(3);
    world->run_for(50ms); // its last ask passes
    call_time = 20ms;
    world->run_for(100ms);
    answered = failed = 0;
    for (int i = 0; i < 100; ++i, world->run_for(101ms)) ask(2, 85ms);
    world->run_for(1s);
    EXPECT_EQ(answered, 100);
}

TEST_F(AsksBesideABacklog, LetAMailboxCatchUpAfterAPause) {
    start(limited_in_bytes());
    call_time = 500ms;
    tell(1);
    world->run_for(10ms);
    call_time = 1ms;
    for (int client = 0; client < 5; ++client) keep_asking(2, 10s);
    for (int step = 0; step < 2000; ++step, world->run_for(5ms)) // 80 % of the handler's time
        for (int i = 0; i < 4; ++i) tell(1);
    EXPECT_EQ(accepted_tells, 8001);
    EXPECT_LT(accepted_tells - handled_tells, 200);
    EXPECT_EQ(failed, 0);
}

TEST_F(AsksBesideABacklog, GetOnlyOneOfSixteenCallsDuringALeaveHoweverLongTheyHaveWaited) {
    options.config.transport.association_bytes_max = 4096 * kib;
    start(limited_in_bytes());
    for (int step = 0; step < 60; ++step, world->run_for(5ms))
        for (int i = 0; i < 100; ++i) tell(1);
    for (int client = 0; client < 10; ++client) keep_asking(0, 240ms); // a leave pauses other nodes
    world->run_for(2s);
    node(0).leave();
    world->run_for(500ms);
    const int asks_before = handled_asks;
    world->run_for(1600ms);
    ASSERT_GT(accepted_tells - handled_tells, 200);
    EXPECT_NEAR(handled_asks - asks_before, 100, 3);
}

TEST_F(AsksBesideABacklog, KeepTheirPlaceInThePriorityLane) {
    start({.executor = executor.get_executor(), .tells_max = 200});
    for (int i = 0; i < 200; ++i)
        ASSERT_EQ(node(1).tell(node(0).actor("/store"),
                               {.payload = payload_of(std::to_string(i)), .priority = true}),
                  TellResult::Queued);
    world->run_for(200ms);
    node(2).async_ask(node(0).actor("/store"), {.payload = payload_of("0"), .priority = true}, 10s,
                      [](const result<Answer>&) {});
    world->run_for(200ms);
    while (handled_asks == 0) ASSERT_EQ(executor.poll_one(), 1U);
    EXPECT_EQ(handled_tells, 200);
}

TEST_F(AsksBesideABacklog, DoNotEndTheFlushOfALeaveBeforeTheEarlierTells) {
    call_time = 50ms;
    start();
    for (int part = 0; part < 8; ++part, world->run_for(10ms))
        for (int i = 0; i < 50; ++i) tell(1);
    ASSERT_EQ(accepted_tells, 400);
    std::optional<int> handled_at_removal;
    node(0).on_member_removed([&] { handled_at_removal = handled_tells; });
    node(0).leave();
    world->run_for(1s);
    for (int i = 0; i < 20; ++i) ask(2);
    world->run_for(5s);
    EXPECT_EQ(answered, 20);
    ASSERT_TRUE(world->run_until([&] { return handled_at_removal.has_value(); }, 60s));
    EXPECT_EQ(handled_at_removal, 400);
}

TEST_F(AsksBesideABacklog, AreNeitherDroppedNorFailedAgainWhenTheHandlerEnds) {
    start({.executor = executor.get_executor(), .tells_max = 200});
    for (int i = 0; i < 300; ++i) tell(1);
    world->run_for(100ms);
    ask(2);
    world->run_for(100ms);
    executor.poll_one();
    ASSERT_EQ(handled_asks, 1);
    registration.end();
    world->run_for(100ms);
    EXPECT_EQ(answered, 1);
    EXPECT_EQ((*world)[0].runtime->metrics().value("node.mailbox.dropped.ended"), 300 - handled_tells);
}

TEST_F(AsksBesideABacklog, KeepTheirOrderIfTheirSenderWasPausedBeforeTheOverload) {
    options.config.daemon.sbr.reset();
    reply.assign(100 * kib, 'r');
    start({.executor = executor.get_executor(), .tells_max = 200});
    const auto run_jobs = [this](int count) {
        for (int i = 0; i < count; ++i, executor.restart()) executor.poll_one();
    };
    for (int i = 0; i < 8; ++i) ask(2);
    world->run_for(20ms);
    for (int i = 0; i < 40; ++i) tell(1);
    world->run_for(20ms);
    for (int i = 0; i < 2; ++i) ask(2);
    world->run_for(20ms);
    run_jobs(1); // pauses node 2 for its replies, and skips some of its asks
    ASSERT_LT(handled_asks, 8);
    for (int i = 0; i < 400; ++i) tell(1);
    world->partition({2});
    world->run_for(100ms);
    run_jobs(4); // skips the last two during the overload
    world->heal();
    for (int step = 0; step < 100; ++step, run_jobs(1)) world->run_for(100ms);
    EXPECT_EQ(handled_asks, 10);
    EXPECT_EQ(out_of_order, 0);
}

/// The large replies fill the queue to the asker, which pauses that sender in the mailbox.
TEST_F(AsksBesideABacklog, KeepTheOrderOfEachSenderAmongTellsAndPauses) {
    reply.assign(100 * kib, 'r');
    start_overloaded();
    std::mt19937 random{1};
    for (int step = 0; step < 600; ++step, world->run_for(1ms * (random() % 8))) {
        const std::size_t from = 2 + random() % 2;
        if (random() % 50 == 0) tell(from);
        for (auto count = random() % 20 == 0 ? 6 : random() % 2; count != 0; --count) ask(from);
        if (step % 100 == 0) world->links().cut(std::array{world->host(0)}, std::array{world->host(from)});
        if (step % 100 == 30) world->links().heal();
    }
    streams = false;
    world->run_for(10s);
    EXPECT_EQ(out_of_order, 0);
    EXPECT_EQ(failed, 0);
    EXPECT_EQ(handled_tells, accepted_tells);
    EXPECT_EQ(handled_asks + handled_tells, sent[1] + sent[2] + sent[3]);
    EXPECT_GT((*world)[0].runtime->metrics().value("node.replies.waited"), 0);
}

} // namespace
} // namespace muster::test
