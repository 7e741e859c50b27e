// SPDX-License-Identifier: Apache-2.0
#include "stuck_call_watch.hpp"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

namespace muster {
namespace {

/// Short enough that an ask with a timeout of 2 s is reported before that timeout ends its call.
constexpr std::chrono::milliseconds calls_stuck_after{1500};
constexpr std::chrono::milliseconds call_check_interval_min{250};
/// The checks slow down while a long call has no tell waiting, since a node may have very many such calls.
constexpr std::chrono::seconds call_check_interval_max{4};
constexpr std::chrono::minutes stuck_report_interval{1};

} // namespace

void StuckCallWatch::start(const std::shared_ptr<Delivery::Port>& port) {
    if (!has_timer_) set_timer(port, call_check_interval_min);
}

void StuckCallWatch::set_timer(const std::shared_ptr<Delivery::Port>& port, Duration delay) {
    if (has_timer_.exchange(true)) return;
    auto on_due = [weak = weak_from_this(), port, delay] {
        if (const auto self = weak.lock()) self->check(port, delay);
    };
    port->node.call_after(delay, std::move(on_due)).detach();
}

void StuckCallWatch::check(const std::shared_ptr<Delivery::Port>& port, Duration last_delay) {
    has_timer_ = false; // first, so that a stall after this check sets a timer
    const std::shared_ptr<mail::Mailbox> mailbox = mailbox_.lock();
    const std::optional<Instant> now = port->now();
    if (!mailbox || !now || !mailbox->is_stalled()) return stuck_since_.reset();

    const std::uint64_t ended = mailbox->call_counts().value_or(mail::CallCounts{}).ended;
    const bool has_advanced = std::exchange(ended_calls_, ended) != ended;
    const bool has_waiting = mailbox->waiting_tells() != 0;
    set_timer(port, has_advanced || has_waiting
                        ? Duration{call_check_interval_min}
                        : std::min<Duration>(2 * last_delay, call_check_interval_max));
    if (!has_waiting) return stuck_since_.reset();
    if (has_advanced || !stuck_since_) stuck_since_ = now;

    const Duration stuck_for = *now - *stuck_since_;
    if (stuck_for < calls_stuck_after || (reported_at_ && *now < *reported_at_ + stuck_report_interval))
        return;
    reported_at_ = now;
    report(*port, *mailbox, stuck_for);
}

void StuckCallWatch::report(const Delivery::Port& port, const mail::Mailbox& mailbox,
                            Duration stuck_for) const {
    port.node.gate->pass([&](net::Runtime& runtime) {
        runtime.log().warning(
            "node.mailbox.calls_stuck", {},
            {{"target", mailbox.name()},
             {"calls_max", std::to_string(calls_max_)},
             {"waiting", std::to_string(mailbox.waiting_tells())},
             {"for_s", std::to_string(std::chrono::round<std::chrono::seconds>(stuck_for).count())},
             {"advice", "no call has ended while tells wait; if a call asks its own handler, also on another "
                        "node, give that ask a handler of its own, because a backlog fills any "
                        "MailboxOptions::calls_max"}});
    });
}

} // namespace muster
