// SPDX-License-Identifier: Apache-2.0
/// Tells that an I/O loop delivers itself, and their order with those that pass through the node's loop.
#include "net/io_loops.hpp"
#include "node/common/exit_deadline.hpp"
#include "node_pair.hpp"
#include <algorithm>

namespace muster::test {
namespace {

/// Replies to asks, and passes the other tells to a mailbox.
struct SinkOnIoLoops final : RemoteMessageSink {
    void deliver(std::string_view, std::string_view, const Slice&, std::optional<std::string_view>) override {
    }
    void deliver_batch(std::span<const ReceivedTell> tells) override {
        for (const ReceivedTell& tell : tells) {
            const Delivery delivery = Delivery::of(tell);
            paths.emplace_back(delivery.path());
            if (delivery.text() == "throws") throw std::runtime_error{"on purpose"};
            if (delivery.is_question())
                delivery.reply(text("done"));
            else
                mailbox.put(delivery);
        }
    }
    bool accepts_calls_on_io_loops() const noexcept override { return accepts; }

    bool accepts = true;
    std::vector<std::string> paths;
    SinkMailbox mailbox;
};

/// Node 0 sends, and node 1 receives. Each has three I/O loops and two workers.
class DirectDelivery : public NodePair {
public:
    using Texts = std::vector<std::string>;
    static constexpr std::size_t loop_count = 3;
    /// Too short for a suspicion, or for an I/O loop to count as stalled.
    static constexpr Duration stall_time = 40ms;
    static constexpr Duration way_time = 10ms;

    static void with_loops(RemoteAdapterConfig& config) {
        config.transport.io_loops = loop_count;
        config.daemon.workers = 2;
    }
    void start_pair(const Configure& more = {}) {
        start([&](RemoteAdapterConfig& config) {
            with_loops(config);
            if (more) more(config);
        });
        // The sessions of both directions then exist.
        record("/user/warm-up", std::nullopt);
        node(0).async_ask(at("/user/warm-up"), text("?"), 1s, replies.token());
        ASSERT_TRUE(wait_for(replies, 1));
        seen.clear();
    }
    void start_pair_with(std::shared_ptr<RemoteMessageSink> sink) {
        world.add_host();
        world.add_host();
        world.start(0);
        RemoteAdapterConfig config = world.config(1);
        with_loops(config);
        world.start(1, config, std::move(sink));
        ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
    }

    ActorAddress at(std::string_view name, std::size_t index = 1) const {
        return ActorAddress::of(world.address_of(index), name).value();
    }
    Dispatcher::Handler recorder() {
        return [this](const Delivery& delivery) {
            seen.emplace_back(delivery.text());
            if (delivery.is_question()) delivery.reply(text("done"));
        };
    }
    void record(const std::string& name, const std::optional<MailboxOptions>& mailbox) {
        handlers.erase(name);
        handlers[name] =
            (mailbox ? node(1).receive(name, recorder(), *mailbox) : node(1).receive(name, recorder()))
                .value();
    }
    /// Returns when the tell has arrived at its I/O loop.
    void send(std::string_view name, std::string_view content) {
        ASSERT_EQ(node(0).tell(at(name), text(content)), TellResult::Queued);
        world.network.run_for(way_time / 2);
    }
    static void stall(net::Runtime& loop, Duration time = stall_time) {
        loop.post([&loop, time] { dynamic_cast<sim::Runtime&>(loop).spend(time); });
    }
    void stall_node_loop() {
        stall(*world[1].runtime);
        world.network.run_for(1us);
    }
    net::Runtime& io_loop(std::size_t index) { return *net::io_loop_of(*world[1].runtime, index).value(); }
    void stall_io_loops(Duration time = stall_time) {
        for (std::size_t index = 0; index < loop_count; ++index) stall(io_loop(index), time);
    }
    /// Its notice is recorded as "notice".
    void watch_from_worker(const ActorAddress& actor) {
        node(1).workers()[0]->post([this, actor] {
            handlers["watch"] = node(1).watch(actor, [this](ActorFate) { seen.emplace_back("notice"); });
        });
        world.network.run_for(1s);
    }
    /// Sends numbered tells of 1 KiB for a second, as far as the queue accepts them.
    std::size_t flood(std::size_t first = 0) {
        std::size_t next = first;
        for (int round = 0; round < 100; ++round) {
            while (next < first + 20'000 &&
                   node(0).tell(worker(1), text(numbered(next))) == TellResult::Queued)
                ++next;
            world.network.run_for(10ms);
        }
        return next;
    }
    static std::string numbered(std::size_t number) { return std::to_string(number).append(kib, ' '); }
    void expect_numbers_below(std::size_t end) {
        ASSERT_EQ(seen.size(), end);
        for (std::size_t number = 0; number < end; ++number)
            ASSERT_TRUE(seen[number] == numbered(number)) << number;
    }

