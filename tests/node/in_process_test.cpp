// SPDX-License-Identifier: Apache-2.0
/// Three nodes on the in-process transport, under more tells than they handle.
#include "transport/inprocess/overrun_lines.hpp"
#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <functional>
#include <gtest/gtest.h>
#include <muster/atomr_cluster.hpp>
#include <muster/node/remote_adapter.hpp>
#include <muster/sharding/topics.hpp>
#include <muster/sim/runtime.hpp>
#include <optional>
#include <string>
#include <vector>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

class InProcessNodes : public testing::Test {
protected:
    using Lines = transport::OverrunLines;
    static constexpr std::size_t tell_bytes = 10'000;
    /// With its reserve.
    static constexpr int mailbox_tells = 10;

    void SetUp() override {
        const auto registry = InProcessRegistry::create();
        DaemonConfig config = RemoteAdapterConfig{}.daemon;
        config.restarts_when_downed = true;
        config.workers = 2;
        config.cluster.seed_nodes = {Address::remote("akka", "test", "node", 1)};
        net::RuntimeOptions options;
        options.log_sink = std::make_shared<MemoryLogSink>();
        const sim::HostId host = network.add_host("host");
        for (std::uint16_t port = 1; port <= 3; ++port) {
            net::Runtime& runtime = *runtimes.emplace_back(network.make_runtime(host, options));
            const UniqueAddress self{Address::remote("akka", "test", "node", port), Uid{port}};
            nodes.push_back(spawn_daemon(runtime,
                                         InProcessClusterTransport::create(registry, runtime, self).value(),
                                         config)
                                .value());
        }
        network.run_for(20s);
        ASSERT_EQ(nodes[1].snapshot().up_members().size(), 3U);
        mailbox = nodes[1]
                      .receive_prefix("/user/slow/", recorder(),
                                      MailboxOptions{.executor = executor.get_executor(),
                                                     .bytes_max = 2 * tell_bytes,
                                                     .reserve_bytes_max = (mailbox_tells - 2) * tell_bytes})
                      .value();
    }

    Dispatcher::Handler recorder() {
        return [this](const Delivery& tell) { handled.push_back(std::stoi(std::string{tell.text()})); };
    }
    ActorAddress actor(const std::string& path = "/user/slow/a") const {
        return ActorAddress::of(nodes[1].address(), path).value();
    }
    static Tell numbered(int number) { return text(std::to_string(number) + std::string(tell_bytes, ' ')); }
    /// Node 0 awaits one tell after the other, until `count` have succeeded or one fails.
    void stream(int count, bool has_many_paths = false) {
        if (succeeded == count) return;
        nodes[0].async_tell(has_many_paths ? actor("/user/slow/" + std::to_string(succeeded)) : actor(),
                            numbered(succeeded), [this, count, has_many_paths](result<void> told) {
                                if (!told) return errors.push_back(told.error().code);
                                ++succeeded;
                                network.at(network.now() + 1ms,
                                           [this, count, has_many_paths] { stream(count, has_many_paths); });
                            });
    }
    void fill_mailbox() {
        stream(mailbox_tells + 2);
        network.run_for(1s);
        ASSERT_EQ(succeeded, mailbox_tells + 1);
    }
    void run_handler(int rounds = 3, Duration pause = 100ms) {
        for (int i = 0; i < rounds; ++i) {
            executor.restart();
            executor.poll();
            network.run_for(pause);
        }
    }
    std::int64_t dropped() const { return runtimes[1]->metrics().value("node.mailbox.dropped.full"); }

    std::vector<int> handled;
    std::vector<Errc> errors;
    int succeeded = 0;
    boost::asio::io_context executor;
    sim::Network network;
    std::vector<std::unique_ptr<sim::Runtime>> runtimes;
    std::vector<ClusterDaemonHandle> nodes;
    Registration mailbox;
};

TEST_F(InProcessNodes, EveryAwaitedTellArrivesInOrder) {
    stream(200);
    run_handler(40);
    EXPECT_EQ(succeeded, 200);
    EXPECT_EQ(handled.size(), 200U);
    EXPECT_TRUE(std::ranges::is_sorted(handled));
}

TEST_F(InProcessNodes, AnAwaitedTellWaitsOnlyBeyondTheReserveAndFailsIfNothingIsHandled) {
    fill_mailbox();
    EXPECT_TRUE(errors.empty());
    network.run_for(Lines::stall_timeout - 500ms);
    EXPECT_EQ(errors, std::vector{Errc::limit_reached});

    stream(100);
    network.run_for(10ms);
    EXPECT_EQ(errors.size(), 2U) << "handlers that await each other do not wait again for each tell";
    run_handler();
    EXPECT_EQ(std::ssize(handled), succeeded);

    network.run_for(Lines::refusal_time);
    stream(100);
    run_handler(20);
    EXPECT_EQ(handled.size(), 100U);
}

