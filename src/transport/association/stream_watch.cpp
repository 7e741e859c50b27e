// SPDX-License-Identifier: Apache-2.0
#include "stream_watch.hpp"

#include "base/milliseconds.hpp"

namespace muster::transport {

StreamWatch::StreamWatch(Context& context, LiveLink& link, OutboundSession& session,
                         HeartbeatPath& heartbeats, net::Notifier& writer)
    : context_(context), link_(link), session_(session), heartbeats_(heartbeats), writer_(writer),
      timer_(context.runtime, [this] { check(); }) {}

void StreamWatch::arm() {
    if (timer_.is_set()) return;
    if (!session_.sender()) return release_side();
    const Instant now = context_.now();
    if (!session_.awaits_peer() && !session_.sender()->stalled(now)) return release_side();
    due_ = now + context_.stretched(interval);
    timer_.set(due_);
}

void StreamWatch::stop() { timer_.set(std::nullopt); }

void StreamWatch::release_side() {
    if (const auto side = heartbeats_.side.lock()) side->set_needed(false);
}

void StreamWatch::check() {
    const SessionSender* const sender = session_.sender();
    if (!sender) return release_side();
    if (!link_.is_open() || context_.cancelled()) return;
    const Instant now = context_.now();
    // After a stall of this process the acknowledgements may be waiting in the socket.
    excused_ = !excused_ && now - due_ > interval;
    if (excused_) return arm();

    const Duration overdue = sender->overdue(now);
    const std::shared_ptr<SideChannel> side = heartbeats_.side.lock();
    if (side)
        side->set_needed(overdue >= side_channel_after || !sender->is_attached());
    else if (may_open_side_channel(overdue, now))
        heartbeats_.side = SideChannel::open(context_, link_.peer());

    if (const std::optional<Duration> stalled = sender->stalled(now)) {
        if (*stalled >= release_uplink_after) session_.release_uplink();
        if (*stalled >= context_.options.half_open_timeout || is_stuck(*stalled, side.get(), now))
            return replace(*stalled);
    }
    if (session_.needs_keepalive(now)) writer_.notify();
    arm();
}

bool StreamWatch::may_open_side_channel(Duration overdue, Instant now) {
    const bool has_heartbeats = heartbeats_.used_at && now - *heartbeats_.used_at < SideChannel::unused_max;
    const Duration limit = has_heartbeats ? context_.stretched(side_channel_after)
                                          : context_.extended(side_channel_without_heartbeats_after);
    return overdue >= limit && link_.link().about().via == Link::Via::Network &&
           context_.reporter.is_member(link_.peer()) &&
           context_.reporter.may_dial_extra(has_heartbeats ? DialPriority::High : DialPriority::Low);
}

/// Whether the fault is the stream's, since the peer has answered on another connection.
bool StreamWatch::is_stuck(Duration stalled, const SideChannel* side, Instant now) const {
    return stalled >= context_.extended(replace_after) && side != nullptr && side->is_open() &&
           now - side->opened_at() >= context_.stretched(replace_grace);
}

void StreamWatch::replace(Duration stalled) {
    context_.counters.links_stalled.add();
    context_.log().warning("transport.link.stalled", link_.peer().address().to_string(),
                           {{"stalled_ms", ms_text(stalled)},
                            {"advice", "if this repeats while the peer runs, check the path's MTU"}});
    link_.drive([](Link& link, LinkActions& out) {
        link.fail(Errc::timed_out, "the peer acknowledges no tells", out);
    });
    writer_.notify();
}

} // namespace muster::transport
