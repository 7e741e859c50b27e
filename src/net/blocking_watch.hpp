// SPDX-License-Identifier: Apache-2.0
#pragma once
/// BlockingWatch logs the application code that has kept the node's loop for a second or more. A blocked loop
/// sends no heartbeats, so the other members may down the node, and their logs cannot show the cause.
///
/// A clock reading for each tell would be too expensive. Callers therefore time whole batches, and time
/// single calls only where those are rare. Spans may nest, and only the innermost long span is logged.
#include <atomic>
#include <ctime>
#include <muster/log.hpp>
#include <muster/net/runtime.hpp>

namespace muster::net {

/// The kernel's monotonic time at its last tick: a few milliseconds old, but much cheaper than an exact one.
inline Instant coarse_now() noexcept {
    timespec time; // NOLINT(cppcoreguidelines-pro-type-member-init)
    ::clock_gettime(CLOCK_MONOTONIC_COARSE, &time);
    return Instant{std::chrono::seconds{time.tv_sec} + Duration{time.tv_nsec}};
}

/// Use a BlockingWatch on the thread of the watched loop.
class BlockingWatch {
public:
    static constexpr std::chrono::seconds blocked_after{1};

    template <class Describe>
    class Span;

    /// Watches nothing, as on a worker.
    BlockingWatch() = default;
    explicit BlockingWatch(Runtime& node_loop) noexcept
        : loop_(&node_loop), is_simulated_(node_loop.backend() == "sim") {}

    /// Times the life of the result. `describe` returns the LogFields that name the code, and is called only
    /// if that code has blocked the loop.
    template <class Describe>
    [[nodiscard]] Span<Describe> time(Describe describe) const noexcept {
        return {*this, std::move(describe)};
    }
    /// Names an untimed call that has just ended after a long gap: either the call was long, or the loop was
    /// idle before the call. The enclosing span can tell which, and logs `fields` if the call was long.
    void note_suspect(LogFields fields) const;

private:
    Instant now() const noexcept { return is_simulated_ ? loop_->monotonic_now() : coarse_now(); }
    void report(Instant began_at, std::uint64_t events_before, LogFields fields) const;

    /// Numbers the reports and suspects, so that a span recognises the events during its lifetime without
    /// reading a thread-local variable at its start.
    static std::atomic<std::uint64_t> events;
    Runtime* loop_ = nullptr;
    bool is_simulated_ = false;
};

template <class Describe>
class BlockingWatch::Span {
public:
    Span(BlockingWatch watch, Describe describe) noexcept : watch_(watch), describe_(std::move(describe)) {
        if (!watch_.loop_) return;
        began_at_ = watch_.now();
        events_before_ = events.load(std::memory_order_relaxed);
    }
    ~Span() {
        if (watch_.loop_ && watch_.now() - began_at_ >= blocked_after) [[unlikely]]
            watch_.report(began_at_, events_before_, describe_());
    }
    Span(const Span&) = delete;
    Span& operator=(const Span&) = delete;

private:
    BlockingWatch watch_;
    Describe describe_;
    Instant began_at_{};
    std::uint64_t events_before_ = 0;
};

} // namespace muster::net
