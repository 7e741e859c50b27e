// SPDX-License-Identifier: Apache-2.0
#pragma once
/// IterationWatch: the invariant `loop-blocked` (internals/time-budgets.md, The check).
#include "net/application_calls.hpp"
#include <cstdint>
#include <muster/time.hpp>
#include <optional>
#include <string>

namespace muster::sim {

/// Counts the application calls in each iteration of the simulated loops of this thread.
class IterationWatch final : public net::ApplicationCallObserver {
public:
    /// Most simulated calls take no time. Then the mailboxes of a loop make up to 3 x 8192 of them.
    static constexpr std::size_t calls_max = 32'768;
    /// A call is *late* if it starts this long after the first one of its iteration.
    static constexpr std::chrono::milliseconds late_after{50};
    /// Each kind of work gets a step in every iteration, and mailboxes read the clock once in up to 32 calls.
    static constexpr std::size_t late_calls_max = 64;

    /// Describes the first iteration that has exceeded a limit.
    std::optional<std::string> violation() const;
    // The maxima of all iterations so far.
    std::size_t most_calls() const noexcept { return most_calls_; }
    /// From the start of an iteration's first call to the start of its last.
    Duration longest_span() const noexcept { return longest_span_; }

private:
    struct Iteration {
        std::uint64_t number = 0;
        std::size_t host = 0;
        Instant first_call_at{};
        std::size_t calls = 0;
        std::size_t late_calls = 0;
    };

    void on_call() noexcept override;

    Iteration current_;
    std::optional<Iteration> blocked_;
    std::size_t most_calls_ = 0;
    Duration longest_span_{};
};

} // namespace muster::sim
