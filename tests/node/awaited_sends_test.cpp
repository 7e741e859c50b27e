// SPDX-License-Identifier: Apache-2.0
/// Coroutines that await async_tell: they go on while there is room, and still share their loop.
#include "net/send_budget.hpp"
#include "node_pair.hpp"
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/detached.hpp>

namespace muster::test {
namespace {

/// The parameter chooses deferred in place of use_awaitable.
class AwaitedSends : public NodePair, public testing::WithParamInterface<bool> {
protected:
    struct Progress {
        std::size_t sent = 0;
        std::optional<Errc> error;
    };

    /// Tells the numbers from 0 to count - 1.
    boost::asio::awaitable<void> send(Progress& progress, std::size_t count, std::size_t padding = 0) {
        const ActorAddress to = worker(1);
        while (progress.sent < count && !progress.error) {
            const std::string payload = std::to_string(progress.sent) + std::string(padding, ' ');
            const Tell tell = text(payload);
            result<void> outcome;
            if (GetParam()) {
                auto operation = node(0).async_tell(to, tell, boost::asio::deferred);
                outcome = co_await std::move(operation);
            } else {
                outcome = co_await node(0).async_tell(to, tell, boost::asio::use_awaitable);
            }
            if (outcome)
                ++progress.sent;
            else
                progress.error = outcome.error().code;
        }
    }
    net::Runtime& loop() { return *world[0].runtime; }
    void spawn(boost::asio::awaitable<void> sender) {
        boost::asio::co_spawn(loop().executor(), std::move(sender), boost::asio::detached);
    }
    Registration count_in_order() {
        const auto handler = [this](const Delivery& tell) {
            EXPECT_EQ(std::stoul(std::string{tell.text()}), arrived++);
        };
        return node(1).receive(path, handler).value();
    }

