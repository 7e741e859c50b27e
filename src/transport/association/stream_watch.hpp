// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Acts when the peer's acknowledgements are overdue (sessions.md, Stalled streams).
#include "transport/connecting/live_link.hpp"
#include "transport/connecting/side_channel.hpp"
#include "transport/sending/outbound_session.hpp"

namespace muster::transport {

/// Watches one link, and has a timer only while something is unconfirmed. Runtime's thread.
class StreamWatch {
public:
    static constexpr std::chrono::milliseconds interval{50};
    static constexpr std::chrono::milliseconds side_channel_after{150};
    static constexpr std::chrono::milliseconds replace_after{3000};

    /// `side` outlives the link. `writer` is notified when a keepalive is due.
    StreamWatch(Context& context, LiveLink& link, const OutboundSession& session,
                std::weak_ptr<SideChannel>& side, net::Notifier& writer);

    /// To be called whenever the session may have taken or sent something.
    void arm();
    /// The side channel stays in use, since the next link may be stuck before it can carry a heartbeat.
    void stop();

private:
    void release_side();
    void check();
    void replace(Duration stalled);

    Context& context_;
    LiveLink& link_;
    const OutboundSession& session_;
    std::weak_ptr<SideChannel>& side_;
    net::Notifier& writer_;
    DeadlineTimer timer_;
    Instant due_{};
    bool excused_ = false;
};

} // namespace muster::transport
