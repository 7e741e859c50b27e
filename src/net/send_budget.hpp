// SPDX-License-Identifier: Apache-2.0
#pragma once
/// SendBudget: how long the coroutines of one thread may go on sending without suspending.
///
/// A send that finds room completes at once, so a coroutine that sends in a loop would keep its thread. The
/// sends of a thread therefore share a time budget. Once it is used up each send *yields*: its coroutine
/// resumes behind the executor's other work. The coroutine that has used the budget up cannot begin the next
/// one with its first yield, so several coroutines take turns. A LoopContext runs up to 1024 ready tasks
/// before it looks at timers and sockets, so it also ends its iteration when a new budget begins.
#include <cstdint>
#include <muster/time.hpp>
#include <optional>

namespace muster::net {

class LoopContext;

class SendBudget {
public:
    static constexpr std::chrono::microseconds time_max{250};
    /// It bounds a budget in virtual time.
    static constexpr std::uint32_t sends_max = 1024;

    /// Names the budget during which a coroutine has yielded. `None` begins no new budget. In a thread pool
    /// it may reach another thread, so that a budget begins early or late; that affects only speed.
    enum class Ticket : std::uint64_t { None = 0 };

    /// One iteration of a LoopContext. It has a budget of its own on that loop's clock, so a simulation
    /// depends neither on real time nor on what its thread did before.
    class Iteration {
    public:
        explicit Iteration(const LoopContext& loop) noexcept;
        ~Iteration();
        Iteration(const Iteration&) = delete;
        Iteration& operator=(const Iteration&) = delete;

    private:
        SendBudget& budget_;
        const LoopContext* const outer_;
    };

    static SendBudget& of_this_thread() noexcept;

    /// Counts a send that has completed at once. False if its coroutine has to yield.
    bool may_go_on() noexcept;
    Ticket on_yield() noexcept;
    void on_resume(Ticket ticket) noexcept;
    /// Whether the loop should turn to its timers and sockets now.
    bool ends_iteration() const noexcept { return ends_iteration_; }
    /// The loop that this thread is running, or null.
    const LoopContext* loop() const noexcept { return loop_; }
    /// Differs between any two iterations on this thread.
    std::uint64_t number() const noexcept { return number_; }
    /// The loop passes on the time that it has read for its timers, which saves another reading.
    void note_iteration_start(Instant time) noexcept { iteration_start_ = time; }
    /// How long the present iteration has run. Zero outside a loop, and on a loop without timers.
    Duration iteration_time() const noexcept {
        return iteration_start_ ? now() - *iteration_start_ : Duration{};
    }

private:
    /// Reading the clock costs as much as a small tell, so later sends read it this rarely.
    static constexpr std::uint32_t sends_per_reading = 16;

    void begin() noexcept;
    Instant now() const noexcept;

    const LoopContext* loop_ = nullptr; ///< null on any other executor
    std::uint64_t number_ = 1;
    std::optional<Instant> iteration_start_;
    Instant began_at_{};
    std::uint32_t sends_ = 0;
    bool is_used_up_ = false;
    bool has_yielded_ = false; ///< since it was used up
    bool ends_iteration_ = false;
};

} // namespace muster::net
