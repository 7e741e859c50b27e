// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Acts when the peer's acknowledgements are overdue (sessions.md, Stalled streams).
#include "transport/connecting/live_link.hpp"
#include "transport/connecting/side_channel.hpp"
#include "transport/sending/outbound_session.hpp"

namespace muster::transport {

/// How the failure detection messages for one address travel. It outlives the links.
struct HeartbeatPath {
    std::weak_ptr<SideChannel> side;
    std::optional<Instant> used_at; ///< when the last of them was queued
};

/// Watches one link, and has a timer only while something is unconfirmed. Runtime's thread.
class StreamWatch {
public:
    static constexpr std::chrono::milliseconds interval{50};
    static constexpr std::chrono::milliseconds side_channel_after{150};
    /// Without heartbeats to carry, a side channel only has to show by replace_after that the peer lives.
    static constexpr std::chrono::milliseconds side_channel_without_heartbeats_after{2000};
    /// A silent peer must not keep the windows of the other sessions divided.
    static constexpr std::chrono::milliseconds release_uplink_after{1000};
    static constexpr std::chrono::milliseconds replace_after{3000};
    /// A peer that wakes up may answer the side channel's Hello before it reads the stream.
    static constexpr std::chrono::milliseconds replace_grace{250};

    /// `writer` is notified when a keepalive is due.
    StreamWatch(Context& context, LiveLink& link, OutboundSession& session, HeartbeatPath& heartbeats,
                net::Notifier& writer);

    /// To be called whenever the session may have taken or sent something.
    void arm();
    /// Then arm() does nothing.
    bool is_armed() const noexcept { return timer_.is_set(); }
    /// The side channel stays in use, since the next link may be stuck before it can carry a heartbeat.
    void stop();

private:
    void release_side();
    void check();
    /// True takes the dial from the node's budget.
    bool may_open_side_channel(Duration overdue, Instant now);
    bool is_stuck(Duration stalled, const SideChannel* side, Instant now) const;
    void replace(Duration stalled);

    Context& context_;
    LiveLink& link_;
    OutboundSession& session_;
    HeartbeatPath& heartbeats_;
    net::Notifier& writer_;
    DeadlineTimer timer_;
    Instant due_{};
    bool excused_ = false;
};

} // namespace muster::transport
