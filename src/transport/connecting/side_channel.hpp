// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A temporary second connection for failure detection (sessions.md, Stalled streams).
#include "transport/common/context.hpp"
#include "transport/link/message_queue.hpp"

namespace muster::transport {

/// Sends only. The peer reads it as a link of its own, which replaces no other. Runtime's thread.
class SideChannel {
public:
    /// Hello::lane of such a connection.
    static constexpr std::uint16_t hello_lane = 1;
    static constexpr std::chrono::seconds dial_timeout{2};
    static constexpr std::chrono::seconds unused_max{5};

    SideChannel(Context& context, UniqueAddress peer);
    /// Dials `peer`. The channel ends by itself: after dial_timeout if that fails, or when it is not needed
    /// for unused_max.
    static std::shared_ptr<SideChannel> open(Context& context, const UniqueAddress& peer);

    /// Whether the main stream is holding heartbeats up.
    void set_needed(bool needed) noexcept;
    bool is_open() const noexcept { return agreement_ && !closed_; }
    /// When the peer answered its Hello. Only valid if is_open().
    Instant opened_at() const noexcept { return opened_at_; }
    /// Whether a message of this kind should go here.
    bool carries(MessageLane lane) const noexcept { return needed_ && is_open() && is_for(lane); }
    static bool is_for(MessageLane lane) noexcept {
        return lane == MessageLane::Heartbeat || lane == MessageLane::HeartbeatReply;
    }
    void send(MessageLane lane, QueuedMessage message);
    void close() noexcept;

private:
    static net::Task<void> run(std::shared_ptr<Context> keep, std::shared_ptr<SideChannel> self);
    static net::Task<void> await_end(std::shared_ptr<Context> keep, std::shared_ptr<SideChannel> self);
    net::Task<void> shake_hands(Instant deadline);
    net::Task<void> write();

    Context& context_;
    const UniqueAddress peer_;
    MessageQueue messages_{1};
    net::Notifier wake_;
    std::shared_ptr<net::Connection> connection_;
    std::optional<wire::Agreement> agreement_;
    Instant needed_at_;
    Instant opened_at_{};
    bool needed_ = true;
    bool closed_ = false;
    bool ended_ = false; ///< the peer's stream
};

} // namespace muster::transport
