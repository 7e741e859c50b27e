// SPDX-License-Identifier: Apache-2.0
// Flight windows that are always full, on a model of one link.
#include "transport/session/flight_window.hpp"
#include <array>
#include <deque>
#include <gtest/gtest.h>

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

} // namespace
} // namespace muster::transport
