// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The encoded tells for one atomr-cluster peer.
#include "context.hpp"
#include "path_rules.hpp"
#include "transport/waiting_room.hpp"
#include "wakeup.hpp"
#include <deque>
#include <mutex>

namespace muster::transport::atomr {

/// Any thread adds tells, and the peer's writer takes them on the Runtime's thread. As the target of routes
/// it may outlive the transport and the Runtime.
class SendQueue final : public TellRoute::Target,
                        public std::enable_shared_from_this<SendQueue>,
                        private WaitingRoom::Queues {
public:
    /// Whole frames, from the start of a buffer.
    struct Chunk {
        Slice bytes;
        std::size_t tells = 0;
    };

    /// Notifies `ready` when the queue is no longer empty.
    SendQueue(Context& context, net::Notifier& ready);

    TellResult tell(const Tell& tell) override;
    result<void> when_room(const Tell& refused, UniqueFunction<void()> callback) override;
    /// As ClusterTransport::tell_when_room. Only before detach().
    WaitTicket tell_when_room(const Tell& tell, WaitTicket::Done done, WaitKind kind);

    bool empty() const;
    /// The oldest chunk. Its bytes count against the limit until release().
    Chunk take();
    void release(const Chunk& chunk);
    /// Drops the queued tells and returns their number. Those that wait for room complete with `result`.
    std::size_t drop_all(TellResult result);
    /// Further tells answer NoRoute.
    void close();
    bool is_closed() const;
    /// Lets go of the context and the notifier.
    void detach();

private:
    WaitTicket::Done withdraw(WaitingRoom::Number number);
    // These need the mutex.
    TellResult try_append(const Tell& tell);
    TellResult append(const Tell& tell, bool is_its_turn);
    WaitingRoom::Queue queue_of(const WaitingRoom::Call& /*call*/) noexcept override { return 0; }
    std::optional<TellResult> offer(const WaitingRoom::Call& call) override;
    bool has_room(std::size_t frame_bytes) const noexcept;
    /// Admits what fits, and completes the calls that have ended. Destroy the result without the mutex.
    WaitingRoom::Calls admit();
    TellResult counted(TellResult result) const;

    const std::shared_ptr<Wakeup> wakeup_;
    mutable std::mutex mutex_;
    Context* context_; ///< null after detach()
    SenderRewriter senders_;
    std::deque<Chunk> chunks_;
    std::size_t bytes_ = 0; ///< of chunks_, and of the chunk that is being written
    WaitingRoom room_;
    bool is_closed_ = false;
};

} // namespace muster::transport::atomr
