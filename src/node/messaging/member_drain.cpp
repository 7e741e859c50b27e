// SPDX-License-Identifier: Apache-2.0
#include "member_drain.hpp"

#include <algorithm>
#include <string>
#include <utility>

namespace muster {

bool MemberDrain::is_needed() const {
    const Delivery::Port& port = *messaging_.port();
    const std::shared_ptr<const NodeHandlers> handlers = port.handlers.lock();
    return port.handler_responders.opened() != 0 || handlers->mailboxes_on_loops.was_used() ||
           handlers->mailboxes_on_executors.was_used();
}

bool MemberDrain::poll(ShutdownPhase phase, const Limits& limits, bool awaits_peers) {
    const Instant now = runtime_.monotonic_now();
    const auto mark_backlog = [&] {
        if (limits.backlog_ends_by) backlog_ = std::make_shared<MailboxFlush>(messaging_.port()->handlers);
    };
    if (std::exchange(phase_, phase) != phase) {
        began_at_ = now;
        time_max_ = limits.time_max;
        progress_at_.reset();
        drain_ = std::make_shared<Drain>(runtime_, messaging_, Drain::Intake::Open);
        is_drained_ = false;
        mark_backlog();
    }
    if (!drain_) return true;

    follow_backlog(now);
    const Instant backlog_ends_by = limits.backlog_ends_by.value_or(began_at_);
    const bool has_progress = progress_at_ && now < std::min(*progress_at_ + time_max_, backlog_ends_by);
    if (const bool is_late = is_prolonged(now) && !has_progress; is_late || is_drained_) {
        finish(is_late);
    } else if (!awaits_peers && !drain_->began_at()) {
        mark_backlog(); // again, because the peers have been sending until now
        drain_->start(std::max(began_at_ + time_max_, backlog_ends_by), [this] { is_drained_ = true; });
    }
    return !drain_;
}

void MemberDrain::follow_backlog(Instant now) {
    if (!backlog_) return;
    if (const Instant progress = backlog_->poll(now); progress != Instant::min()) {
        if (progress > marked_for_flush_at_) progress_at_ = progress;
        return;
    }
    backlog_.reset();
    if (progress_at_) progress_at_ = now; // the last marked tell has been taken
}

std::shared_ptr<MailboxFlush> MemberDrain::mark_for_flush() {
    marked_for_flush_at_ = runtime_.monotonic_now();
    auto marks = std::make_shared<MailboxFlush>(messaging_.port()->handlers);
    backlog_ = marks->poll(marked_for_flush_at_) == Instant::min() ? nullptr : marks;
    return marks;
}

void MemberDrain::end_by(Instant deadline) noexcept { latest_end_ = std::min(latest_end_, deadline); }

void MemberDrain::finish(bool is_late) {
    backlog_.reset();
    const std::size_t tells = std::exchange(drain_, nullptr)->unfinished_tells();
    const std::uint64_t responders = messaging_.port()->handler_responders.still_open();
    if (responders == 0 && (tells == 0 || !is_late)) return;

    runtime_.log().warning(
        "node.drain.routing_ended", {},
        {{"tells", std::to_string(tells)},
         {"responders", std::to_string(responders)},
         {"advice",
          is_late ? "this work cannot reach entities any more; the shutdown phase "
                    "before-actor-system-terminate, quarantine-removed-after and exit-deadline limit the wait"
                  : "this work cannot reach entities any more; let callers choose among the members that are "
                    "Up"}});
}

} // namespace muster
