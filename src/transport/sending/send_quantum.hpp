// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How much the writer of fair queues takes at once (flow-control.md, Fair queues).
///
/// An express tell cannot pass what the writer has taken. So the *quantum* is what the link carries in about
/// a millisecond. A writer may get only one send in each iteration of its loop, however. On a busy loop the
/// quantum therefore covers two iterations, or it would limit the rate from which it is computed.
#include <algorithm>
#include <cstddef>
#include <muster/time.hpp>
#include <utility>

namespace muster::transport {

class SendQuantum {
public:
    static constexpr std::size_t bytes_min = 8 * 1024;
    static constexpr std::size_t bytes_max = 256 * 1024;

    std::size_t bytes() const noexcept { return std::min(link_bytes(), bytes_max); }
    /// The same without the upper limit. It rises within a period, so that a burst on a fast link need not
    /// wait for the end of one.
    std::size_t link_bytes() const noexcept {
        return std::max<std::size_t>({of_last_period_, taken_ / (period / link_time), bytes_min});
    }
    /// The writer has taken so many bytes of any lane.
    void on_taken(std::size_t count, Instant now) noexcept {
        if (const Duration elapsed = now - period_began_; elapsed >= period) {
            const Duration covered = std::clamp(2 * iteration_, link_time, 2 * elapsed);
            const double periods = std::chrono::duration<double>{covered} / elapsed;
            of_last_period_ = static_cast<std::size_t>(periods * static_cast<double>(taken_));
            wants_iteration_ = taken_ >= bytes_min / 2;
            period_began_ = now;
            taken_ = 0;
        }
        taken_ += count;
    }
    /// Whether to measure an iteration of the loop now. True at most once in a period, and only under load.
    bool begin_measurement() noexcept { return std::exchange(wants_iteration_, false); }
    void on_iteration(Duration took) noexcept { iteration_ = took; }

private:
    static constexpr Duration link_time = std::chrono::milliseconds{1};
    static constexpr Duration period = 8 * link_time;

    Instant period_began_{};
    std::size_t taken_ = 0; ///< since then
    std::size_t of_last_period_ = 0;
    Duration iteration_{};
    bool wants_iteration_ = false;
};

} // namespace muster::transport
