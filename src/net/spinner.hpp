// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Whether, and how long, an idle loop looks for work before it sleeps (architecture.md, The event loop).
#include "loop_meter.hpp"
#include <algorithm>
#include <cstdint>
#include <muster/metrics.hpp>
#include <muster/net/idle_policy.hpp>
#include <utility>

namespace muster::net {

/// Follows an IdlePolicy. A value: its user has the clock and knows how to look for work.
///
/// It learns from its own attempts alone, so it needs to know neither how many CPUs there are nor who else
/// runs there. The thread that it waits for may need the same CPU, so it yields between its looks.
class Spinner {
public:
    /// Sleeps without spinning between two attempts, at most: in vain, spinning costs 50 ns a sleep.
    static constexpr std::uint32_t pause_max = 1024;
    /// Nobody but another thread, or the machine's host, takes the CPU away for that long.
    static constexpr Duration displaced_min = std::chrono::microseconds(100);
    /// A thread that keeps the CPU this long after a yield is busy, and takes a whole time slice each time.
    static constexpr Duration busy_min = std::chrono::microseconds(500);
    /// A yield that takes this long has run another thread, so every look is followed by a yield.
    static constexpr Duration switched_min = std::chrono::microseconds(3);
    /// Between two yields on a CPU that no other thread has wanted.
    static constexpr Duration yield_interval = std::chrono::microseconds(10);
    /// What a yield counts towards IdlePolicy::spin_max at most. The rest is another thread's time.
    static constexpr Duration yield_cost_max = std::chrono::microseconds(1);

    /// After a yield to a busy thread there is none for this long. The time grows eightfold if that repeats.
    static constexpr Duration yield_pause_min = std::chrono::milliseconds(25);
    static constexpr Duration yield_pause_max = 64 * yield_pause_min;

    /// Never spins.
    Spinner() = default;
    Spinner(const IdlePolicy& policy, Metrics& metrics)
        : spin_max_(std::clamp(policy.spin_max, Duration::zero(), Duration(std::chrono::seconds(1)))),
          always_(policy.spin_always), found_(&metrics.counter("runtime.spin.found")),
          in_vain_(&metrics.counter("runtime.spin.in_vain")) {}

    /// From now on `meter` does not count spins as work.
    void report_to(ThreadMeter& meter) noexcept { meter_ = &meter; }

    /// For the next spins. Only loops that hand single messages to each other gain by yielding.
    void allow_yields(bool is_allowed) noexcept { may_yield_ = is_allowed; }

    /// To be asked before each sleep: whether to spin() first.
    bool due() noexcept {
        if (spin_max_ == Duration::zero()) return false;
        if (left_ == 0) return true;
        --left_;
        return false;
    }

    /// Looks for work until `look()` finds some, which is true, until `deadline` or for as long as the policy
    /// allows. `clock()` is the time, and `yield()` offers the CPU to other threads.
    template <class Clock, class Look, class Yield>
    bool spin(Instant deadline, const Clock& clock, const Look& look, const Yield& yield) {
        Instant time = clock();
        if (deadline <= time) return false;
        // What is there already says nothing about spinning: a sleep would have found it, too. Nodes that
        // share a loop leave such work with each message to one another.
        if (look()) return true;
        if (meter_ != nullptr) meter_->begin_spin(time);
        Instant yield_at = next_yield(time);
        for (Duration left = spin_max_;;) {
            const bool yields = may_yield_ && !always_ && time >= yield_at;
            const Instant start = time;
            if (yields) {
                yield();
                time = clock();
                shares_cpu_ = time - start >= switched_min;
                if (time - start >= busy_min) pause_yields(time);
                yield_at = next_yield(time);
                left -= std::min(time - start, yield_cost_max);
            }
            relax();
            const bool found = look();
            const Instant before_look = std::exchange(time, clock());
            left -= time - before_look;
            const bool displaced =
                !always_ && (time - before_look >= displaced_min || time - start >= busy_min);
            if (!found && !displaced && left > Duration::zero() && time < deadline) continue;
            if (meter_ != nullptr) meter_->end_spin(time);
            learn(found, displaced);
            return found;
        }
    }

private:
    static void relax() noexcept {
#if defined(__x86_64__) || defined(__i386__)
        __builtin_ia32_pause();
#elif defined(__aarch64__)
        asm("yield");
#endif
    }

    Instant next_yield(Instant now) const noexcept {
        return std::max(shares_cpu_ ? now : now + yield_interval, yields_resume_at_);
    }

    void pause_yields(Instant now) noexcept {
        // Spins may be rare by then, so the next yield can come long after the pause.
        const bool repeats = now - yields_resume_at_ < yield_pause_ + 4 * yield_pause_min;
        yield_pause_ =
            repeats ? std::clamp(8 * yield_pause_, yield_pause_min, yield_pause_max) : yield_pause_min;
        yields_resume_at_ = now + yield_pause_;
    }

    void learn(bool found, bool displaced) noexcept {
        (found ? found_ : in_vain_)->add();
        if (always_) return;
        if (displaced)
            pause_ = pause_max;
        else
            pause_ = found ? 0 : std::clamp(2 * pause_, 1U, pause_max);
        left_ = pause_;
    }

    Duration spin_max_{};
    bool always_ = false;
    bool may_yield_ = false;
    bool shares_cpu_ = false; ///< the last yield has run another thread
    Duration yield_pause_{};
    Instant yields_resume_at_{};
    std::uint32_t pause_ = 0; ///< sleeps without spinning after the last attempt
    std::uint32_t left_ = 0;  ///< of these, still to come
    Counter* found_ = nullptr;
    Counter* in_vain_ = nullptr;
    ThreadMeter* meter_ = nullptr;
};

} // namespace muster::net