    Progress first;
    Progress second;
    std::size_t arrived = 0;
};
INSTANTIATE_TEST_SUITE_P(Tokens, AwaitedSends, testing::Bool());

TEST_P(AwaitedSends, DoNotSuspendWhileThereIsRoom) {
    start();
    const Registration handler = count_in_order();
    std::size_t sent_before_next_task = 0;
    loop().post([&] {
        loop().post([&] { sent_before_next_task = first.sent; });
        spawn(send(first, 20));
    });
    ASSERT_TRUE(world.run_until([&] { return arrived == 20; }));
    EXPECT_EQ(sent_before_next_task, 20U);
}

TEST_P(AwaitedSends, LetTimersAndOtherSendersRun) {
    start();
    constexpr std::size_t budget = net::SendBudget::sends_max;
    std::size_t sent_before_timer = 0;
    std::size_t lead_max = 0;
    std::function<void()> look = [&] {
        if (sent_before_timer == 0) sent_before_timer = first.sent + second.sent;
        lead_max = std::max(lead_max, std::max(first.sent, second.sent) - std::min(first.sent, second.sent));
        if (first.sent + second.sent < 20 * budget) loop().post(look);
    };
    loop().post([&] {
        loop().schedule(loop().monotonic_now(), look);
        spawn(send(first, 10 * budget));
        spawn(send(second, 10 * budget));
    });
    ASSERT_TRUE(world.run_until([&] { return first.sent + second.sent == 20 * budget; }));
    EXPECT_GT(sent_before_timer, 0U);
    EXPECT_LT(sent_before_timer, 3 * budget);
    EXPECT_LT(lead_max, 3 * budget);
}

TEST_P(AwaitedSends, YieldOnAnApplicationsExecutor) {
    start();
    constexpr std::size_t count = 3 * std::size_t{net::SendBudget::sends_max};
    std::size_t sent_before_next_task = count;
    boost::asio::co_spawn(*context, send(first, count), boost::asio::detached);
    boost::asio::post(*context, [&] { sent_before_next_task = first.sent; });
    poll();
    EXPECT_EQ(first.sent, count);
    EXPECT_LE(sent_before_next_task, net::SendBudget::sends_max);
}

TEST_P(AwaitedSends, WaitForRoomInOrderAndCountNoRefusal) {
    start(small_queues);
    const Registration handler = count_in_order();
    cut(0, 1);
    spawn(send(first, 1000, kib));
    world.network.run_for(100ms);
    EXPECT_LT(first.sent, 1000U);
    world.heal();
    EXPECT_TRUE(world.run_until([&] { return arrived == 1000; }));
    EXPECT_EQ(metric(0, "transport.tells.refused.full"), 0);
}

TEST_P(AwaitedSends, CanBeCancelledWhileTheyWaitAndAreThenNotSent) {
    start(small_queues);
    const Registration handler = count_in_order();
    cut(0, 1);
    boost::asio::cancellation_signal signal;
    boost::asio::co_spawn(loop().executor(), send(first, 1000, kib),
                          boost::asio::bind_cancellation_slot(signal.slot(), boost::asio::detached));
    world.network.run_for(100ms);
    ASSERT_FALSE(first.error);
    signal.emit(boost::asio::cancellation_type::terminal);
    world.network.run_for(10ms);
    EXPECT_EQ(first.error, Errc::cancelled);
    world.heal();
    world.network.run_for(3s);
    EXPECT_EQ(arrived, first.sent);
}

TEST_P(AwaitedSends, ReportAnErrorThatNeedsNoWait) {
    start([](RemoteAdapterConfig& config) {
        config.transport.tell_bytes_max = config.transport.frame_bytes_max = mib;
    });
    spawn(send(first, 1, 2 * mib));
    world.network.run_for(10ms);
    EXPECT_EQ(first.error, Errc::too_large);
    EXPECT_EQ(metric(0, "transport.tells.refused.too_large"), 1);
}

TEST_P(AwaitedSends, PassOnWhatTheCompletionOfTheirCoroutineThrows) {
    start();
    const auto fail = [](const std::exception_ptr&) { throw std::runtime_error{"from the completion"}; };
    boost::asio::co_spawn(*context, send(first, 3), fail);
    EXPECT_THROW(poll(), std::runtime_error);
    EXPECT_EQ(first.sent, 3U);
}

using UnawaitedSends = NodePair;

TEST_F(UnawaitedSends, LeaveAWorkerThatStallsRightAfterTheCall) {
    start([](RemoteAdapterConfig& config) { config.daemon.workers = 1; });
    std::size_t arrived = 0;
    const auto handler = node(1).receive(path, [&](const Delivery&) { ++arrived; });
    auto& loop = dynamic_cast<sim::Runtime&>(*node(0).workers()[0]);
    Outcomes sends;
    loop.post([&] {
        node(0).async_tell(worker(1), text("1"), sends.token());
        loop.pause();
    });
    EXPECT_TRUE(world.run_until([&] { return arrived == 1; }, 500ms));
    loop.resume();
    EXPECT_TRUE(wait_for(sends, 1));
}

TEST_F(UnawaitedSends, OwnTheirMessageAndStartWhenTheyAreAwaited) {
    start();
    std::vector<std::string> seen;
    const auto handler = node(1).receive(path, [&](const Delivery& tell) { seen.emplace_back(tell.text()); });
    for (const std::size_t bytes : {std::size_t{3}, 4 * kib}) {
        std::string payload(bytes, 'a');
        auto send = node(0).async_tell(worker(1), text(payload), boost::asio::use_awaitable);
        payload.assign(bytes, 'b');
        world.network.run_for(100ms);
        EXPECT_TRUE(seen.empty());
        boost::asio::co_spawn(world[0].runtime->executor(), std::move(send), boost::asio::detached);
        world.network.run_for(100ms);
        EXPECT_EQ(std::exchange(seen, {}), std::vector{std::string(bytes, 'a')});
    }
}

TEST_F(UnawaitedSends, NeverRunACallbackInsideTheCall) {
    start();
    Outcomes sends;
    world[0].runtime->post([&] {
        node(0).async_tell(worker(1), text("1"), sends.token());
        EXPECT_EQ(sends.ended, 0U);
    });
    EXPECT_TRUE(wait_for(sends, 1));
}

} // namespace
} // namespace muster::test
