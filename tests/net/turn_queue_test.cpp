// SPDX-License-Identifier: Apache-2.0
#include "net/turn_queue.hpp"

#include <gtest/gtest.h>
#include <muster/sim/runtime.hpp>

namespace muster::test {

using namespace std::chrono_literals;

/// A handshake of each would hold up the loop for half a millisecond.
TEST(TurnQueue, LetOneInPerTurnAndKnownPeersFirst) {
    sim::Network network;
    const auto runtime = network.make_runtime(network.add_host("host"), {});
    const auto turns = std::make_shared<net::TurnQueue>(*runtime);
    net::TaskGroup tasks{*runtime};
    std::string order;
    const auto enter = [](net::Runtime* loop, std::shared_ptr<net::TurnQueue> t, char who,
                          std::string& into) -> net::Task<void> {
        const bool is_known = who == 'k' || who == 'K';
        const bool has_begun = who == 'S' || who == 'K';
        net::Notifier mine{*loop};
        auto turn = co_await net::TurnQueue::wait(std::move(t), mine, is_known, has_begun);
        if (turn) into += who;
    };
    for (const char who : std::string_view{"sssssSkkK"}) tasks.spawn(enter(runtime.get(), turns, who, order));
    runtime->run_until(runtime->monotonic_now() + 1s);
    EXPECT_EQ(order, "KSkskssss") << "in capitals: whose handshake has begun";
    tasks.spawn(enter(runtime.get(), turns, 's', order));
    tasks.cancel();
    runtime->run_until(runtime->monotonic_now() + 1s);
    EXPECT_EQ(turns->waiting(), 0U);
    EXPECT_TRUE(tasks.empty());
}

/// Whoever floods a node with handshakes and goes away would else take the turns of those who stay.
TEST(TurnQueue, AreNotSpentOnWhoHasGoneAway) {
    sim::Network network;
    const auto runtime = network.make_runtime(network.add_host("host"), {});
    const auto turns = std::make_shared<net::TurnQueue>(*runtime);
    net::TaskGroup tasks{*runtime};
    std::vector<std::unique_ptr<net::Notifier>> gone;
    const auto enter = [](std::shared_ptr<net::TurnQueue> t, net::Notifier& mine) -> net::Task<void> {
        co_await net::TurnQueue::wait(std::move(t), mine, false, false);
    };
    for (int i = 0; i < 5; ++i) {
        gone.push_back(std::make_unique<net::Notifier>(*runtime));
        tasks.spawn(enter(turns, *gone.back()));
    }
    std::size_t before = 0;
    std::size_t after = 5;
    const auto go_away = [&]() -> net::Task<void> {
        before = turns->waiting();
        for (const auto& mine : gone) mine->notify();
        runtime->post([&] { after = turns->waiting(); }); // in the next turn
        co_return;
    };
    tasks.spawn(go_away());
    runtime->run_until(runtime->monotonic_now() + 1s);
    EXPECT_EQ(before, 5U);
    EXPECT_EQ(after, 0U);
}

net::Task<void> dial_in_turn(net::Runtime& runtime, net::DialFor purpose, char who, std::string& order) {
    net::Notifier wake{runtime};
    net::TurnQueue::Dialler place{net::TurnQueue::of(runtime)};
    while (!place.take_turn(purpose, wake)) {
        auto woken = co_await wake.wait();
        if (!woken) co_return;
    }
    order += who;
}

/// Hundreds of handshakes between nodes of one loop would else time out together.
TEST(TurnQueue, LetNodesOfALoopDialOneAfterTheOtherAndForHeartbeatsLast) {
    sim::Network network;
    const auto runtime = network.make_runtime(network.add_host("host"), {});
    const auto turns = net::TurnQueue::of(*runtime);
    EXPECT_EQ(turns, net::TurnQueue::of(*runtime));
    net::TaskGroup tasks{*runtime};
    std::string order;
    tasks.spawn(dial_in_turn(*runtime, net::DialFor::Heartbeats, 'h', order));
    tasks.spawn(dial_in_turn(*runtime, net::DialFor::Gossip, 'g', order));
    tasks.spawn(dial_in_turn(*runtime, net::DialFor::Anything, 'a', order));
    tasks.spawn(dial_in_turn(*runtime, net::DialFor::Anything, 'b', order));
    runtime->run_until(runtime->monotonic_now() + 1s);
    EXPECT_EQ(order, "abgh");

    order.clear();
    const auto accepted = [](net::Runtime* loop, std::shared_ptr<net::TurnQueue> t,
                             std::string& into) -> net::Task<void> {
        net::Notifier mine{*loop};
        auto turn = co_await net::TurnQueue::wait(std::move(t), mine, true, true);
        if (turn) into += '.';
    };
    for (int i = 0; i < 10; ++i) tasks.spawn(accepted(runtime.get(), turns, order));
    tasks.spawn(dial_in_turn(*runtime, net::DialFor::Anything, 'a', order));
    tasks.spawn(dial_in_turn(*runtime, net::DialFor::Anything, 'b', order));
    runtime->run_until(runtime->monotonic_now() + 1s);
    EXPECT_EQ(order, "....a....b..") << "what was dialled before goes on first";
    EXPECT_TRUE(tasks.empty());
}

} // namespace muster::test
