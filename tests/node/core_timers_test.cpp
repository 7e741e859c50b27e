// SPDX-License-Identifier: Apache-2.0
/// The way from a timer of the core to the coroutine that runs it.
#include "node/common/core_timers.hpp"
#include "node/common/trigger.hpp"
#include "world.hpp"
#include <muster/net/task_group.hpp>

namespace muster::test {
namespace {

/// Each test begins with a heartbeat timer that has fired, and that no coroutine has taken yet.
class FiredCoreTimer : public testing::Test {
protected:
    static constexpr TimerKey beat{CoreTimer::Beat, 0};

    void SetUp() override {
        world.add_host();
        timers.emplace(*world.start(0).runtime);
        set(beat, 10ms);
        world.network.run_for(20ms);
    }
    void set(TimerKey key, Duration delay) {
        timers->set(key, delay, [this, key] { timers->mark_due(key); });
    }

    std::optional<CoreTimers> timers;
    World world;
};

TEST_F(FiredCoreTimer, IsTakenOnceAndOnlyByItsKind) {
    EXPECT_FALSE(timers->take_due(CoreTimer::GossipSpeedUp));
    EXPECT_EQ(timers->take_due(CoreTimer::Beat), beat);
    EXPECT_FALSE(timers->take_due(CoreTimer::Beat));
}

TEST_F(FiredCoreTimer, CanStillBeCancelled) {
    timers->cancel(beat);
    world.network.run_for(1s);
    EXPECT_FALSE(timers->take_due(CoreTimer::Beat));
}

TEST_F(FiredCoreTimer, ThatIsMovedIsDueOnlyAtItsLastTime) {
    set(beat, 50ms);
    set(beat, 100ms);
    world.network.run_for(90ms);
    EXPECT_FALSE(timers->take_due(CoreTimer::Beat));
    world.network.run_for(20ms);
    EXPECT_EQ(timers->take_all_due(), std::vector{beat});
}

/// Each test begins with a coroutine that has run one round, and waits as those of the daemon do.
class TriggeredCoroutine : public testing::Test {
protected:
    void SetUp() override {
        world.add_host();
        net::Runtime& runtime = *world.start(0).runtime;
        trigger.emplace(runtime);
        tasks.emplace(runtime);
        on_loop([this] { tasks->spawn(count_rounds()); });
        ASSERT_EQ(rounds, 1);
    }
    net::Task<void> count_rounds() {
        const auto local = std::make_shared<int>();
        frame = local;
        while (!tasks->stopping()) {
            ++rounds;
            auto due = trigger->wait();
            co_await std::move(due);
        }
    }
    void on_loop(UniqueFunction<void()> step) {
        world[0].runtime->post(std::move(step));
        world.network.run_for(10ms);
    }

    int rounds = 0;
    std::weak_ptr<int> frame; ///< expires with the coroutine
    std::optional<Trigger> trigger;
    std::optional<net::TaskGroup> tasks;
    World world;
};

TEST_F(TriggeredCoroutine, RunsInsideEachFire) {
    on_loop([this] {
        trigger->fire();
        EXPECT_EQ(rounds, 2);
        trigger->fire();
        EXPECT_EQ(rounds, 3);
    });
    EXPECT_EQ(rounds, 3);
}

TEST_F(TriggeredCoroutine, EndsWithTheFirstFireAfterItsCancellation) {
    on_loop([this] { tasks->cancel(); });
    EXPECT_FALSE(frame.expired());
    on_loop([this] {
        trigger->fire();
        trigger->fire(); // nobody waits any more
    });
    EXPECT_TRUE(tasks->empty());
    EXPECT_EQ(rounds, 1);
}

TEST_F(TriggeredCoroutine, IsDestroyedWithItsRuntime) {
    world[0].kill();
    EXPECT_TRUE(frame.expired());
    trigger->fire();
    EXPECT_EQ(rounds, 1);
}

TEST_F(TriggeredCoroutine, MayOutliveItsTrigger) {
    trigger.reset();
    EXPECT_FALSE(frame.expired());
    world[0].kill();
    EXPECT_TRUE(frame.expired());
}

} // namespace
} // namespace muster::test
