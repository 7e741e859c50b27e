// SPDX-License-Identifier: Apache-2.0
#pragma once
/// AskAdmission: applies asks_expire to one queue, which is a mailbox or the tells that a loop delivers.
#include "delivery_port.hpp"
#include "mailbox/queue_pace.hpp"
#include <string>
#include <utility>

namespace muster {

/// One thread at a time.
class AskAdmission {
public:
    /// For an ask with a deadline, just before its handler. If false, the ask has failed and is counted.
    /// The error names a `reached_calls_max` other than 0 as the likely cause.
    bool admits(const Delivery& ask, const Delivery::Port& port, std::size_t reached_calls_max = 0) {
        const std::optional<Instant> now = port.now();
        if (!now) return false; // no reply can leave a node that has ended
        admitted_at_ = *now;
        if (pace_.runs(ask.raw().time, *now, work_.get())) [[likely]]
            return true;

        port.node.gate->pass([&](net::Runtime&) { port.asks_expired.add(); });
        std::string cause = "it has waited too long to be answered in time, and has not run";
        if (reached_calls_max != 0)
            cause += "; its handler has reached its calls_max of " + std::to_string(reached_calls_max);
        ask.fail(Error{Errc::overloaded, {}, std::move(cause)});
        return false;
    }
    /// The call has ended. Only for a queue with a single handler, whose turns can be compared.
    void note_handled(Instant admitted_at, const Delivery::Port& port) {
        if (const std::optional<Instant> now = port.now()) work_.note(*now - admitted_at);
    }
    /// Of the latest ask.
    Instant admitted_at() const noexcept { return admitted_at_; }

private:
    mail::QueuePace pace_;
    mail::ShortestTurn work_;
    Instant admitted_at_{};
};

} // namespace muster
