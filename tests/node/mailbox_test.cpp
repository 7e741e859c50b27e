// SPDX-License-Identifier: Apache-2.0
/// Handlers behind a mailbox. Their executor runs only when a test polls it.
#include "lane_holds.hpp"
#include "node_pair.hpp"
#include <gmock/gmock.h>
#include <stdexcept>

namespace muster::test {
namespace {

class Mailboxes : public NodePair {
public:
    MailboxOptions options(std::size_t tells_max = 8) const {
        return {.executor = context->get_executor(), .tells_max = tells_max};
    }
    Dispatcher::Handler recorder() {
        return [this](const Delivery& delivery) {
            seen.emplace_back(delivery.text());
            delivery.reply(text("done"));
        };
    }
    Registration record(MailboxOptions mailbox) {
        return node(1).receive(path, recorder(), std::move(mailbox)).value();
    }
    bool poll_until_seen(std::size_t count) {
        for (int step = 0; step < 1000 && seen.size() < count; ++step) {
            world.network.run_for(10ms);
            poll();
        }
        return seen.size() == count;
    }
    /// Whether a new tell to another recipient on node 1 arrives.
    bool lane_is_open(std::size_t from, bool priority = false) {
        const std::string probe = "/user/probe" + std::to_string(++probes);
        bool arrived = false;
        const auto handler = node(1).receive(probe, [&](const Delivery&) { arrived = true; }).value();
        node(from).tell(world.address_of(1), {.target_path = probe, .priority = priority});
        return world.run_until([&] { return arrived; }, 1s);
    }
    /// From now on a full mailbox of node 1 holds the whole lane from that node.
    void fall_back_to_lane_holds(std::size_t from) {
        held_paths.push_back(use_up_held_paths(world.network, node(from), node(1)));
    }
    std::vector<std::vector<std::shared_ptr<void>>> held_paths;
    std::vector<std::string> seen;
    int probes = 0;
};

TEST_F(Mailboxes, RefuseOptionsOutOfRange) {
    Dispatcher dispatcher;
    std::vector<MailboxOptions> bad(4, options());
    bad[0].executor = {};
    bad[1].tells_max = 0;
    bad[2].bytes_max = 0;
    bad[3].executor_timeout = 0s;
    for (const auto& mailbox : bad)
        EXPECT_EQ(dispatcher.receive(path, recorder(), mailbox).error().code, Errc::invalid_argument);
    EXPECT_FALSE(dispatcher.receive(path, nullptr, options()));
    EXPECT_EQ(dispatcher.handlers(), 0U);
}

TEST_F(Mailboxes, ShowTheWholeTellOnTheExecutor) {
    start();
    Slice kept;
    const auto check = [&](const Delivery& delivery) {
        EXPECT_TRUE(context->get_executor().running_in_this_thread());
        EXPECT_EQ(delivery.path(), path);
        EXPECT_EQ(delivery.manifest(), "m");
        EXPECT_EQ(Slice{delivery.trace_context()}.text(), "trace");
        EXPECT_EQ(*delivery.from(), node(0).unique_address());
        EXPECT_EQ(delivery.sender().node(), world.address_of(0));
        kept = delivery.retain();
        delivery.reply(text("done"));
    };
    const auto handler = node(1).receive(path, check, options()).value();
    node(0).async_ask(worker(1),
                      {.manifest = "m", .payload = payload_of("body"), .trace_context = payload_of("trace")},
                      1h, asks.token());
    EXPECT_FALSE(wait_for(asks, 1, 1s));
    poll();
    ASSERT_TRUE(wait_for(asks, 1));
    EXPECT_EQ(asks.succeeded, 1U);
    EXPECT_EQ(kept.text(), "body");
}

TEST_F(Mailboxes, PauseTheLaneWithinOneBatchAndLoseNothing) {
    start();
    const auto handler = record(options());
    for (const std::size_t from : {0U, 1U}) {
        fall_back_to_lane_holds(from);
        seen.clear();
        tell(from, 1, 500);
        world.network.run_for(1s);
        poll();
        EXPECT_GE(seen.size(), 8U);
        EXPECT_LE(seen.size(), 8U + 16) << "from node " << from;
        ASSERT_TRUE(poll_until_seen(500));
        for (std::size_t i = 0; i < seen.size(); ++i) ASSERT_EQ(seen[i], std::to_string(i));
    }
    EXPECT_GT(metric(1, "node.mailbox.paused"), 0);
}

TEST_F(Mailboxes, PauseNeitherOtherPeersNorOtherLanes) {
    start({}, 3);
    fall_back_to_lane_holds(0);
    const auto handler = record(options());
    const auto echo = node(0).receive(path, recorder()).value();
    tell(0, 1, 500);
    EXPECT_FALSE(lane_is_open(0));
    EXPECT_TRUE(lane_is_open(0, true));
    EXPECT_TRUE(lane_is_open(2));
    ask(1, 0);
    ASSERT_TRUE(wait_for(asks, 1, 1s));
    EXPECT_EQ(asks.succeeded, 1U);
}

TEST_F(Mailboxes, RejectCountsTheOverflowAndFailsItsAsksAtOnce) {
    start();
    MailboxOptions mailbox = options();
    mailbox.overflow = MailboxOverflow::Reject;
    const auto handler = record(mailbox);
    ask(0, 1, 100);
    ASSERT_TRUE(wait_for(asks, 92, 1s));
    EXPECT_EQ(asks.errors[Errc::limit_reached], 92U);
    EXPECT_EQ(metric(1, "node.mailbox.dropped.full"), 92);
    poll();
    ASSERT_TRUE(wait_for(asks, 100));
    EXPECT_EQ(asks.succeeded, 8U);
}

TEST_F(Mailboxes, WithoutAGateAcceptTheByteLimitAndTheReserve) {
    Dispatcher dispatcher;
    MailboxOptions mailbox = options(1000);
    mailbox.bytes_max = 30 * kib;
    mailbox.reserve_bytes_max = 20 * kib;
    const auto handler = dispatcher.receive(path, recorder(), mailbox).value();
    const Slice payload = Slice::copy_of(std::string(10 * kib, 'x'));
    for (int i = 0; i < 20; ++i) dispatcher.deliver(path, "m", payload, {});
    poll();
    EXPECT_EQ(seen.size(), 5U);
}

TEST_F(Mailboxes, CopyASmallPayloadAndShareALargeOne) {
    Dispatcher dispatcher;
    const auto handler = dispatcher.receive(path, recorder(), options()).value();
    const Slice buffer = Slice::copy_of(std::string(256 * kib, 'x'));
    dispatcher.deliver(path, "m", buffer.sub(0, 64), {});
    EXPECT_EQ(buffer.owner()->references(), 1U);
    dispatcher.deliver(path, "m", buffer, {});
    EXPECT_EQ(buffer.owner()->references(), 2U);
}

TEST_F(Mailboxes, CountAnExceptionFailItsAskAndGoOn) {
    start();
    const auto throws = [](const Delivery&) { throw std::runtime_error("disk full"); };
    const auto handler =
        node(1).receive(path, throws, {.executor = world[1].runtime->executor(), .tells_max = 1}).value();
    ask(0, 1, 50);
    ASSERT_TRUE(wait_for(asks, 50));
    EXPECT_EQ(asks.errors[Errc::closed], 50U);
    EXPECT_THAT(asks.last_error, testing::HasSubstr("disk full"));
    EXPECT_EQ(metric(1, "node.mailbox.handler_failed"), 50);
}

TEST_F(Mailboxes, AHandlerThatEndsItselfDropsTheRestAndOpensTheLane) {
    start();
    fall_back_to_lane_holds(0);
    Registration handler;
    handler = node(1)
                  .receive(
                      path, [&](const Delivery&) { handler.end(); }, options())
                  .value();
    ask(0, 1, 8);
    world.network.run_for(1s);
    EXPECT_FALSE(lane_is_open(0));
    poll();
    EXPECT_TRUE(lane_is_open(0));
    ASSERT_TRUE(wait_for(asks, 7, 1s));
    EXPECT_EQ(asks.errors[Errc::not_found], 7U);
    EXPECT_EQ(metric(1, "node.mailbox.dropped.ended"), 7);
}

TEST_F(Mailboxes, AnExecutorThatDiscardsItsWorkFailsEveryAsk) {
    start();
    const auto handler = record(options());
    ask(0, 1, 100);
    world.network.run_for(1s);
    context.reset();
    ASSERT_TRUE(wait_for(asks, 100, 1s));
    EXPECT_THAT(asks.last_error, testing::HasSubstr("executor has stopped"));
    EXPECT_EQ(metric(1, "node.mailbox.dropped.executor_stopped"), 100);
}

TEST_F(Mailboxes, AStoppedExecutorOpensTheLaneAfterItsTimeoutAndMayRunAgain) {
    start();
    fall_back_to_lane_holds(0);
    MailboxOptions mailbox = options();
    mailbox.executor_timeout = 3s;
    const auto handler = record(mailbox);
    context->stop();
    ask(0, 1, 100);
    EXPECT_FALSE(lane_is_open(0));
    world.network.run_for(6s);
    EXPECT_TRUE(lane_is_open(0));
    EXPECT_GE(asks.ended, 100U - 8 - 16);
    EXPECT_EQ(metric(1, "node.mailbox.dropped.executor_stopped"), static_cast<std::int64_t>(asks.ended));
    poll();
    ASSERT_TRUE(wait_for(asks, 100));
    tell(0, 1, 1);
    EXPECT_TRUE(poll_until_seen(seen.size() + 1));
}

TEST_F(Mailboxes, ASlowExecutorDoesNotCountAsStopped) {
    start();
    MailboxOptions mailbox = options(200);
    mailbox.executor_timeout = 3s;
    const auto handler = record(mailbox);
    tell(0, 1, 500);
    for (int i = 0; i < 10; ++i) {
        world.network.run_for(2s);
        context->poll_one();
    }
    EXPECT_TRUE(poll_until_seen(500));
}

TEST_F(Mailboxes, StillHandleTheirTellsAfterTheRuntimeIsGone) {
    start();
    const auto late = [&](const Delivery& delivery) {
        EXPECT_EQ(delivery.retain().text(), "?");
        EXPECT_EQ(delivery.sender().node(), world.address_of(0));
        EXPECT_EQ(delivery.reply(text("late")), TellResult::NoRoute);
        delivery.async_reply(text("late"), 1s, replies.token());
        throw std::runtime_error("nobody counts this");
    };
    const auto handler = node(1).receive(path, late, options()).value();
    for (int i = 0; i < 8; ++i)
        ASSERT_EQ(node(0).tell(worker(1), {.payload = payload_of("?"), .sender_path = path}),
                  TellResult::Queued);
    ask(0, 1); // expires, because it cannot be answered
    world.network.run_for(1s);
    world[1].kill();
    poll();
    EXPECT_EQ(replies.errors[Errc::closed], 8U);
}

} // namespace
} // namespace muster::test
