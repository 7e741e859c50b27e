// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Writes the messages and tells of an association on one link.
#include "stall_watch.hpp"
#include "stream_watch.hpp"
#include "transport/sending/outbound_session.hpp"

namespace muster::transport {

class LinkWriter; // NOLINT(cppcoreguidelines-virtual-class-destructor): it is final

/// What an association has to send. It outlives its links.
struct Outgoing {
    Outgoing(QueueOwner& owner, Context& context, std::size_t frame_bytes_max)
        : messages(context.options.membership_queue_max), tells(owner, context, frame_bytes_max),
          session(context, tells) {}

    MessageQueue messages;
    TellQueues tells;
    OutboundSession session;
    StallWatch stall;
    HeartbeatPath heartbeats;
    ObservedCount<std::uint64_t> sent_bytes;
    LinkWriter* idle_writer = nullptr; ///< while it waits for work
};

/// Each send has the link's control frames first, then membership messages, then tells. Runtime's thread.
class LinkWriter final : private LinkSender {
public:
    LinkWriter(Context& context, std::shared_ptr<LiveLink> link, Outgoing& outgoing, Pair& pair,
               net::Notifier& wake);
    ~LinkWriter();
    LinkWriter(const LinkWriter&) = delete;
    LinkWriter& operator=(const LinkWriter&) = delete;

    /// Returns when nothing more can be sent on the link. True: it has told the peer that this node stops.
    net::Task<bool> run();
    /// As QueueOwner::send_directly, while this is the idle_writer. What the socket refuses stays in the
    /// batch.
    bool send_directly() noexcept;

private:
    void begin();
    net::Task<void> write_until_end();
    bool can_send_directly() const noexcept;
    Traffic collect();
    void refuse_tells();
    bool written(const result<void>& sent);
    std::optional<Instant> wait_deadline();
    void credited() override;
    void acknowledged(const wire::SessionFrame& frame) override;
    void look() override { wake_.notify(); }

    Context& context_;
    const std::shared_ptr<LiveLink> link_;
    Outflow& outflow_;
    Outgoing& outgoing_;
    Pair& pair_;
    net::Notifier& wake_;
    StreamWatch watch_;
    net::DirectSender* const socket_; ///< null under TLS and other decorators
    SendBatch batch_;
    std::size_t messages_ = 0; ///< in the batch
    std::size_t tells_ = 0;
    bool said_stopping_ = false;
    bool lacked_memory_ = false; ///< in send_directly()
};

} // namespace muster::transport
