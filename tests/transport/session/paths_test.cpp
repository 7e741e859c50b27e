// SPDX-License-Identifier: Apache-2.0
// What a session's windows cost on links with delay, a bounded queue or a competing flow.
#include "sessions.hpp"

#include "../../support/io_loops_switch.hpp"

namespace muster::test {
namespace {

class SessionPaths : public Sessions {
protected:
    SessionPaths() : Sessions(false, 64 << 20) {}

    /// The way back has only the delay.
    void set_path(Duration round_trip, sim::LinkFaults there) {
        there.delay.min = round_trip / 2;
        links->set(a.id, b.id, there);
        links->set(b.id, a.id, {.delay = there.delay});
    }
    Duration time_to_deliver(std::size_t bytes) {
        const Instant start = network.now();
        EXPECT_TRUE(tell(a, "/x", bytes) && all_arrive());
        return network.now() - start;
    }
    /// Runs for a second, which is also the longest result.
    Duration heartbeat_delay() {
        const Instant sent_at = network.now();
        Duration delay = 1s;
        b.handler.also = [&] { delay = network.now() - sent_at; };
        a.transport->send(Destination{b.address()}, Heartbeat{a.address(), 1, 0});
        network.run_for(1s);
        b.handler.also = nullptr;
        return delay;
    }
    /// Sends a tell every 10 ms. Returns the most that were under way at once.
    int tell_steadily(std::size_t bytes, Duration time) {
        int most = 0;
        for (const Instant end = network.now() + time; network.now() < end; network.run_for(10ms)) {
            EXPECT_TRUE(tell(a, "/x", bytes));
            most = std::max(most, told["/x"] - b.sink->next["/x"]);
        }
        return most;
    }
};

TEST_F(SessionPaths, ALargeTellAfterAPauseWaitsForNoAcknowledgement) {
    set_path(8ms, {.bytes_per_second = 125'000'000});
    for (int warm = 0; warm < 4; ++warm) time_to_deliver(200'000);
    network.run_for(10s);
    EXPECT_LT(time_to_deliver(200'000), 8ms);
    tell_steadily(64, 6s);
    EXPECT_LT(time_to_deliver(200'000), 8ms);
}

TEST_F(SessionPaths, APathThatWasFilledKeepsItsWindowOverAPauseToo) {
    set_path(30ms, {.bytes_per_second = 2'500'000});
    fill(a, "/x", 50'000);
    ASSERT_TRUE(all_arrive());
    network.run_for(10s);
    EXPECT_LT(time_to_deliver(100'000), 15ms + 40ms + 1ms);
}

TEST_F(SessionPaths, AWindowGrowsPromptlyAfterTheRoundTripHasGrown) {
    set_path(200us, {.bytes_per_second = 125'000'000});
    time_to_deliver(16);
    set_path(40ms, {.bytes_per_second = 125'000'000});
    tell_steadily(16, 1s);
    EXPECT_LT(time_to_deliver(200'000), 600ms);
    for (int warm = 0; warm < 3; ++warm) time_to_deliver(200'000);
    network.run_for(10s);
    EXPECT_LT(time_to_deliver(200'000), 40ms) << "an idle window fills the longer path";
}

TEST_F(SessionPaths, SmallTellsBesideACompetingFlowWaitOnlyForItsQueue) {
    set_path(30ms, {.bytes_per_second = 1'250'000});
    tell_steadily(1024, 1s);
    set_path(30ms, {.bytes_per_second = 1'250'000, .queue_max = 150ms, .competing_flow = true});
    EXPECT_LE(tell_steadily(1024, 2s) * 10ms, 600ms);
    EXPECT_LE(tell_steadily(1024, 20s) * 10ms, 180ms);
}

TEST_F(SessionPaths, AStreamBesideACompetingFlowGetsItsShare) {
    set_path(30ms, {.bytes_per_second = 1'000'000});
    time_to_deliver(16);
    set_path(30ms, {.bytes_per_second = 1'000'000, .queue_max = 200ms, .competing_flow = true});
    fill(a, "/x", 10'000);
    network.run_for(4s);
    const int before = b.sink->next["/x"];
    network.run_for(10s);
    EXPECT_GE(b.sink->next["/x"] - before, 400) << "of 500";
}

TEST_F(SessionPaths, AFloodDoesNotOverflowTheQueueOfASlowLink) {
    int lost = 0;
    network.on_trace(
        [&](const sim::TraceEvent& event) { lost += event.kind == sim::TraceEvent::Kind::Lost; });
    set_path(30ms, {.bytes_per_second = 125'000, .queue_max = 150ms});
    tell_steadily(16, 200ms);
    fill(a, "/x", 1000);
    EXPECT_LT(longest_silence(), 200ms);
    EXPECT_EQ(lost, 0);
    EXPECT_GE(b.sink->next["/x"], 1100);
    network.on_trace({});
}

TEST_F(SessionPaths, FloodsInOppositeDirectionsDoNotOutbidEachOther) {
    const sim::LinkFaults path{.delay = {.min = 15ms}, .bytes_per_second = 500'000};
    links->set(a.id, b.id, path);
    links->set(b.id, a.id, path);
    auto tell_back = [&, next = 0]() mutable {
        std::string text = std::to_string(next);
        text.resize(10'000, ' ');
        const Tell back{.target_path = "/y", .payload = std::as_bytes(std::span{text})};
        return b.transport->tell(a.address(), back) == TellResult::Queued && ++next > 0;
    };

    Duration longest{};
    for (int second = 0; second < 100; ++second) {
        fill(a, "/x", 10'000);
        longest = std::max(longest, heartbeat_delay());
        while (tell_back()) {
        }
    }
    EXPECT_LT(longest, 200ms);
    // Of 5000 each. The send quantum divides the link unevenly: without it the slower direction gets 3400.
    const int least = forced_io_loops() == 0 ? 2700 : 2400;
    EXPECT_GE(b.sink->next["/x"] + a.sink->next["/y"], 7000);
    EXPECT_GE(b.sink->next["/x"], least);
    EXPECT_GE(a.sink->next["/y"], least);
}

TEST_F(SessionPaths, HeartbeatsPassAgainOnceALinkThatBecameSlowHasDrainedOneWindow) {
    set_path(2ms, {.bytes_per_second = 125'000'000});
    for (int warm = 0; warm < 4; ++warm) time_to_deliver(100'000);
    network.run_for(6s);
    set_path(2ms, {.bytes_per_second = 125'000});
    fill(a, "/x", 1000);
    network.run_for(4s);
    EXPECT_LT(heartbeat_delay(), 70ms);
}

} // namespace
} // namespace muster::test
