// SPDX-License-Identifier: Apache-2.0
/// The bound in tells on the backlog of a full mailbox, and the warning of a deadlock among paused
/// recipients.
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <gmock/gmock.h>
#include <muster/net/log_uncaught.hpp>
#include <muster/sim/world.hpp>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

/// Node 0 has the mailbox /store, which is full with 1 000 tells. Node 1 sends, and node 2 is the bystander.
class BoundedBacklog : public testing::Test {
protected:
    static constexpr int mailbox_size = 1000;
    static constexpr int twice_the_mailbox = 2 * mailbox_size;

    BoundedBacklog() {
        options.links.delay.min = options.links.delay.max = 200us;
        options.network.hash_payloads = false;
        options.config.daemon.workers = 1;
    }
    void start(std::optional<bool> asks_expire = {}) {
        world.emplace(options).start_all();
        ASSERT_TRUE(world->run_until_agreed(60s));
        const auto answer = [](const Delivery& ask) { static_cast<void>(ask.reply(text("here"))); };
        node(0).receive("/quick", answer).value().detach();
        const auto work = [this, answer, &loop = worker(0)](const Delivery& tell) {
            loop.spend(call_time + std::exchange(stall, {}));
            ++handled;
            if (tell.is_question()) answer(tell);
        };
        const MailboxOptions mailbox{.tells_max = mailbox_size, .worker = 0, .asks_expire = asks_expire};
        node(0).receive("/store", work, mailbox).value().detach();
        world->run_for(1s);
    }
    Node& node(std::size_t index) { return *(*world)[index].node; }
    sim::Runtime& worker(std::size_t index) { return dynamic_cast<sim::Runtime&>(*node(index).workers()[0]); }
    ActorAddress at(std::size_t index, std::string_view path) {
        return ActorAddress::of((*world)[index].address, path).value();
    }
    /// Returns how many were accepted.
    int tell(std::size_t from, int count, std::string_view path = "/store") {
        const int before = accepted;
        const ActorAddress to = at(0, path);
        for (int i = 0; i < count; ++i)
            ++(node(from).tell(to, text("job")) == TellResult::Queued ? accepted : refused);
        return accepted - before;
    }
    /// Returns the most tells that were accepted and not handled.
    int stream_for(std::chrono::milliseconds time, int tells_per_ms, std::string_view path = "/store") {
        int deepest = 0;
        for (; time > 0ms; --time) {
            tell(1, tells_per_ms, path);
            deepest = std::max(deepest, accepted - handled);
            world->run_for(1ms);
        }
        return deepest;
    }
    /// Returns how many of them were answered.
    int ask_quickly(int count, std::chrono::milliseconds timeout) {
        int answered = 0;
        for (int i = 1; i <= count; ++i) {
            node(1).async_ask(at(0, "/store"), {}, timeout,
                              [&answered](const result<Answer>& answer) { answered += answer ? 1 : 0; });
            if (i % 100 == 0) world->run_for(1ms);
        }
        world->run_for(timeout + 1s);
        return answered;
    }
    bool bystander_gets_reply(std::string_view path, std::chrono::milliseconds timeout) {
        std::optional<bool> has_reply;
        node(2).async_ask(at(0, path), {}, timeout,
                          [&](const result<Answer>& answer) { has_reply = answer.has_value(); });
        return world->run_until([&] { return has_reply.has_value(); }, 10s) && has_reply == true;
    }
    /// Ends at the first failure.
    boost::asio::awaitable<void> await_tells() {
        const ActorAddress to = at(0, "/store");
        const Tell job = text("job");
        for (sim::Runtime& loop = worker(1); !stream_failed_at; loop.spend(200ns)) {
            const auto told = co_await node(1).async_tell(to, job, boost::asio::use_awaitable);
            if (told)
                ++accepted;
            else
                stream_failed_at = world->now();
        }
    }
    std::vector<std::string> logged(std::size_t index, std::string_view code) {
        std::vector<std::string> lines;
        for (const LogRecord& record : (*world)[index].log->records())
            if (record.code == code) lines.push_back(record.to_line());
        return lines;
    }