    Texts seen;
    std::map<std::string, Registration> handlers;
};

TEST_F(DirectDelivery, ATellForAWorkerOrAnExecutorPassesAStalledNodeLoop) {
    start_pair();
    record("/user/loop", std::nullopt);
    record("/user/worker", on_worker(0));
    record("/user/executor", MailboxOptions{.executor = context->get_executor()});
    stall_node_loop();

    send("/user/loop", "loop");
    send("/user/worker", "worker");
    send("/user/executor", "executor");
    poll();
    EXPECT_EQ(seen, (Texts{"worker", "executor"}));
    world.network.run_for(stall_time);
    EXPECT_EQ(seen, (Texts{"worker", "executor", "loop"}));
}

TEST_F(DirectDelivery, AReplyToAWorkersAskPassesAStalledNodeLoop) {
    start_pair();
    const Registration echo = node(0).receive(path, recorder()).value();
    stall_node_loop();
    node(1).workers()[1]->post([this] { ask(1, 0); });
    world.network.run_for(way_time);
    EXPECT_EQ(asks.succeeded, 1U);
}

TEST_F(DirectDelivery, AHandlerThatIsAddedLateGetsTheDetouredTellFirst) {
    start_pair();
    stall_node_loop();
    send(path, "first");
    record(path, on_worker(0));
    send(path, "second");
    world.network.run_for(stall_time);
    EXPECT_EQ(seen, (Texts{"first", "second"}));

    stall_node_loop();
    send(path, "direct again");
    EXPECT_EQ(seen.back(), "direct again");
}

TEST_F(DirectDelivery, AHandlerThatMovesToAWorkerGetsTheDetouredTellFirst) {
    start_pair();
    record(path, std::nullopt);
    stall_node_loop();
    send(path, "first");
    record(path, on_worker(0));
    send(path, "second");
    world.network.run_for(stall_time);
    EXPECT_EQ(seen, (Texts{"first", "second"}));
}

TEST_F(DirectDelivery, APrefixThatInheritsAPathGetsTheDetouredTellFirst) {
    start_pair();
    const Registration prefix = node(1).receive_prefix("/user/", recorder(), on_worker(0)).value();
    record(path, std::nullopt);
    stall_node_loop();
    send(path, "first");
    handlers.erase(path);
    send(path, "second");
    world.network.run_for(stall_time);
    EXPECT_EQ(seen, (Texts{"first", "second"}));
}

TEST_F(DirectDelivery, AWatchNoticeFollowsTheLastTellOfItsActor) {
    start_pair();
    record(path, on_worker(0));
    handlers["dying"] = node(0).receive("/user/dying", [](const Delivery&) {}).value();
    watch_from_worker(at("/user/dying", 0));

    stall_io_loops(); // so that both arrive in one iteration
    send(path, "last");
    handlers.erase("dying");
    world.network.run_for(1s);
    EXPECT_EQ(seen, (Texts{"last", "notice"}));
}

TEST_F(DirectDelivery, ATellThatStopsAnActorFollowsTheWatchBeforeIt) {
    start_pair();
    handlers[path] = node(1)
                         .receive(
                             path, [this](const Delivery&) { handlers.erase(path); }, on_worker(0))
                         .value();
    std::optional<ActorFate> fate;
    stall_node_loop();
    const Registration watch = node(0).watch(worker(1), [&](ActorFate told) { fate = told; });
    world.network.run_for(way_time);
    send(path, "stop");
    world.network.run_for(1s);
    EXPECT_EQ(fate, ActorFate::Ended);
}

TEST_F(DirectDelivery, NoTellFollowsTheNoticeThatItsNodeWasRemoved) {
    start_pair();
    record(path, on_worker(0));
    handlers["living"] = node(0).receive("/user/living", [](const Delivery&) {}).value();
    watch_from_worker(at("/user/living", 0));

    // The I/O loops are always behind, and have tells of node 0 to read when they learn of its removal.
    node(1).down(world.address_of(0));
    for (int round = 0; round < 500; ++round) {
        stall_io_loops(19ms);
        for (int i = 0; i < 4; ++i) {
            static_cast<void>(node(0).tell(worker(1), text("tell")));
            world.network.run_for(5ms);
        }
    }
    ASSERT_GT(seen.size(), 1U);
    EXPECT_EQ(seen.back(), "notice");
    EXPECT_EQ(std::ranges::count(seen, "notice"), 1);
}

TEST_F(DirectDelivery, ARemovalDropsTheTellsOnTheDetourBeforeItsNotice) {
    constexpr std::size_t backlog = 1000;
    start_pair();
    const auto slowly = [this](const Delivery&) {
        seen.emplace_back("tell");
        world[1].runtime->spend(5ms);
    };
    handlers[path] = node(1).receive(path, slowly).value();
    handlers["living"] = node(0).receive("/user/living", [](const Delivery&) {}).value();
    watch_from_worker(at("/user/living", 0));

    tell(0, 1, backlog);
    world.network.run_for(100ms);
    cut(0, 1);
    node(1).down(world.address_of(0));
    world.network.run_for(20s);
    const auto dropped = static_cast<std::size_t>(metric(1, "transport.tells.dropped.sender_quarantined"));
    EXPECT_GT(dropped, 0U);
    ASSERT_EQ(seen.size() + dropped, backlog + 1);
    EXPECT_EQ(seen.back(), "notice");
}

TEST_F(DirectDelivery, TheEndOfAPeerKeepsTheTimeBudgetAndFailsNoAskThatItHasAnswered) {
    constexpr std::size_t backlog = 1000;
    start_pair([](RemoteAdapterConfig& config) { config.daemon.transport_shutdown_timeout = 200ms; });
    sim::Runtime& loop = *world[1].runtime;
    handlers["echo"] = node(0).receive(path, [](const Delivery& ask) { ask.reply(text("done")); }).value();
    handlers[path] = node(1).receive(path, [&loop](const Delivery&) { loop.spend(5ms); }).value();
    tell(0, 1, backlog);
    for (std::size_t i = 0; i < backlog; ++i)
        node(1).async_ask(worker(0), text("?"), 1h, [&](const result<Answer>& reply) {
            loop.spend(5ms);
            asks.token()(reply);
        });
    world.network.run_for(100ms);

    Duration longest{};
    std::function<void()> tick = [&, last = loop.monotonic_now()]() mutable {
        const Instant now = loop.monotonic_now();
        longest = std::max(longest, now - std::exchange(last, now));
        handlers["timer"] = node(1).call_after(1ms, [&tick] { tick(); });
    };
    tick();
    // Without it, the leave would wait until the whole backlog is confirmed.
    muster::detail::set_exit_deadline(node(0), world[0].runtime->monotonic_now() + 2s);
    node(0).leave();
    ASSERT_TRUE(world.run_until([&] { return world[0].stopped.has_value(); }));
    EXPECT_LT(asks.ended, backlog / 2);
    ASSERT_TRUE(wait_for(asks, backlog));
    world.network.run_for(1s);
    handlers.erase("timer");
    EXPECT_EQ(asks.succeeded, backlog) << asks.last_error;
    EXPECT_LT(longest, 50ms);
}

/// The peer is a non-member, because a member would become unreachable, which fails such asks at once.
TEST_F(DirectDelivery, ARefusedDialFailsNoAskWhoseReplyIsOnTheDetour) {
    constexpr std::size_t backlog = 100;
    start_pair();
    world.add_host();
    RemoteAdapterConfig outsider = world.config(2);
    outsider.daemon.cluster.seed_nodes.clear();
    world.start(2, std::move(outsider));
    handlers["echo"] = node(2).receive(path, recorder()).value();
    node(1).async_ask(worker(2), text("warm-up"), 1s, replies.token());
    ASSERT_TRUE(wait_for(replies, 2));

    const auto slowly = [this](const result<Answer>& reply) {
        world[1].runtime->spend(5ms);
        asks.token()(reply);
    };
    for (std::size_t i = 0; i < backlog; ++i)
        node(1).async_ask(worker(2), text("?"), 1h, {.fail_fast = true}, slowly);
    world.network.run_for(50ms);
    const std::int64_t refused = metric(1, "transport.connects.refused");
    handlers.erase("echo");
    world[2].kill();
    world.network.run_for(way_time);
    tell(1, 2, 1); // a reason to dial
    ASSERT_TRUE(world.run_until([&] { return metric(1, "transport.connects.refused") > refused; }));
    EXPECT_LT(asks.ended, backlog / 2);

    ASSERT_TRUE(wait_for(asks, backlog));
    EXPECT_EQ(asks.succeeded, backlog) << asks.last_error;
}

TEST_F(DirectDelivery, AFullMailboxPausesItsLaneAndLosesNothing) {
    start_pair(small_queues);
    record(path, MailboxOptions{.tells_max = 100, .worker = 0});
    auto& busy = dynamic_cast<sim::Runtime&>(*node(1).workers()[0]);
    busy.pause();
    const std::size_t sent = flood();
    EXPECT_LT(sent, 5000U);
    EXPECT_GT(metric(1, "node.mailbox.paused"), 0);

    busy.resume();
    world.network.run_for(1s);
    expect_numbers_below(sent);
}

TEST_F(DirectDelivery, AMailboxThatFillsFromTheDetourPausesTheLaneToo) {
    start_pair(small_queues);
    stall_node_loop();
    for (std::size_t number = 0; number < 200; ++number)
        ASSERT_EQ(node(0).tell(worker(1), text(numbered(number))), TellResult::Queued);
    world.network.run_for(way_time);
    record(path, MailboxOptions{.tells_max = 20, .worker = 0});
    auto& busy = dynamic_cast<sim::Runtime&>(*node(1).workers()[0]);
    busy.pause();
    const std::size_t sent = flood(200);
    EXPECT_LT(sent, 5000U);

    busy.resume();
    world.network.run_for(1s);
    expect_numbers_below(sent);
}

TEST_F(DirectDelivery, ADispatcherAsTheSinkDeliversOnIoLoops) {
    const auto dispatcher = std::make_shared<Dispatcher>();
    start_pair_with(dispatcher);
    handlers[path] = dispatcher->receive(path, recorder(), on_worker(0)).value();
    stall_node_loop();
    send(path, "direct");
    EXPECT_EQ(seen, Texts{"direct"});
}

TEST_F(DirectDelivery, ASinkThatOptsInRepliesAndFillsMailboxesOnIoLoops) {
    const auto sink = std::make_shared<SinkOnIoLoops>();
    start_pair_with(sink);
    sink->mailbox = node(1).dispatcher().make_mailbox("actor", recorder(), on_worker(1)).value();
    record("/user/loop", std::nullopt);
    stall_node_loop();

    send("/user/loop", "loop");
    send(path, "put");
    ask(0, 1);
    world.network.run_for(way_time);
    EXPECT_EQ(asks.succeeded, 1U);
    EXPECT_EQ(seen, Texts{"put"});
    EXPECT_EQ(sink->paths, (Texts{path, path}));

    send(path, "throws");
    send(path, "after");
    EXPECT_EQ(seen, (Texts{"put", "after"}));
    sink->mailbox.end();
}

TEST_F(DirectDelivery, AnyOtherSinkIsCalledOnTheNodesLoop) {
    const auto sink = std::make_shared<SinkOnIoLoops>();
    sink->accepts = false;
    start_pair_with(sink);
    stall_node_loop();
    ask(0, 1);
    world.network.run_for(way_time);
    EXPECT_TRUE(sink->paths.empty());
    world.network.run_for(stall_time);
    EXPECT_EQ(asks.succeeded, 1U);
}

} // namespace
} // namespace muster::test
