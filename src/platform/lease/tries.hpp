// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Divides the time of one lease operation among its requests, and paces the retries.
#include "base/back_off.hpp"
#include <chrono>
#include <functional>
#include <muster/error.hpp>
#include <muster/time.hpp>
#include <optional>

namespace muster::platform {

/// The clock of deadlines.
struct RetryClock {
    std::function<Instant()> now;
    /// Blocks. False: the lease is being destroyed.
    std::function<bool(Instant)> sleep_until;
};

/// Whether an error of a Store needs an operator, so that no retry helps.
bool is_permanent(const Error& error);

/// One thread. `clock` must outlive it.
class Tries {
public:
    static constexpr BackOff back_off{std::chrono::milliseconds{25}, std::chrono::milliseconds{500}};
    /// The rest of the time is not divided further.
    static constexpr Duration request_time_min = std::chrono::milliseconds{100};

    Tries(const RetryClock& clock, Instant deadline) noexcept : clock_(clock), deadline_(deadline) {}

    /// The deadline of a request that starts now: half of the time left, so that one that hangs leaves time
    /// for the next.
    Instant begin_request();
    /// Records the failure of the last request, and waits until the next is due. False: none follows.
    bool retry_after(const Error& error);
    /// The failure that explains best why the operation has failed. After retry_after().
    const Error& cause() const { return *cause_; }

private:
    const RetryClock& clock_;
    Instant deadline_;
    Instant request_at_{};
    unsigned pauses_ = 0;
    std::optional<Error> cause_;
};

} // namespace muster::platform
