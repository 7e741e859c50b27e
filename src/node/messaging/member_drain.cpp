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

bool MemberDrain::poll(ShutdownPhase phase, Duration time_max, bool awaits_peers) {
    const Instant now = runtime_.monotonic_now();
    if (std::exchange(phase_, phase) != phase) {
        deadline_ = now + time_max;
        drain_ = std::make_shared<Drain>(runtime_, messaging_, Drain::Intake::Open);
        is_drained_ = false;
    }
    if (!drain_) return true;

    if (const bool is_late = now >= std::min(deadline_, latest_end_); is_late || is_drained_)
        finish(is_late);
    else if (!awaits_peers && !drain_->began_at())
        drain_->start(deadline_, [this] { is_drained_ = true; });
    return !drain_;
}

void MemberDrain::end_by(Instant deadline) noexcept { latest_end_ = std::min(latest_end_, deadline); }

void MemberDrain::finish(bool is_late) {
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
