// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The clock of promises to other nodes. CLOCK_MONOTONIC stands still while the machine is suspended.
#include <chrono>
#include <ctime>
#include <muster/net/runtime.hpp>
#include <muster/time.hpp>

namespace muster {

/// CLOCK_BOOTTIME, or the virtual time of a simulator.
class BootClock {
public:
    /// `runtime` must outlive each call of now().
    explicit BootClock(const net::Runtime& runtime)
        : runtime_(runtime), is_real_(runtime.backend() == "uring" || runtime.backend() == "epoll") {}

    bool is_real() const noexcept { return is_real_; }
    Instant now() const noexcept { return is_real_ ? real_now() : runtime_.monotonic_now(); }
    /// Any thread.
    static Instant real_now() noexcept {
        timespec time{};
        clock_gettime(CLOCK_BOOTTIME, &time);
        return Instant{std::chrono::seconds{time.tv_sec} + Duration{time.tv_nsec}};
    }

private:
    const net::Runtime& runtime_;
    bool is_real_;
};

} // namespace muster
