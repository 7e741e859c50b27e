// SPDX-License-Identifier: Apache-2.0
#include "stream_watch.hpp"

#include "base/milliseconds.hpp"

namespace muster::transport {

StreamWatch::StreamWatch(Context& context, LiveLink& link, const OutboundSession& session,
                         std::weak_ptr<SideChannel>& side, net::Notifier& writer)
    : context_(context), link_(link), session_(session), side_(side), writer_(writer),
      timer_(context.runtime, [this] { check(); }) {}

void StreamWatch::arm() {
    if (timer_.is_set()) return;
    if (!session_.sender()) return release_side();
    const Instant now = context_.now();
    if (!session_.awaits_confirmation() && !session_.sender()->stalled(now)) return release_side();
    due_ = now + interval;
    timer_.set(due_);
}

void StreamWatch::stop() { timer_.set(std::nullopt); }

void StreamWatch::release_side() {
    if (const auto side = side_.lock()) side->set_needed(false);
}

void StreamWatch::check() {
    const SessionSender* const sender = session_.sender();
    if (!sender) return release_side();
    if (!link_.is_open() || context_.cancelled()) return;
    const Instant now = context_.now();
    // After a stall of this process the acknowledgements may be waiting in the socket.
    excused_ = !excused_ && now - due_ > interval;
    if (excused_) return arm();

    const bool is_overdue = sender->overdue(now) >= side_channel_after;
    const std::shared_ptr<SideChannel> side = side_.lock();
    if (side)
        side->set_needed(is_overdue || !sender->is_attached());
    else if (is_overdue && link_.link().about().via == Link::Via::Network &&
             context_.reporter.is_member(link_.peer()))
        side_ = SideChannel::open(context_, link_.peer());

    const std::optional<Duration> stalled = sender->stalled(now);
    const Duration patience = side && side->is_open()
                                  ? std::min(replace_after, context_.options.half_open_timeout)
                                  : context_.options.half_open_timeout;
    if (stalled && *stalled >= patience) return replace(*stalled);
    if (session_.needs_keepalive(now)) writer_.notify();
    arm();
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