TEST_F(InProcessNodes, AWaitEndsEvenIfTheReceiversLoopIsStuck) {
    fill_mailbox();
    runtimes[1]->pause();
    network.run_for(Lines::stall_timeout);
    EXPECT_EQ(errors, std::vector{Errc::limit_reached});
}

TEST_F(InProcessNodes, AWorkersLocalTellOvertakesOneThatWaitsForAnotherRecipient) {
    const Registration full =
        nodes[1].receive("/user/full", recorder(), {.tells_max = 1, .worker = 1}).value();
    const Registration other = nodes[1].receive("/user/other", recorder(), on_worker(0)).value();
    auto& stalled = dynamic_cast<sim::Runtime&>(*nodes[1].workers()[1]);
    stalled.pause();
    std::optional<TellResult> later;
    nodes[1].workers()[0]->post([&] {
        EXPECT_EQ(nodes[1].tell(actor("/user/full"), numbered(0)), TellResult::Queued);
        nodes[1].async_tell(actor("/user/full"), numbered(1), [](result<void> told) { EXPECT_TRUE(told); });
        later = nodes[1].tell(actor("/user/other"), numbered(2));
    });
    network.run_for(100ms);
    stalled.resume();
    network.run_for(100ms);
    EXPECT_EQ(later, TellResult::Queued);
    EXPECT_EQ(handled, (std::vector{2, 0, 1}));
}

TEST_F(InProcessNodes, ABystanderDoesNotWait) {
    fill_mailbox();
    const Registration other = nodes[1].receive("/user/other", recorder()).value();
    nodes[0].async_tell(actor("/user/other"), numbered(-1), [](result<void> told) { EXPECT_TRUE(told); });
    network.run_for(1ms);
    EXPECT_EQ(handled, std::vector{-1});
}

TEST_F(InProcessNodes, APlainTellIsQueuedAndStaysBehindAWaitingTellOfItsNode) {
    fill_mailbox();
    EXPECT_EQ(nodes[2].tell(actor(), numbered(-1)), TellResult::Queued);
    network.run_for(10ms);
    EXPECT_EQ(dropped(), 1);

    executor.poll();
    EXPECT_EQ(nodes[0].tell(actor(), numbered(1000)), TellResult::Queued);
    run_handler();
    EXPECT_EQ(std::ssize(handled), mailbox_tells + 3);
    EXPECT_TRUE(std::ranges::is_sorted(handled));
}

TEST_F(InProcessNodes, AMailboxWithEverNewPathsIsBoundedToo) {
    stream(1000, true);
    network.run_for(2s);
    EXPECT_EQ(succeeded, mailbox_tells + static_cast<int>(Lines::paths_max));
    run_handler(6, 1s);
    EXPECT_EQ(handled.size(), 1000U);
}

TEST_F(InProcessNodes, AWaitingTellFailsWhenItsReceiverStops) {
    fill_mailbox();
    nodes[1] = {};
    network.run_for(3s);
    EXPECT_EQ(errors, std::vector{Errc::not_found});
}

TEST_F(InProcessNodes, AWaitingTellFailsAndIsNotDeliveredWhenItsSenderStops) {
    fill_mailbox();
    nodes[0] = {};
    network.run_for(3s);
    run_handler();
    EXPECT_EQ(errors, std::vector{Errc::not_found});
    EXPECT_EQ(std::ssize(handled), succeeded);
}

TEST_F(InProcessNodes, ABacklogOfTellsCausesNoAlarmAndPrecedesTheSendersLeave) {
    constexpr int tells = 1500;
    int alarms = 0;
    int calls = 0;
    std::optional<int> calls_at_removal;
    const auto on_event = [&](const ClusterEvent& event) {
        alarms += std::holds_alternative<UnreachableMember>(event) ? 1 : 0;
        if (std::holds_alternative<MemberRemoved>(event) && !calls_at_removal) calls_at_removal = calls;
    };
    const auto of_bystander = nodes[2].events().subscribe(on_event);
    const auto of_receiver = nodes[1].events().subscribe(on_event);
    const auto work = [&](const Delivery& tell) {
        EXPECT_EQ(tell.text(), std::to_string(calls++));
        runtimes[1]->spend(10ms);
    };
    const Registration busy = nodes[1].receive("/user/busy", work).value();
    for (int i = 0; i < tells; ++i) nodes[0].tell(actor("/user/busy"), text(std::to_string(i)));
    network.run_for(10s);
    EXPECT_EQ(alarms, 0);
    nodes[0].leave();
    network.run_for(30s);
    EXPECT_EQ(calls_at_removal, tells);
    EXPECT_EQ(nodes[1].snapshot().up_members().size(), 2U);
}

