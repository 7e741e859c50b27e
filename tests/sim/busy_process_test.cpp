// SPDX-License-Identifier: Apache-2.0
/// Runtime::spend(): time that a handler uses up.
#include "scene.hpp"

namespace muster::sim::test {

TEST(BusyProcess, DelaysItsOwnClockAndTimersOnly) {
    Network network;
    Node busy(network, "busy");
    Node idle(network, "idle");
    const Instant start = network.now();
    Duration seen_by_handler{};
    Duration busy_timer{};
    Duration idle_timer{};
    busy.runtime->schedule(start + 1ms, [&] { busy_timer = network.now() - start; });
    idle.runtime->schedule(start + 1ms, [&] { idle_timer = idle.runtime->monotonic_now() - start; });
    busy.runtime->post([&] {
        busy.runtime->spend(2ms);
        busy.runtime->spend(3ms);
        seen_by_handler = busy.runtime->monotonic_now() - start;
    });
    network.run_until_idle();
    EXPECT_EQ(seen_by_handler, 5ms);
    EXPECT_EQ(busy_timer, 5ms);
    EXPECT_EQ(idle_timer, 1ms);
}

TEST(BusyProcess, SendsAfterTheTimeThatItHasSpent) {
    Network network;
    Node a(network, "a");
    Node b(network, "b");
    auto pair = connect(network, a, b);
    ASSERT_TRUE(pair.server);
    const Instant start = network.now();
    std::vector<Duration> arrivals;
    network.on_trace([&](const TraceEvent& event) {
        if (event.kind == TraceEvent::Kind::Arrived) arrivals.push_back(event.when - start);
    });
    auto sender = [&]() -> Task<void> {
        const auto before = co_await send_text(*pair.client, "before");
        a.runtime->spend(5ms);
        const auto after = co_await send_text(*pair.client, "after");
        EXPECT_TRUE(before && after);
    };
    a.spawn(sender());
    network.run_until_idle();
    network.on_trace({});
    EXPECT_EQ(arrivals, (std::vector<Duration>{100us, 5100us}));
}

TEST(BusyProcess, ReadsItsBacklogAfterAResetButCannotSend) {
    Network network;
    Node a(network, "a");
    Node b(network, "b");
    auto pair = connect(network, a, b);
    ASSERT_TRUE(pair.server);
    auto sender = [&]() -> Task<void> {
        const auto sent = co_await send_text(*pair.client, "backlog");
        EXPECT_TRUE(sent.has_value());
    };
    auto receiver = [&]() -> Task<void> {
        const auto sent = co_await send_text(*pair.server, "reply");
        CO_ASSERT(!sent);
        EXPECT_EQ(sent.error().code, Errc::reset);
        const auto text = co_await receive_text(*pair.server, 100);
        EXPECT_EQ(text, "backlog");
    };
    b.runtime->spend(5ms);
    a.spawn(sender());
    b.spawn(receiver());
    network.run_for(1ms);
    network.reset_connections(a.host, b.host);
    network.run_until_idle();
    EXPECT_TRUE(b.done());
}

TEST(BusyProcess, LeavesNoEventBehindWhenItIsKilled) {
    Network network;
    Node busy(network, "busy");
    busy.runtime->spend(1s);
    busy.runtime->post([] { ADD_FAILURE() << "the process was still busy"; });
    network.run_for(1ms);
    busy.end();
    EXPECT_EQ(network.events(), 0U);
}

} // namespace muster::sim::test
