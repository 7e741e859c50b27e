// SPDX-License-Identifier: Apache-2.0
/// What counts as a loop's work, on every back end.
#include "net/loop_meter.hpp"

#include "suite.hpp"
#include <muster/sim/runtime.hpp>
#include <thread>

namespace muster::net::test {
namespace {

class LoopMeters : public RuntimeSuite {
protected:
    LoopTimes times() { return LoopMeter::of(runtime())->times(runtime().monotonic_now()); }
    /// Runs `action` as a handler, and then lets the loop idle for `rest`.
    void run_handler(const std::function<void()>& action, Duration rest = {}) {
        runtime().post([this, &action, rest] {
            action();
            runtime().schedule(runtime().monotonic_now() + rest, [this] { stage().stop(); });
        });
        stage().run();
    }
    void block_for(Duration time) {
        if (auto* const simulated = dynamic_cast<sim::Runtime*>(&runtime()))
            simulated->spend(time);
        else
            std::this_thread::sleep_for(time);
    }
};

INSTANTIATE_TEST_SUITE_P(Net, LoopMeters, ::testing::ValuesIn(backends()), backend_name);

TEST(SharedStopwatch, AddsUpItsPeriodsAndTheOneThatRuns) {
    SharedStopwatch watch;
    EXPECT_EQ(watch.total(Instant{5s}), 0s);
    watch.start(Instant{10s});
    EXPECT_EQ(watch.total(Instant{11s}), 1s);
    watch.stop(Instant{12s});
    watch.stop(Instant{13s});
    EXPECT_EQ(watch.total(Instant{20s}), 2s);
    watch.start(Instant{20s});
    watch.start(Instant{21s});
    EXPECT_EQ(watch.total(Instant{23s}), 5s);
}

TEST(LoopTimes, TakeTheLargerOfAwakeAndCpuTime) {
    const LoopTimes before{.awake = 10s, .cpu = 20s};
    EXPECT_EQ((LoopTimes{.awake = 13s, .cpu = 21s}.worked_since(before)), 3s) << "a handler has blocked";
    EXPECT_EQ((LoopTimes{.awake = 11s, .cpu = 24s}.worked_since(before)), 4s) << "the kernel has worked";
}

TEST_P(LoopMeters, CountAHandlerThatBlocksWhileItStillRuns) {
    const LoopTimes before = times();
    Duration inside{};
    run_handler([&] {
        block_for(20ms);
        inside = times().worked_since(before);
    });
    EXPECT_GE(inside, 20ms);
    EXPECT_GE(times().worked_since(before), inside);
}

TEST_P(LoopMeters, DoNotCountSleep) {
    // A loop that counted its sleep would do so each time, and a busy machine delays it only now and then.
    Duration least = Duration::max();
    for (int attempt = 0; attempt < 20 && least >= 20ms; ++attempt) {
        const LoopTimes before = times();
        run_handler([] {}, 40ms);
        least = std::min(least, times().worked_since(before));
    }
    EXPECT_LT(least, 20ms);
}

TEST_P(LoopMeters, StandStillWhileNobodyRunsTheLoop) {
    run_handler([] {});
    const LoopTimes before = times();
    const LoopTimes later = LoopMeter::of(runtime())->times(runtime().monotonic_now() + 1h);
    EXPECT_EQ(later.worked_since(before), 0s);
}

TEST_P(LoopMeters, HaveTheCpuTimeOfTheThreadOnUring) {
    const LoopTimes before = times();
    run_handler([] {
        // Longer than a tick of the coarsest CPU clock.
        timespec start{};
        timespec time{};
        clock_gettime(CLOCK_THREAD_CPUTIME_ID, &start);
        do clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
        while (std::chrono::seconds{time.tv_sec - start.tv_sec} + Duration{time.tv_nsec - start.tv_nsec} <
               20ms);
    });
    // The wall time of spins is subtracted, which a busy machine can stretch.
    EXPECT_EQ(times().cpu != before.cpu, runtime().backend() == "uring");
}

} // namespace
} // namespace muster::net::test
