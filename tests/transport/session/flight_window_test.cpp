// SPDX-License-Identifier: Apache-2.0
// Flight windows that are always full, on a model of one link.
#include "transport/session/flight_window.hpp"
#include <array>
#include <deque>
#include <gtest/gtest.h>
#include <optional>

namespace muster::transport {
namespace {

using namespace std::chrono_literals;

/// A link whose one queue, without a limit, all senders share.
class SharedLink {
public:
    SharedLink(std::int64_t rate, Duration delay) : bytes_per_ms(rate), round_trip(delay) {}

    /// `opening`: the round trip that the sender has measured when it begins.
    FlightWindow& add_sender(Duration opening) {
        senders_.push_back({FlightWindow{opening}});
        send(senders_.back());
        return senders_.back().window;
    }
    Duration queue() const { return std::max(busy_until_ - now_, Duration{}); }

    struct Figures {
        Duration longest_queue{};
        double share_of_link = 0;
    };
    Figures run_for(Duration time) {
        Figures figures;
        for (const Instant end = now_ + time; now_ < end;) {
            const Segment segment = segments_.front();
            segments_.pop_front();
            now_ = std::max(now_, segment.acknowledged_at);
            segment.sender->flight -= segment.bytes;
            segment.sender->window.measured(segment.flight, now_ - segment.sent_at, now_, now_ + 5h);
            send(*segment.sender);
            figures.longest_queue = std::max(figures.longest_queue, queue());
            figures.share_of_link += 1.0 * time_for(segment.bytes) / time;
        }
        return figures;
    }
    /// The acknowledgements of that time arrive together at its end.
    void stall(Duration time) { now_ += time; }

    std::int64_t bytes_per_ms;
    Duration round_trip; ///< including the queues of other programs

private:
    struct Sender {
        FlightWindow window;
        std::size_t flight = 0;
    };
    struct Segment {
        Sender* sender = nullptr;
        std::size_t bytes = 0;
        std::size_t flight = 0;
        Instant sent_at;
        Instant acknowledged_at;
    };

    Duration time_for(std::size_t bytes) const {
        return Duration{1ms} * static_cast<std::int64_t>(bytes) / bytes_per_ms;
    }
    void send(Sender& sender) {
        const std::size_t window = sender.window.bytes();
        if (sender.flight + window / 8 > window) return;
        while (sender.flight < window) {
            const std::size_t bytes = std::min(window - sender.flight, window / 8 + 1);
            sender.flight += bytes;
            busy_until_ = std::max(busy_until_, now_) + time_for(bytes);
            segments_.push_back({&sender, bytes, sender.flight, now_, busy_until_ + round_trip});
        }
    }

