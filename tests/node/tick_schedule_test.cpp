// SPDX-License-Identifier: Apache-2.0
#include "node/common/interval.hpp"
#include "node/common/tick_schedule.hpp"
#include "world.hpp"
#include <gtest/gtest.h>
#include <muster/net/task_group.hpp>
#include <string>
#include <vector>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

/// Records the ticks of each wake-up by their letters.
struct RecordedTicks {
    void add(char letter, Duration first, Duration interval) {
        schedule.add(now + first, [this, letter, interval] {
            wake_ups.back() += letter;
            return interval;
        });
    }
    void wake(Duration late = {}) {
        now = schedule.next() + late;
        wake_ups.emplace_back();
        schedule.run_due(
            now, [this] { checked_at.push_back(now); }, [this] { return now; });
    }

    TickSchedule schedule;
    Instant now{};
    std::vector<std::string> wake_ups;
    std::vector<Instant> checked_at; ///< before each tick
};

TEST(TickSchedule, RunsTicksTogetherAlthoughEachWakeUpIsALittleLate) {
    RecordedTicks ticks;
    ticks.add('a', 1s, 1s);
    ticks.add('b', 1s, 1s);
    ticks.add('c', 3s, 3s);
    for (int i = 0; i < 6; ++i) ticks.wake(100us);
    EXPECT_EQ(ticks.wake_ups, (std::vector<std::string>{"ab", "ab", "abc", "ab", "ab", "abc"}));
}

net::Task<void> record_rounds(net::Runtime& runtime, RecordedTicks& ticks) {
    Interval interval{runtime, ticks.schedule, ticks.now + 1s, 1s};
    while (co_await interval.tick()) ticks.wake_ups.back() += 'i';
}

TEST(Interval, ResumesItsCoroutineInsideTheSharedWakeUpAndEndsItWithTheSchedule) {
    World world;
    world.start_all(1);
    net::Runtime& runtime = *world[0].runtime;
    RecordedTicks ticks;
    net::TaskGroup tasks{runtime};
    tasks.spawn(record_rounds(runtime, ticks));
    world.network.run_for(1ms);
    ticks.add('a', 2s, 2s);
    for (int i = 0; i < 4; ++i) ticks.wake();
    EXPECT_EQ(ticks.wake_ups, (std::vector<std::string>{"i", "ia", "i", "ia"}));

    ticks.schedule.close();
    tasks.spawn(record_rounds(runtime, ticks));
    world.network.run_for(1ms);
    EXPECT_TRUE(tasks.empty());
    EXPECT_EQ(ticks.wake_ups.back(), "ia");
}

TEST(TickSchedule, RunsATickOnceAfterAPauseAndThenWaitsItsWholeInterval) {
    RecordedTicks ticks;
    ticks.add('a', 1s, 1s);
    ticks.wake(10500ms);
    EXPECT_EQ(ticks.wake_ups, std::vector<std::string>{"a"});
    EXPECT_EQ(ticks.schedule.next(), ticks.now + 1s);
}

TEST(TickSchedule, AStallWithinOneTickIsSeenBeforeTheNextAndDelaysBoth) {
    RecordedTicks ticks;
    ticks.schedule.add(Instant{1s}, [&ticks]() -> Duration {
        ticks.now += 5s;
        return 1s;
    });
    ticks.add('a', 1s, 1s);
    ticks.wake();
    EXPECT_EQ(ticks.checked_at, (std::vector{Instant{1s}, Instant{6s}}));
    EXPECT_EQ(ticks.schedule.next(), Instant{7s});
}

TEST(TickSchedule, ATickThatChangesItsIntervalJoinsTheOthersOfThatInterval) {
    RecordedTicks ticks;
    ticks.schedule.add(ticks.now + 300ms, [&ticks]() -> Duration {
        ticks.wake_ups.back() += 'j';
        return ticks.now < Instant{1100ms} ? 300ms : 1s;
    });
    ticks.add('a', 1s, 1s);
    for (int i = 0; i < 7; ++i) ticks.wake();
    EXPECT_EQ(ticks.wake_ups, (std::vector<std::string>{"j", "j", "j", "a", "j", "ja", "ja"}));
}

TEST(TickSchedule, ATickJoinsOthersThatHaveNotRunYet) {
    RecordedTicks ticks;
    ticks.schedule.add(ticks.now + 100ms, [&ticks]() -> Duration {
        ticks.wake_ups.back() += 'j';
        return 1s;
    });
    ticks.add('a', 1s, 1s);
    for (int i = 0; i < 5; ++i) ticks.wake();
    EXPECT_EQ(ticks.wake_ups, (std::vector<std::string>{"j", "a", "ja", "ja", "ja"}));
}

} // namespace
} // namespace muster::test