    sim::WorldOptions options{.nodes = 3, .check = false};
    Duration call_time = 2ms;
    Duration stall{}; ///< of the next call
    int accepted = 0;
    int refused = 0;
    int handled = 0;
    std::optional<Instant> stream_failed_at;
    std::optional<sim::World> world;
};

TEST_F(BoundedBacklog, TakesAsManyTellsAgainAndKeepsItsHandlerBusyAndABystanderServed) {
    start();
    EXPECT_THAT(stream_for(10s, 5), testing::AllOf(testing::Gt(twice_the_mailbox), testing::Lt(2100)));
    EXPECT_GE(handled, 4990);
    EXPECT_TRUE(bystander_gets_reply("/quick", 10ms));
    EXPECT_TRUE(bystander_gets_reply("/store", 100ms));
    world->run_for(5s);
    EXPECT_EQ(handled, accepted + 1);
}

TEST_F(BoundedBacklog, AlsoPausesTheNodesTellsToItself) {
    start();
    for (int ms = 0; ms < 2000; ++ms, world->run_for(1ms)) tell(0, 5);
    EXPECT_LT(accepted - handled, 2100);
    EXPECT_GE(handled, 990);
}

TEST_F(BoundedBacklog, OfAPrefixLastsWhileHandlersBelowItComeAndGo) {
    start();
    const auto work = [this](const Delivery&) {
        worker(0).spend(call_time);
        ++handled;
    };
    Dispatcher& dispatcher = node(0).dispatcher();
    const auto jobs =
        dispatcher.receive_prefix("/jobs/", work, MailboxOptions{.tells_max = mailbox_size, .worker = 0})
            .value();
    for (int step = 0; step < 30; ++step) {
        const auto below = node(0).receive("/jobs/new", [](const Delivery&) {}).value();
        ASSERT_LT(stream_for(100ms, 5, "/jobs/1"), 2100);
    }
}

TEST_F(BoundedBacklog, TakesOneSecondOfWorkIfThatIsMore) {
    call_time = 200us;
    start();
    EXPECT_THAT(stream_for(3s, 20), testing::AllOf(testing::Gt(5800), testing::Lt(6500)));
}

TEST_F(BoundedBacklog, IsOneAllowanceForAllSendersWhichGetEqualParts) {
    options.nodes = 5;
    start();
    std::array<int, 5> of_sender{};
    int deepest = 0;
    for (int ms = 0; ms < 20'000; ++ms, world->run_for(1ms)) {
        for (std::size_t from = 1; from < of_sender.size(); ++from) {
            const int told = tell(from, static_cast<int>(from));
            if (ms >= 5000) of_sender.at(from) += told;
        }
        deepest = std::max(deepest, accepted - handled);
    }
    EXPECT_LT(deepest, twice_the_mailbox + 200);
    EXPECT_GT(of_sender[1], 7500 / 8);
}

TEST_F(BoundedBacklog, NeverPausesAQuietSenderBesideAStream) {
    start();
    for (int step = 0; step < 100; ++step) {
        stream_for(100ms, 5);
        ASSERT_EQ(tell(2, 1), 1) << step;
    }
    EXPECT_GT(refused, 0);
}

TEST_F(BoundedBacklog, DoesNotCountWhatAnotherSenderHasPutWithinTheMailboxsOwnLimit) {
    start();
    tell(2, mailbox_size + 50);
    world->run_for(10ms);
    for (int step = 0; step < 2000; ++step, world->run_for(2ms)) tell(1, step % 4 == 0 ? 2 : 1);
    EXPECT_EQ(refused, 0);
}

TEST_F(BoundedBacklog, RefusesNothingInAStallOfAQuickHandlerBesideNinetyNineQuietSenders) {
    options.nodes = 101;
    call_time = 10us;
    start();
    const auto tell_quietly = [this] {
        for (std::size_t from = 2; from < options.nodes; ++from) tell(from, 1);
    };
    tell_quietly();
    stream_for(300ms, 50);
    stall = 200ms;
    int deepest = 0;
    for (int step = 0; step < 10; ++step) {
        deepest = std::max(deepest, stream_for(50ms, 50));
        tell_quietly();
    }
    EXPECT_GT(deepest, 9000);
    EXPECT_EQ(refused, 0);
}

