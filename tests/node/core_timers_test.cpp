// SPDX-License-Identifier: Apache-2.0
#include "node/common/core_timers.hpp"
#include "world.hpp"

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

} // namespace
} // namespace muster::test
