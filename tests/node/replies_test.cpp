// SPDX-License-Identifier: Apache-2.0
/// Replies that meet a full queue wait within bounds, or fail their asks with the cause.
#include "node_pair.hpp"
#include <algorithm>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/deferred.hpp>
#include <gmock/gmock.h>

namespace muster::test {
namespace {

class WaitingReplies : public NodePair {
public:
    Dispatcher::Handler replier() const {
        return [this](const Delivery& delivery) { delivery.reply(text(body)); };
    }
    /// The first reply that waits exceeds its peer's share, and so pauses that peer's asks.
    static void room_for_one_reply(RemoteAdapterConfig& config) {
        small_queues(config);
        config.daemon.waiting_reply_bytes_max = 100 * kib;
    }
    /// Node 0 asks `count` times, and is cut off before node 1 handles the first ask.
    Registration handle_while_cut(Dispatcher::Handler handler, std::size_t count) {
        auto registration =
            node(1)
                .receive(path, std::move(handler), {.executor = context->get_executor(), .tells_max = count})
                .value();
        ask(0, 1, count);
        world.network.run_for(1s);
        cut(0, 1);
        poll();
        return registration;
    }
    std::string body = std::string(64 * kib, 'x');
};

struct ReplyLoad {
    const char* name = "";
    bool typed = false;
    bool mailbox = false;
    bool to_self = false;
    std::size_t asks = 1000;
    std::size_t bytes = 64 * NodePair::kib;
    friend std::ostream& operator<<(std::ostream& out, const ReplyLoad& load) { return out << load.name; }
};

class ReplyBursts : public NodePair, public testing::WithParamInterface<ReplyLoad> {
public:
    Registration serve(std::size_t i) {
        const auto measure = [this, i] { peak = std::max(peak, metric(i, "node.replies.waiting_bytes")); };
        const auto plain = [this, measure](const Delivery& delivery) {
            delivery.reply(text(value.text));
            measure();
        };
        const auto of_values = [this, measure](const TextValue&) {
            measure();
            return value;
        };
        const auto receive = [&](auto... mailbox) {
            return GetParam().typed ? typed(i).receive<TextValue>(path, of_values, mailbox...)
                                    : node(i).receive(path, plain, mailbox...);
        };
        const MailboxOptions mailbox{.executor = world[i].runtime->executor(), .tells_max = 64};
        return (GetParam().mailbox ? receive(mailbox) : receive()).value();
    }
    TextValue value{std::string(GetParam().bytes, 'x')};
    std::int64_t peak = 0;
};

TEST_P(ReplyBursts, AreAnsweredInBothDirectionsWithinBoundedMemory) {
    const ReplyLoad load = GetParam();
    // A peer's asks stop only when its replies take half of the limit. The default limit
    // would have room for all of them.
    constexpr std::size_t share = 32 * mib;
    start([](RemoteAdapterConfig& config) { config.daemon.waiting_reply_bytes_max = 2 * share; });
    const std::array handlers{serve(0), serve(1)};
    for (const std::size_t from : {0U, 1U}) {
        const std::size_t to = load.to_self ? from : 1 - from;
        TypedNode asker = typed(from);
        if (!load.typed) ask(from, to, load.asks);
        for (std::size_t i = 0; load.typed && i < load.asks; ++i)
            asker.async_ask<TextValue>(worker(to), TextValue{}, 1h, asks.token());
    }
    ASSERT_TRUE(wait_for(asks, 2 * load.asks, 120s)) << asks.ended;
    EXPECT_EQ(asks.succeeded, 2 * load.asks) << asks.last_error;
    EXPECT_TRUE(load.to_self || metric(1, "node.replies.waited") > 0);
    EXPECT_LE(static_cast<std::size_t>(peak), share + (load.mailbox ? 1 : 16) * (load.bytes + kib));
    EXPECT_TRUE(world.run_until([&] { return metric(1, "node.replies.waiting_bytes") == 0; }, 1s));
}

INSTANTIATE_TEST_SUITE_P(
    Loads, ReplyBursts,
    testing::Values(ReplyLoad{.name = "Plain"}, ReplyLoad{.name = "Typed", .typed = true},
                    ReplyLoad{.name = "Mailbox", .mailbox = true},
                    ReplyLoad{.name = "TypedMailbox", .typed = true, .mailbox = true},
                    ReplyLoad{.name = "OwnNode", .to_self = true},
                    ReplyLoad{.name = "OwnMailbox", .mailbox = true, .to_self = true},
                    ReplyLoad{.name = "Many", .asks = 20'000, .bytes = 4 * NodePair::kib},
                    ReplyLoad{.name = "Large", .asks = 50, .bytes = 2 * NodePair::mib}),
    testing::PrintToStringParamName());

TEST_F(WaitingReplies, PriorityRepliesToPriorityAsksDoNotDeadlock) {
    start();
    const auto urgent = [&](const Delivery& delivery) {
        delivery.reply({.payload = payload_of(body), .priority = true});
    };
    const std::array handlers{node(0).receive(path, urgent).value(), node(1).receive(path, urgent).value()};
    for (std::size_t i = 0; i < 200; ++i)
        node(i % 2).async_ask(worker(1 - i % 2), {.priority = true}, 1h, asks.token());
    ASSERT_TRUE(wait_for(asks, 200));
    EXPECT_EQ(asks.succeeded, 200U);
}

TEST_F(WaitingReplies, AreNotOvertakenByALaterFailure) {
    start(small_queues);
    const auto twice = [&](const Delivery& delivery) {
        delivery.reply(text(body));
        delivery.fail("too late");
    };
    const auto handler = node(1).receive(path, twice).value();
    ask(0, 1, 50);
    ASSERT_TRUE(wait_for(asks, 50));
    EXPECT_EQ(asks.succeeded, 50U);
}

TEST_F(WaitingReplies, AReplyThatIsTooLargeFailsItsAskAtOnce) {
    start([](RemoteAdapterConfig& config) {
        config.transport.tell_bytes_max = config.transport.frame_bytes_max = mib;
    });
    body.resize(2 * mib);
    const auto handler = node(1).receive(path, replier()).value();
    ask(0, 1);
    ASSERT_TRUE(wait_for(asks, 1, 1s));
    EXPECT_EQ(asks.errors[Errc::too_large], 1U);
    EXPECT_EQ(metric(1, "node.replies.dropped.too_large"), 1);
}

TEST_F(WaitingReplies, BeyondTheMemoryLimitFailTheirAsksAtOnce) {
    start([](RemoteAdapterConfig& config) {
        small_queues(config);
        config.daemon.waiting_reply_bytes_max = 100 * kib;
    });
    const auto handler = node(1).receive(path, replier()).value();
    ask(0, 1, 100);
    ASSERT_TRUE(wait_for(asks, 100));
    const auto dropped = static_cast<std::size_t>(metric(1, "node.replies.dropped.full"));
    EXPECT_GT(dropped, 0U);
    EXPECT_EQ(asks.errors[Errc::limit_reached], dropped);
    EXPECT_EQ(asks.succeeded, 100 - dropped);
}

TEST_F(WaitingReplies, FailTheirAsksAtTheDeadline) {
    start([](RemoteAdapterConfig& config) {
        small_queues(config);
        config.daemon.reply_timeout = 100ms;
    });
    const auto handler = handle_while_cut(replier(), 10);
    for (int i = 0; i < 10; ++i) {
        world.network.run_for(101ms);
        poll();
    }
    // The queue takes four replies, and its express queue one more.
    EXPECT_EQ(metric(1, "node.replies.dropped.timed_out"), 5);
    EXPECT_EQ(metric(1, "node.replies.waiting_bytes"), 0);
    world.heal();
    ASSERT_TRUE(wait_for(asks, 10));
    EXPECT_EQ(asks.errors[Errc::timed_out], 5U) << "a reply that has timed out is not sent";
    EXPECT_EQ(asks.errors[Errc::timed_out] + asks.succeeded, 10U);
    EXPECT_THAT(asks.last_error, testing::HasSubstr("no room for the reply"));
}

TEST_F(WaitingReplies, PauseAMailboxOnlyForTheirOwnPeer) {
    start(room_for_one_reply, 3);
    const auto handler = handle_while_cut(replier(), 20);
    EXPECT_EQ(metric(1, "node.replies.waited"), 1);
    body = "short";
    ask(2, 1, 100);
    for (int i = 0; i < 100; ++i) {
        world.network.run_for(10ms);
        poll();
    }
    EXPECT_EQ(asks.succeeded, 100U);
    EXPECT_EQ(metric(1, "node.replies.waited"), 1);
}

TEST_F(WaitingReplies, AsyncReplyToPlainTellsWaitsInOrderInBothDirections) {
    start(small_queues);
    std::array<std::size_t, 2> next{};
    std::vector<Registration> handlers;
    for (const std::size_t i : {0U, 1U}) {
        const auto serve = [&, i](const Delivery& delivery) {
            if (delivery.payload().empty())
                return delivery.async_reply({.manifest = delivery.manifest(), .payload = payload_of(body)},
                                            10s, replies.token());
            EXPECT_EQ(delivery.manifest(), std::to_string(next.at(i)++));
        };
        handlers.push_back(node(i).receive(path, serve).value());
        for (int n = 0; n < 50; ++n)
            node(i).tell(worker(1 - i), {.manifest = std::to_string(n), .sender_path = path});
    }
    EXPECT_TRUE(world.run_until([&] { return next[0] + next[1] == 100 && replies.succeeded == 100; }));
    EXPECT_GT(metric(1, "node.replies.waited"), 0);
}

TEST_F(WaitingReplies, AsyncReplyReportsNoSenderCancellationAndItsDeadline) {
    start(small_queues);
    cut(0, 1);
    while (node(1).tell(worker(0), text(body)) == TellResult::Queued) {
    }
    boost::asio::cancellation_signal signal;
    node(1).async_reply(ActorAddress{}, text(body), 1s, replies.token());
    node(1).async_reply(worker(0), text(body), 1h,
                        boost::asio::bind_cancellation_slot(signal.slot(), replies.token()));
    node(1).async_reply(worker(0), text(body), 1s, replies.token());
    signal.emit(boost::asio::cancellation_type::terminal);
    EXPECT_FALSE(wait_for(replies, 3, 999ms));
    ASSERT_TRUE(wait_for(replies, 3, 10ms));
    for (const Errc code : {Errc::not_found, Errc::cancelled, Errc::timed_out})
        EXPECT_EQ(replies.errors[code], 1U);
}

TEST_F(WaitingReplies, ADeferredTypedReplyOutlivesItsDelivery) {
    start();
    UniqueFunction<void()> later;
    const auto defer = [&](const TextValue& value, const Delivery& delivery) {
        later = [this, reply = typed(1).async_reply(delivery, value, 1s, boost::asio::deferred)]() mutable {
            std::move(reply)(replies.token());
        };
    };
    const auto handler = typed(1).receive<TextValue>(path, defer).value();
    std::string answer;
    typed(0).async_ask<TextValue>(worker(1), TextValue{body}, 1h,
                                  [&](const result<TextValue>& got) { answer = got ? got->text : ""; });
    ASSERT_TRUE(world.run_until([&] { return static_cast<bool>(later); }));
    later();
    EXPECT_TRUE(world.run_until([&] { return answer == body; }));
    EXPECT_EQ(replies.succeeded, 1U);
}

TEST_F(WaitingReplies, AValueThatCannotBeEncodedFailsBothSides) {
    start();
    const TypedNode no_types{node(1), std::make_shared<wire::Codec>()};
    const auto serve = [&](const Delivery& delivery) {
        no_types.async_reply(delivery.sender(), TextValue{}, 1s, replies.token());
    };
    const auto handler = node(1).receive(path, serve).value();
    ask(0, 1);
    ASSERT_TRUE(wait_for(asks, 1, 1s));
    EXPECT_EQ(asks.errors[Errc::closed], 1U);
    EXPECT_EQ(replies.errors[Errc::not_found], 1U);
}

TEST_F(WaitingReplies, CompleteWhenTheRuntimeIsDestroyed) {
    start(small_queues);
    const auto handler = handle_while_cut(
        [&](const Delivery& delivery) { delivery.async_reply(text(body), 1h, replies.token()); }, 10);
    EXPECT_LT(replies.ended, 10U);
    world[1].kill();
    poll();
    EXPECT_EQ(replies.succeeded + replies.errors[Errc::closed], 10U);
}

TEST_F(WaitingReplies, AreSentBeforeTheTransportShutsDown) {
    start(small_queues);
    for (int i = 0; i < 20; ++i) node(1).async_reply(worker(0), text(body), 1h, replies.token());
    world[1].destroy_adapter();
    ASSERT_TRUE(world.run_until([&] { return world[1].stopped.has_value(); }, 1s));
    EXPECT_EQ(replies.succeeded, 20U);
    EXPECT_EQ(world[0].sink->count(), 20U);
}

TEST_F(WaitingReplies, DoNotExtendTheShutdownDeadline) {
    start(room_for_one_reply);
    const auto handler = handle_while_cut(replier(), 10);
    world.network.run_for(100ms); // the express queue takes the first reply that has waited
    poll();
    world[1].destroy_adapter();
    ASSERT_TRUE(world.run_until([&] { return world[1].stopped.has_value(); }, 3100ms));
    EXPECT_EQ(metric(1, "node.replies.dropped.stopped"), 1);
}

TEST_F(WaitingReplies, AreNotSentOnceTheShutdownHasFailedThem) {
    start(small_queues);
    node(1).async_reply(worker(0), text(body), 1h, replies.token()); // opens the lane
    world.network.run_for(100ms);
    world[0].runtime->pause();
    for (int i = 1; i < 20; ++i) node(1).async_reply(worker(0), text(body), 1h, replies.token());
    world[1].destroy_adapter();
    ASSERT_TRUE(wait_for(replies, 20, 3s));
    world[0].runtime->resume(); // the transport has a third of its time left
    ASSERT_TRUE(world.run_until([&] { return world[1].stopped.has_value(); }, 2s));
    EXPECT_GT(replies.errors[Errc::closed], 0U);
    EXPECT_EQ(world[0].sink->count(), replies.succeeded);
}

TEST_F(WaitingReplies, NeedAPositiveTimeout) {
    DaemonConfig config;
    config.reply_timeout = 0s;
    EXPECT_EQ(config.validate().error().subject, "setting reply-timeout");
}

class CachedAskRoutes : public NodePair {
public:
    Registration echo(std::size_t i) {
        return node(i).receive(path, [](const Delivery& ask) { ask.reply(text("!")); }).value();
    }
    void restart(std::size_t i) {
        world[i].node->daemon().leave();
        ASSERT_TRUE(world.run_until([&] { return world.agree(world.all_but(world[i])); }));
        world[i].kill();
        RemoteAdapterConfig config = world.config(i);
        config.daemon.sbr.reset();
        world.start(i, std::move(config));
        ASSERT_TRUE(world.run_until([&] { return world.agree({&world[0], world.nodes.back().get()}); }));
    }
};

TEST_F(CachedAskRoutes, LeadToAndFromTheNextIncarnationOfAPeer) {
    start();
    const ActorAddress kept = worker(1);
    std::array handlers{echo(0), echo(1)};
    ask(0, 1);
    ask(1, 0);
    ASSERT_TRUE(wait_for(asks, 2));
    restart(1);
    const std::size_t next = world.nodes.size() - 1;
    handlers[1] = echo(next);
    node(0).async_ask(kept, text("?"), 5s, asks.token());
    ask(next, 0);
    ASSERT_TRUE(wait_for(asks, 4));
    EXPECT_EQ(asks.succeeded, 4U) << asks.last_error;
}

TEST_F(CachedAskRoutes, DoNotKeepTheAssociationOfAPeerThatHasLeft) {
    start([](RemoteAdapterConfig& config) { config.transport.associations_max = 2; }, 3);
    const Registration handler = echo(0);
    ask(2, 0); // not a seed, which would be dialled again
    ASSERT_TRUE(wait_for(asks, 1));
    ASSERT_EQ(asks.succeeded, 1U);
    node(2).leave();
    world.network.run_for(60s);
    const Address other = Address::remote("akka.tcp", node(0).address().system, "10.9.9.9", 1);
    static_cast<void>(node(0).tell(other, text("?"))); // makes the full table look for unused associations
    world.network.run_for(1s);
    EXPECT_EQ(node(0).tell(other, text("?")), TellResult::Queued);
}

} // namespace
} // namespace muster::test