TEST_F(BoundedBacklog, DoesNotCountAsksThatExpire) {
    start();
    EXPECT_EQ(ask_quickly(4000, 10s), 4000);
}

TEST_F(BoundedBacklog, CountsAsksThatDoNotExpire) {
    start(/*asks_expire=*/false);
    EXPECT_THAT(ask_quickly(4000, 10s), testing::AllOf(testing::Gt(twice_the_mailbox), testing::Lt(2500)));
}

TEST_F(BoundedBacklog, IsNotWidenedByExpiringAsksAmongTheTells) {
    start();
    int deepest = 0;
    for (int step = 0; step < 2000; ++step) {
        node(1).async_ask(at(0, "/store"), {}, 60s, [](const result<Answer>&) {});
        const int before = accepted;
        stream_for(10ms, 1);
        if (accepted != before) ++accepted; // the ask
        deepest = std::max(deepest, accepted - handled);
    }
    EXPECT_LT(deepest, twice_the_mailbox + 500);
}

TEST_F(BoundedBacklog, LetsALeaveHandleEveryAwaitedTellThatWasAcceptedAndFailsTheOneThatWaits) {
    start();
    co_spawn(worker(1).executor(), await_tells(), log_uncaught);
    world->run_for(500ms);
    std::optional<Instant> left_at;
    node(0).async_leave([&](const result<void>& left) {
        EXPECT_TRUE(left);
        left_at = world->now();
    });
    ASSERT_TRUE(world->run_until([&] { return left_at && stream_failed_at; }, 60s));
    EXPECT_EQ(handled, accepted);
    EXPECT_LT(stream_failed_at.value_or(Instant::max()), left_at.value_or(Instant{}) + 1s);
}

// --- sinks

/// One actor with a mailbox of 1 000 messages, as guide/actor-systems.md describes it.
struct ActorWithMailbox final : RemoteMessageSink {
    void deliver(std::string_view, std::string_view, const Slice&, std::optional<std::string_view>) override {
    }
    void deliver_batch(std::span<const ReceivedTell> tells) override {
        for (const ReceivedTell& tell : tells) {
            DeliveryGate* const gate = tell.gate->get();
            mailbox.push_back(*tell.gate);
            if (mailbox.size() < 1000 || holds.contains(gate)) continue;
            holds[gate] =
                states_size ? gate->hold_full_mailbox_at("/actor", 1000) : gate->hold_recipient_at("/actor");
        }
    }
    void take(std::size_t count) {
        for (; count != 0 && !mailbox.empty(); --count, mailbox.pop_front())
            mailbox.front()->report_progress_at("/actor", 1, 3);
        if (mailbox.size() < 500) holds.clear();
    }

    bool states_size = true;
    std::deque<std::shared_ptr<DeliveryGate>> mailbox;
    std::map<DeliveryGate*, std::shared_ptr<void>> holds;
};

class BoundedBacklogOfASink : public BoundedBacklog {
protected:
    BoundedBacklogOfASink() {
        options.make_sink = [this](std::size_t index) { return index == 0 ? actor : nullptr; };
    }
    /// Two nodes send. Returns the most messages that have waited.
    std::size_t flood_for(std::chrono::milliseconds time, std::size_t taken_per_ms) {
        std::size_t deepest = 0;
        for (; time > 0ms; --time, world->run_for(1ms)) {
            for (const std::size_t from : {1U, 2U}) tell(from, 10, "/actor");
            deepest = std::max(deepest, actor->mailbox.size());
            actor->take(taken_per_ms);
        }
        return deepest;
    }

    const std::shared_ptr<ActorWithMailbox> actor = std::make_shared<ActorWithMailbox>();
};

