// SPDX-License-Identifier: Apache-2.0
/// The properties of QueuePace, on a model of one queue with its callers.
#include "mailbox/queue_pace.hpp"
#include <deque>
#include <functional>
#include <gtest/gtest.h>
#include <map>
#include <random>

namespace muster::queue_pace_test {
namespace {

using namespace std::chrono_literals;
using detail::AskTime;

constexpr Duration timeout = 1s;

/// Calls QueuePace as an entity does, or only at the front as a handler does.
class ModelQueue {
public:
    struct Tally {
        std::int64_t answered = 0;
        std::int64_t late = 0;
        std::int64_t refused_on_arrival = 0;
        std::int64_t refused_at_front = 0;

        std::int64_t failed() const { return late + refused_on_arrival + refused_at_front; }
    };

    /// If the turns are uneven, one in five takes 21 times as long as the others.
    ModelQueue(bool is_entity, Duration mean_turn, bool is_uneven)
        : is_entity_(is_entity), mean_turn_(mean_turn), is_uneven_(is_uneven) {}

    /// It asks again at once after a reply, and `pause` after a failure.
    void add_waiting_caller(Duration pause) {
        ask([this, pause](bool is_answered) {
            after(is_answered ? Duration{} : pause, [this, pause] { add_waiting_caller(pause); });
        });
    }
    void add_fixed_rate(std::int64_t percent) {
        ask([](bool) {});
        after(mean_turn_ * 100 / percent, [this, percent] { add_fixed_rate(percent); });
    }
    /// Adds that load for `length`, and returns when the last of its asks has left the queue.
    void overload(std::int64_t percent, Duration length) {
        std::int64_t open = 0;
        for (Duration at{}; at < length; at += mean_turn_ * 100 / percent, ++open)
            after(at, [this, &open] { ask([&open](bool) { --open; }); });
        while (open > 0) step();
    }
    /// Adds `extra` to each of the next turns, and returns when the last of them has ended.
    void slow_down(std::int64_t turns, Duration extra) {
        extra_ = extra;
        for (const std::int64_t last = turns_ + turns; turns_ < last;) step();
        extra_ = {};
        run_for(turn_ends_ - now_);
    }
    Tally run_for(Duration time) {
        tally_ = {};
        const Instant end = now_ + time;
        while (!events_.empty() && events_.begin()->first <= end) step();
        now_ = end;
        return tally_;
    }

private:
    struct Ask {
        AskTime time;
        std::function<void(bool)> on_outcome;
    };

    void after(Duration time, std::function<void()> event) { events_.emplace(now_ + time, std::move(event)); }
    void step() {
        const auto event = events_.extract(events_.begin());
        now_ = event.key();
        event.mapped()();
        while (!is_busy_ && !queue_.empty()) take_front();
    }
    void ask(std::function<void(bool)> on_outcome) {
        const AskTime time{now_ + timeout, timeout};
        const Duration work = shortest_.get() * static_cast<std::int64_t>(queue_.size() + 1);
        if (is_entity_ && !pace_.admits(time, now_, queue_.size(), work)) {
            ++tally_.refused_on_arrival;
            return on_outcome(false);
        }
        queue_.push_back({time, std::move(on_outcome)});
        if (!is_busy_) take_front();
    }
    void take_front() {
        const Ask front = std::move(queue_.front());
        queue_.pop_front();
        if (!pace_.runs(front.time, now_, shortest_.get())) {
            ++tally_.refused_at_front;
            return front.on_outcome(false);
        }
        if (is_entity_) pace_.note_turn(now_, queue_.size());

        const std::int64_t fifths = ++turns_ % 5 == 0 ? 21 : 1;
        const Duration length = extra_ + (is_uneven_ ? mean_turn_ * fifths / 5 : mean_turn_);
        is_busy_ = true;
        turn_ends_ = now_ + length;
        after(length, [this, front, length] {
            is_busy_ = false;
            shortest_.note(length);
            const bool is_in_time = now_ <= front.time.deadline;
            ++(is_in_time ? tally_.answered : tally_.late);
            front.on_outcome(is_in_time);
        });
    }

    bool is_entity_;
    Duration mean_turn_;
    bool is_uneven_;
    Duration extra_{};

