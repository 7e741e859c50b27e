// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How long an event loop has worked (runtime.md, Load).
///
/// A loop is *idle* while it sleeps, spins or is not run, and *works* at all other times. Its *load* is the
/// share of a period in which it worked.
#include <algorithm>
#include <atomic>
#include <boost/asio/execution_context.hpp>
#include <cstdint>
#include <ctime>
#include <muster/net/runtime.hpp>
#include <mutex>
#include <optional>

namespace muster::net {

/// Two totals since an arbitrary start. Each misses a part of the loop's work.
struct LoopTimes {
    /// Wall time outside waits and spins. It misses what the kernel does inside a wait, which on io_uring is
    /// most sends and receives.
    Duration awake{};
    /// CPU time without spins; 0 if it is not measured. It misses handlers that block.
    Duration cpu{};

    Duration worked_since(const LoopTimes& before) const noexcept {
        return std::max({awake - before.awake, cpu - before.cpu, Duration::zero()});
    }
};

class LoopMeter {
public:
    /// That of the Runtime's loop, with which it ends. Null for an application's own Runtime. Any thread.
    static const LoopMeter* of(Runtime& runtime);

    /// Any thread.
    virtual LoopTimes times(Instant now) const = 0;

protected:
    /// Becomes the meter of `loop`.
    explicit LoopMeter(boost::asio::execution_context& loop);
    ~LoopMeter() = default;
};

/// Adds up periods of time. One thread starts and stops it, and any thread reads it. Its state is one word,
/// so that neither takes a lock.
class SharedStopwatch {
public:
    void start(Instant now) noexcept { store(now.time_since_epoch() - total(now), true); }
    void stop(Instant now) noexcept { store(total(now), false); }

    bool is_running() const noexcept { return (word_.load(std::memory_order_relaxed) & 1) != 0; }
    Duration total(Instant now) const noexcept {
        const std::int64_t word = word_.load(std::memory_order_relaxed);
        const Duration time{word >> 1};
        return (word & 1) != 0 ? now.time_since_epoch() - time : time;
    }

private:
    void store(Duration time, bool is_running) noexcept {
        word_.store(2 * time.count() + (is_running ? 1 : 0), std::memory_order_relaxed);
    }

    /// The lowest bit says whether it runs. The others hold the total, or while it runs, the time at which it
    /// would have started if it had never stopped.
    std::atomic<std::int64_t> word_{0};
};

/// The meter of a loop on a real thread, which makes all calls but times(). An iteration that neither sleeps
/// nor spins costs nothing.
class ThreadMeter final : public LoopMeter {
public:
    explicit ThreadMeter(boost::asio::execution_context& loop) : LoopMeter(loop) {}

    void begin_work(Instant now) noexcept { awake_.start(now); }
    void end_work(Instant now) noexcept { awake_.stop(now); }
    void begin_spin(Instant now) noexcept {
        awake_.stop(now);
        spinning_.start(now);
    }
    /// Has no effect if the spin has already ended.
    void end_spin(Instant now) noexcept {
        spinning_.stop(now);
        awake_.start(now);
    }
    bool is_spinning() const noexcept { return spinning_.is_running(); }

    /// The calling thread's CPU time is the loop's from the first call to the second. Each is a system call.
    void attach_thread();
    void detach_thread() noexcept;

    LoopTimes times(Instant now) const override;

private:
    Duration cpu_total() const noexcept;

    SharedStopwatch awake_;
    SharedStopwatch spinning_;

    mutable std::mutex mutex_; ///< keeps the thread alive while another one reads its clock
    std::optional<clockid_t> cpu_clock_;
    Duration cpu_offset_{}; ///< cpu_total() minus the reading of cpu_clock_
    bool has_cpu_time_ = false;
};

} // namespace muster::net