TEST_F(BoundedBacklogOfASink, IsSharedByItsSendersIfTheSinkStatesItsMailboxsSize) {
    start();
    EXPECT_THAT(flood_for(1s, 0), testing::AllOf(testing::Gt(2000U), testing::Lt(2100U)));
    EXPECT_TRUE(bystander_gets_reply("/quick", 10ms));
    actor->take(1000);
    world->run_for(10ms);
    EXPECT_EQ(tell(1, 1, "/actor"), 1);
}

TEST_F(BoundedBacklogOfASink, GrowsToOneSecondOfWhatTheSinkReports) {
    start();
    EXPECT_THAT(flood_for(3s, 5), testing::AllOf(testing::Gt(5800U), testing::Lt(7500U)));
}

TEST_F(BoundedBacklogOfASink, DoesNotApplyToAHoldWithoutASize) {
    actor->states_size = false;
    start();
    EXPECT_GT(flood_for(1s, 0), 19'000U);
}

// --- deadlocks

class BoundedBacklogInACycle : public BoundedBacklog {
protected:
    /// The handler /ring of `index` awaits a tell to `to` for each tell that it gets.
    void relay(std::size_t index, const ActorAddress& to) {
        auto pass_on = [this, index, to](const Delivery&) -> boost::asio::awaitable<void> {
            worker(index).spend(call_time / 2);
            const Tell job = text(job_text);
            const auto told = co_await node(index).async_tell(to, job, boost::asio::use_awaitable);
            if (told) ++handled;
        };
        relays.push_back(node(index).receive("/ring", pass_on, {.tells_max = 100, .worker = 0}).value());
    }
    void TearDown() override { relays.clear(); }

    std::string job_text = "job";
    std::vector<Registration> relays;
};

TEST_F(BoundedBacklogInACycle, IsNamedWithItsMailboxAndItsRecipientAfterTenSeconds) {
    options.log_level = LogLevel::Info;
    // The limit in bytes pauses the senders, which no growth of the allowance lifts.
    options.config.transport.association_bytes_max = 64 * 1024;
    job_text.assign(2000, 'j');
    start();
    relay(0, at(1, "/ring"));
    relay(1, at(0, "/ring"));
    for (int before = -1; std::exchange(before, handled) != handled; world->run_for(100ms))
        for (int i = 0; i < 300; ++i)
            for (const std::size_t to : {0U, 1U})
                static_cast<void>(node(2).tell(at(to, "/ring"), text(job_text)));

    world->run_for(9s);
    EXPECT_THAT(logged(0, "node.mailbox.deadlock"), testing::IsEmpty());
    world->run_for(4s);
    const std::string recipient = "/ring at " + (*world)[1].address.host_port();
    EXPECT_THAT(
        logged(0, "node.mailbox.deadlock"),
        testing::ElementsAre(testing::AllOf(testing::HasSubstr("mailbox=/ring"),
                                            testing::HasSubstr(recipient), testing::HasSubstr("for_s=10"))));
    EXPECT_TRUE(bystander_gets_reply("/quick", 10ms));

    relays.pop_back();
    world->run_for(10s);
    EXPECT_THAT(logged(0, "node.mailbox.deadlock_ended"), testing::SizeIs(1));
}

TEST_F(BoundedBacklogInACycle, IsNotReportedForAPipelineThatMovesNorForAStuckHandlerThatAwaitsNothing) {
    start();
    relay(1, at(0, "/store"));
    for (int step = 0; step < 300; ++step, world->run_for(100ms))
        for (int i = 0; i < 300; ++i) static_cast<void>(node(2).tell(at(1, "/ring"), text("job")));
    EXPECT_THAT(logged(1, "node.backlog.full"), testing::Not(testing::IsEmpty()));
    EXPECT_THAT(logged(1, "node.mailbox.deadlock"), testing::IsEmpty());

    stall = 20s;
    world->run_for(25s);
    EXPECT_THAT(logged(0, "node.mailbox.deadlock"), testing::IsEmpty());
}

} // namespace
} // namespace muster::test