    Instant now_ = Instant{} + 1h;
    std::multimap<Instant, std::function<void()>> events_;
    std::deque<Ask> queue_;
    detail::mail::QueuePace pace_;
    detail::mail::ShortestTurn shortest_;
    bool is_busy_ = false;
    Instant turn_ends_{};
    std::int64_t turns_ = 0;
    Tally tally_;
};

/// The parameters: whether the queue is an entity's, and whether its turns are uneven.
class PacedQueue : public testing::TestWithParam<std::tuple<bool, bool>> {
protected:
    static constexpr std::uint64_t seeds = 100;

    static bool is_entity() { return std::get<0>(GetParam()); }
    static ModelQueue make_queue(Duration mean_turn) {
        return {is_entity(), mean_turn, std::get<1>(GetParam())};
    }

    std::int64_t between(std::int64_t least, std::int64_t most) {
        return least + static_cast<std::int64_t>(random_() % static_cast<std::uint64_t>(most - least + 1));
    }
    /// One slow turn, many slow turns, or an overload. Returns at its end.
    void disturb(ModelQueue& queue) {
        const std::int64_t kind = between(0, 2);
        if (kind == 0) return queue.slow_down(1, 1ms * between(300, 3000));
        const Duration length = 1ms * between(100, 4000);
        if (kind == 1) {
            const Duration extra = 1ms * between(5, 100);
            return queue.slow_down(length / extra, extra);
        }
        queue.overload(between(50, 500), length);
    }
    /// `add_load` gets the mean turn, and a percentage from 50 to 99.
    void expect_recovery(const std::function<void(ModelQueue&, Duration, std::int64_t)>& add_load) {
        std::uint64_t disturbed = 0;
        for (std::uint64_t seed = 0; seed < seeds; ++seed) {
            random_.seed(seed);
            const Duration mean_turn = 1us * between(5000, 40'000);
            ModelQueue queue = make_queue(mean_turn);
            add_load(queue, mean_turn, 50 + static_cast<std::int64_t>(seed % 50));
            if (queue.run_for(3 * timeout).failed() != 0) continue; // too much for turns this uneven
            ++disturbed;
            for (int round = 0; round < 2; ++round) {
                disturb(queue);
                queue.run_for(2 * timeout);
                EXPECT_EQ(queue.run_for(4 * timeout).failed(), 0) << "seed " << seed << ", round " << round;
            }
        }
        EXPECT_GE(disturbed, seeds * 9 / 10);
    }

private:
    std::mt19937_64 random_{seeds};
};
INSTANTIATE_TEST_SUITE_P(, PacedQueue, testing::Combine(testing::Bool(), testing::Bool()));

TEST_P(PacedQueue, ServesCallersThatWaitAgainWithinTwoTimeouts) {
    expect_recovery([this](ModelQueue& queue, Duration mean_turn, std::int64_t percent) {
        const Duration pause = 10ms * (1 << between(0, 6));
        const Duration wait = timeout * 19 / 20 * percent / 100;
        for (std::int64_t caller = 0; caller < wait / mean_turn; ++caller) queue.add_waiting_caller(pause);
    });
}

TEST_P(PacedQueue, ServesAFixedRateAgainWithinTwoTimeouts) {
    expect_recovery([](ModelQueue& queue, Duration, std::int64_t percent) { queue.add_fixed_rate(percent); });
}

TEST_P(PacedQueue, AnswersAtItsCapacityUnderOverload) {
    for (const Duration mean_turn : {10ms, 37ms})
        for (const std::int64_t percent : {105, 125, 200, 1000}) {
            SCOPED_TRACE(testing::Message() << percent << " % with turns of " << mean_turn / 1ms << " ms");
            ModelQueue queue = make_queue(mean_turn);
            queue.add_fixed_rate(percent);
            queue.run_for(25s);
            const ModelQueue::Tally tally = queue.run_for(30s);
            EXPECT_GE(tally.answered, 30s / mean_turn * 95 / 100);
            EXPECT_GE(tally.refused_on_arrival, is_entity() ? 9 * tally.refused_at_front : 0);
        }
}

TEST(CatchingUp, SparesAPatientAskAndEndsThoughItKeepsRefusing) {
    detail::mail::QueuePace pace;
    const Instant start = Instant{} + 1h;
    ASSERT_FALSE(pace.runs({start, 1s}, start, {}));
    EXPECT_TRUE(pace.runs({start + 4s, 10s}, start, {}));
    for (Instant now = start; now < start + 2s; now += 100ms)
        EXPECT_EQ(pace.runs({now + 400ms, 1s}, now, {}), now >= start + 1s);
}

} // namespace
} // namespace muster::queue_pace_test
