// SPDX-License-Identifier: Apache-2.0
#pragma once
/// StuckCallWatch: logs a coroutine handler whose calls do not end while tells wait for it. The usual cause
/// is a call that asks its own handler. Such a mailbox need not be full, so the BacklogMonitor does not see
/// it.
#include "delivery_port.hpp"
#include <atomic>
#include <memory>
#include <optional>

namespace muster {

/// It has a timer only while the mailbox is at its limit of open calls.
class StuckCallWatch : public std::enable_shared_from_this<StuckCallWatch> {
public:
    StuckCallWatch(std::weak_ptr<mail::Mailbox> mailbox, std::size_t calls_max) noexcept
        : mailbox_(std::move(mailbox)), calls_max_(calls_max) {}

    // Any thread.
    /// After the mailbox has stalled at its limit.
    void start(const std::shared_ptr<Delivery::Port>& port);
    /// The timer ends with its node, and the mailbox may serve another one.
    void forget_timer() noexcept { has_timer_ = false; }

private:
    void set_timer(const std::shared_ptr<Delivery::Port>& port, Duration delay);
    void check(const std::shared_ptr<Delivery::Port>& port, Duration last_delay);
    void report(const Delivery::Port& port, const mail::Mailbox& mailbox, Duration stuck_for) const;

    const std::weak_ptr<mail::Mailbox> mailbox_;
    const std::size_t calls_max_;
    std::atomic<bool> has_timer_{false};

    // The node's loop.
    std::uint64_t ended_calls_ = 0;      ///< at the last check
    std::optional<Instant> stuck_since_; ///< a tell has waited at each check since, and no call has ended
    std::optional<Instant> reported_at_;
};

} // namespace muster
