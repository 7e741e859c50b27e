// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A replacement of clock_gettime, for counts under valgrind.
/// Acknowledgements, heartbeats and the sampling of turns follow the clock, so their share of a count would
/// depend on the machine's speed. After start(), each reading adds 1 us, about the pace of a real run.
#include <cstdint>
#include <ctime>
#include <dlfcn.h>

namespace muster::bench {

/// It needs no lock, because valgrind runs one thread at a time.
class SteppedClock {
public:
    void start() {
        const std::int64_t now = real_ns(CLOCK_MONOTONIC);
        suspended_ns_ = real_ns(CLOCK_BOOTTIME) - now;
        now_ns_ = real_ns(CLOCK_MONOTONIC);
    }

    int read(clockid_t clock, timespec* time) noexcept {
        if (now_ns_ == 0) return read_real(clock, time);
        std::int64_t ns = 0;
        switch (clock) {
        case CLOCK_MONOTONIC: ns = now_ns_ += step_ns; break;
        case CLOCK_MONOTONIC_COARSE: ns = now_ns_ - now_ns_ % tick_ns; break;
        case CLOCK_BOOTTIME: ns = now_ns_ + suspended_ns_; break; // or leases would end before their renewal
        default: return read_real(clock, time);
        }
        *time = {ns / second_ns, ns % second_ns};
        return 0;
    }

private:
    static constexpr std::int64_t step_ns = 1000, tick_ns = 4'000'000, second_ns = 1'000'000'000;

    [[gnu::noinline]] static int read_real(clockid_t clock, timespec* time) noexcept {
        using Function = int (*)(clockid_t, timespec*);
        static const auto real = reinterpret_cast<Function>(dlsym(RTLD_NEXT, "clock_gettime"));
        return real(clock, time);
    }
    static std::int64_t real_ns(clockid_t clock) {
        timespec time{};
        read_real(clock, &time);
        return time.tv_sec * second_ns + time.tv_nsec;
    }

    std::int64_t now_ns_ = 0; ///< 0 before start()
    std::int64_t suspended_ns_ = 0;
};

} // namespace muster::bench