    Instant now_{1h};
    Instant busy_until_;
    std::deque<Sender> senders_;
    std::deque<Segment> segments_;
};

TEST(SessionFlightWindow, FillsAnyPathWithinItsMargin) {
    for (const std::int64_t bytes_per_ms : {125, 12'500, 1'250'000})
        for (const Duration round_trip : {200us, 2000us, 30'000us, 100'000us, 300'000us}) {
            SCOPED_TRACE(testing::Message() << bytes_per_ms << " kB/s, " << round_trip / 1us << " us");
            SharedLink link{bytes_per_ms, round_trip};
            link.add_sender(round_trip);
            link.run_for(20s);
            const SharedLink::Figures figures = link.run_for(1min);
            EXPECT_GT(figures.share_of_link, 0.9);
            EXPECT_LE(figures.longest_queue, 60ms + round_trip);
        }
}

TEST(SessionFlightWindow, FollowsTheRateAndTheDelayOfThePath) {
    SharedLink link{12'500, 1ms};
    link.add_sender(1ms);
    link.run_for(10s);

    link.bytes_per_ms = 125;
    link.run_for(20s);
    EXPECT_LE(link.run_for(10s).longest_queue, 62ms);

    link.bytes_per_ms = 10'000;
    link.round_trip = 200ms;
    link.run_for(20s);
    EXPECT_GT(link.run_for(10s).share_of_link, 0.8);
}

TEST(SessionFlightWindow, DoesNotShrinkForTheQueueOfAnotherProgram) {
    SharedLink link{1250, 30ms};
    const FlightWindow& window = link.add_sender(30ms);
    link.run_for(10s);
    const std::size_t before = window.bytes();
    link.round_trip = 500ms;
    link.run_for(2s);
    EXPECT_GE(window.bytes(), before);
}

TEST(SessionFlightWindow, GrowsBehindAQueueThatIsShorterThanItsMargin) {
    SharedLink link{12'500, 50ms};
    link.add_sender(1ms);
    link.run_for(3s);
    EXPECT_GT(link.run_for(10s).share_of_link, 0.9);
}

TEST(SessionFlightWindow, IsNotLoweredByAStall) {
    SharedLink link{12'500, 30ms};
    const FlightWindow& window = link.add_sender(30ms);
    link.run_for(10s);
    const std::size_t before = window.bytes();
    link.stall(500ms);
    link.run_for(1ms);
    EXPECT_GE(window.bytes(), before);
}

TEST(SessionFlightWindow, IsNotLoweredByLateSmallMessages) {
    FlightWindow window{30ms};
    Instant now{1h};
    window.measured(500'000, 30ms, now);
    for (const Duration took : {200ms, 200ms, 30ms}) {
        window.measured(100, took, now += took);
        EXPECT_EQ(window.bytes(), 1'000'000U);
    }
}

TEST(SessionFlightWindow, DoesNotBuildAQueueTogetherWithOtherSenders) {
    std::array<FlightWindow, 8> windows;
    Duration longest{};
    for (Instant now{0s}; now < Instant{5min};) {
        Duration took{}; // at 32 kB/s, where the smallest windows take 128 ms together
        for (const FlightWindow& window : windows)
            took += Duration{1ms} * static_cast<std::int64_t>(window.bytes()) / 32;
        now += took + 7ms; // until the last sender has its acknowledgement
        for (std::size_t i = 0; i < windows.size(); ++i)
            if (now > Instant{1s * static_cast<int>(i)})
                windows[i].measured(windows[i].bytes(), took + 1ms * static_cast<int>(i), now);
        if (now > Instant{1min}) longest = std::max(longest, took);
    }
    EXPECT_LT(longest, 300ms);
}

TEST(SessionFlightWindow, DoesNotBuildAQueueOnTheOneThatItFoundAtItsStart) {
    SharedLink link{125, 2ms};
    for (int sender = 0; sender < 8; ++sender) {
        link.add_sender(link.round_trip + link.queue());
        link.run_for(700ms);
    }
    link.run_for(10s);
    EXPECT_LT(link.run_for(2min).longest_queue, 300ms);
}

TEST(SessionFlightWindow, ManyFloodsOnAFastLinkDelayNoHeartbeatByASecond) {
    SharedLink link{12'500, 2ms};
    for (int sender = 0; sender < 20; ++sender) {
        link.add_sender(link.round_trip);
        link.run_for(130ms);
    }
    link.run_for(10s);
    EXPECT_LT(link.run_for(1min).longest_queue, 600ms);
}

TEST(SessionFlightWindow, DoesNotShrinkBehindAQueueThatIsLongerThanAnyMargin) {
    FlightWindow window{30ms};
    for (Instant now{1h}; now < Instant{1h + 10s}; now += 900ms)
        window.measured(window.bytes(), 900ms, now, now - 1h);
    EXPECT_GE(window.bytes(), FlightWindow::bytes_initial);
}

// A token bucket passes the first flight at once, however low its rate is.
TEST(SessionFlightWindow, OnlyDoublesAfterAFastFlight) {
    for (const Duration round_trip : {200us, 300'000us}) {
        FlightWindow window{round_trip};
        window.measured(window.bytes(), round_trip, Instant{1h});
        EXPECT_EQ(window.bytes(), 2 * FlightWindow::bytes_initial);
    }
}

/// A window that is given single samples, with pauses in between.
class IdleFlightWindow : public testing::Test {
protected:
    static constexpr UplinkLoad ten_floods{.bytes = 500'000, .full_windows = 10};

    static UplinkLoad waking(std::size_t bytes) { return {.bytes = bytes, .waking_bytes = bytes}; }
    /// Alone, the session finds that `bytes` fill its path.
    void measure_path(Duration round_trip, std::size_t bytes) {
        window = FlightWindow{round_trip};
        acknowledge(bytes, 2 * round_trip);
        ASSERT_EQ(wake_after_pause(), bytes);
    }
    void acknowledge(std::size_t flight, Duration took, const UplinkLoad& others = {},
                     std::optional<std::size_t> requested_behind = {}) {
        window.measured(flight, took, now += took, {}, others, requested_behind);
    }
    std::size_t wake_after_pause(const UplinkLoad& others = {}) {
        window.share(0, others, now += 10s);
        return window.bytes();
    }

    Instant now{1h};
    FlightWindow window;
};

TEST_F(IdleFlightWindow, KeepsWhatItHasGrownToBetweenTwoMessagesOfAnExchange) {
    measure_path(30ms, 1'000'000);
    acknowledge(wake_after_pause(waking(300'000)), 30ms, waking(300'000));
    window.share(0, waking(1'000'000), now);
    EXPECT_TRUE(window.is_idle());
    EXPECT_EQ(window.bytes(), 2 * FlightWindow::bytes_initial);
}

TEST_F(IdleFlightWindow, DoesNotTrustOneFastSampleBehindAQueue) {
    measure_path(2ms, 50'000);
    acknowledge(1'000'000, 20ms); // four times the rate
    EXPECT_LT(wake_after_pause(), 75'000U);
}

TEST_F(IdleFlightWindow, FollowsALinkThatSlowsDownTooLittleForAProbe) {
    measure_path(2ms, 50'000);
    for (int burst = 0; burst < 30; ++burst) acknowledge(50'000, 20ms);
    EXPECT_LT(wake_after_pause(), 12'000U);
}

TEST_F(IdleFlightWindow, DividesThePathAgainAfterABroadcastWasLate) {
    measure_path(2ms, 100'000);
    acknowledge(100'000, 4ms, waking(1'000'000));
    ASSERT_GE(wake_after_pause(waking(500'000)), 100'000U);
    acknowledge(100'000, 400ms, waking(1'000'000));
    EXPECT_EQ(wake_after_pause(waking(500'000)), FlightWindow::bytes_initial);
}

TEST_F(IdleFlightWindow, GetsNoMoreBesideABystanderThanAlone) {
    measure_path(2ms, 50'000);
    acknowledge(250'000, 20ms, waking(3000));
    EXPECT_LE(wake_after_pause(waking(3000)), 50'000U);
}

TEST_F(IdleFlightWindow, DoesNotGrowForTheBytesThatLeftBeforeOthersWoke) {
    measure_path(30ms, 1'000'000);
    acknowledge(500'000, 45ms, ten_floods);
    EXPECT_LT(window.bytes(), 100'000U);
}

// The probe of one session does not empty that queue, and so takes it for base delay.
TEST_F(IdleFlightWindow, GrowsSlowlyBehindTheQueueOfItsOwnNode) {
    measure_path(30ms, 1'000'000);
    const std::size_t share = wake_after_pause(ten_floods);
    for (int round = 0; round < 8; ++round) acknowledge(window.bytes(), 200ms, ten_floods);
    EXPECT_GT(window.bytes(), share);
    EXPECT_LT(window.bytes(), share + share / 8);
}

TEST_F(IdleFlightWindow, GrowsIfABusyLoopAcknowledgesAllItsQuartersAtOnce) {
    measure_path(500us, 40'000);
    acknowledge(40'000, 5ms, {}, 10'000);
    EXPECT_GT(wake_after_pause(), 50'000U);
}

TEST_F(IdleFlightWindow, GrowsIfABusyLoopAcknowledgesItsQuartersInOneIteration) {
    measure_path(500us, 40'000);
    for (const std::size_t bytes : {10'000U, 20'000U, 30'000U, 40'000U}) acknowledge(bytes, 5ms, {}, bytes);
    EXPECT_GT(wake_after_pause(), 50'000U);
}

TEST_F(IdleFlightWindow, ShrinksIfAThinLinkTakesAsLongAndSpreadsTheQuarters) {
    measure_path(500us, 40'000);
    for (const int quarters : {1, 2, 3, 4}) {
        const std::size_t bytes = 10'000 * static_cast<std::size_t>(quarters);
        acknowledge(bytes, 500us + quarters * 1125us, {}, bytes);
    }
    EXPECT_LT(wake_after_pause(), 37'000U);
}

TEST_F(IdleFlightWindow, DoesNotTakeAStallForABusyLoop) {
    measure_path(500us, 40'000);
    acknowledge(40'000, 100ms, {}, 10'000);
    EXPECT_LE(wake_after_pause(), 40'000U);
}

} // namespace
} // namespace muster::transport