TEST_F(InProcessNodes, ALeaverHandlesEveryAcceptedTellOfStreamsThatGoOn) {
    int finished = 0;
    const auto work = [&](const Delivery&) -> boost::asio::awaitable<void> {
        const result<void> slept = co_await runtimes[1]->sleep_for(2ms);
        finished += slept ? 1 : 0;
    };
    nodes[1].receive("/jobs", work).value().detach();
    std::optional<std::string> outcome;
    int accepted = 0;
    for (int step = 0; step < 10'000 && !outcome; ++step, network.run_for(1ms)) {
        if (step == 3000)
            nodes[1].async_leave(
                [&](const result<void>& left) { outcome = left ? "" : left.error().advice; });
        const std::size_t from = step % 8 == 0 ? 1 : 0;
        accepted += nodes[from].tell(actor("/jobs"), {}) == TellResult::Queued ? 1 : 0;
    }
    network.run_for(60s);
    EXPECT_EQ(outcome, "");
    EXPECT_EQ(finished, accepted);
}

TEST_F(InProcessNodes, ALeaverInItsSecondRoundTakesRepliesAndIsSkippedByPublications) {
    std::vector<Topics> topics;
    for (ClusterDaemonHandle& node : nodes) topics.push_back(Topics::start(node).value());
    for (const std::size_t at : {1U, 2U}) topics[at].subscribe("news", recorder()).value().detach();
    nodes[0].receive("/echo", [](const Delivery& ask) { ask.reply({}); }).value().detach();
    const auto work = [this](const Delivery&) -> boost::asio::awaitable<void> {
        static_cast<void>(co_await runtimes[1]->sleep_for(10s));
    };
    nodes[1].receive("/jobs", work).value().detach();
    network.run_for(5s);
    ASSERT_EQ(nodes[0].tell(actor("/jobs"), {}), TellResult::Queued);
    nodes[1].leave();
    network.run_for(9s);
    ASSERT_EQ(nodes[0].tell(actor("/jobs"), {}), TellResult::Queued);
    network.run_for(2s);

    EXPECT_EQ(nodes[0].tell(actor("/jobs"), {}), TellResult::NoRoute);
    nodes[0].async_tell(actor("/jobs"), {}, [this](const result<void>& told) {
        if (!told) errors.push_back(told.error().code);
    });
    topics[0].async_publish("news", text("7"),
                            [this](const result<void>& sent) { succeeded += sent ? 1 : 0; });
    nodes[1].async_ask(ActorAddress::of(nodes[0].address(), "/echo").value(), {}, 1s,
                       [this](const result<Answer>& reply) { succeeded += reply ? 1 : 0; });
    network.run_for(100ms);
    EXPECT_EQ(errors, std::vector{Errc::not_found});
    EXPECT_EQ(succeeded, 2);
    EXPECT_EQ(handled, std::vector{7});
}

TEST_F(InProcessNodes, APostedTaskStaysBehindABacklogOfTells) {
    const auto work = [&](const Delivery&) {
        handled.push_back(0);
        runtimes[1]->spend(10ms);
    };
    const Registration busy = nodes[1].receive("/user/busy", work).value();
    for (int i = 0; i < 500; ++i) nodes[0].tell(actor("/user/busy"), text("work"));
    std::size_t handled_before = 0;
    runtimes[1]->post([&] { handled_before = handled.size(); });
    network.run_for(30s);
    EXPECT_EQ(handled_before, 500U);
    EXPECT_EQ(nodes[0].snapshot().up_members().size(), 3U);
}

TEST_F(InProcessNodes, OnOneLoopAnAwaitedTellCompletesAfterItsDelivery) {
    const auto work = [&](const Delivery&) {
        handled.push_back(0);
        runtimes[1]->spend(10ms);
    };
    const Registration busy = nodes[1].receive("/user/busy", work).value();
    for (int i = 0; i < 100; ++i)
        nodes[1].async_tell(actor("/user/busy"), text("work"),
                            [&](result<void>) { EXPECT_LE(++succeeded, std::ssize(handled)); });
    network.run_for(5s);
    EXPECT_EQ(succeeded, 100);
}

TEST(OverrunLine, IsLimitedInTellsBytesAndTime) {
    using Lines = transport::OverrunLines;
    Lines lines;
    const auto overrun = std::make_shared<const muster::detail::MailboxOverrun>();
    lines.add_overrun("/user/a", overrun);
    Instant now{};
    const auto keeps = [&](bool is_awaited, std::size_t bytes) {
        Lines::Entry tell{&lines, bytes, {}, {}};
        if (is_awaited) tell.done = [](TellResult) {};
        return lines.try_keep("/user/a", tell, now);
    };
    ASSERT_TRUE(keeps(true, 1) && keeps(false, Lines::bytes_max));
    EXPECT_FALSE(keeps(false, 1) || keeps(true, 1));
    std::size_t left = 100;
    while (lines.update(overrun, --left, now).empty()) now += 1s;
    EXPECT_EQ(now - Instant{}, Lines::wait_max) << "progress extends a wait, but not for ever";

    now += Lines::refusal_time;
    for (std::size_t i = 0; i < Lines::tells_max; ++i) ASSERT_TRUE(keeps(true, 1));
    EXPECT_FALSE(keeps(true, 1));
    EXPECT_EQ(lines.update(overrun, 0, now).size(), Lines::tells_max);
    EXPECT_TRUE(lines.overruns().empty());
}

} // namespace
} // namespace muster::test
