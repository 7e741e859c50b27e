// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The encoded tells for one atomr-cluster peer.
#include "context.hpp"
#include "path_rules.hpp"
#include "transport/link/room_waiters.hpp"
#include "wakeup.hpp"
#include <deque>
#include <mutex>

namespace muster::transport::atomr {

/// Any thread adds tells, and the peer's writer takes them on the Runtime's thread. As the target of routes
/// it may outlive the transport and the Runtime.
class SendQueue final : public TellRoute::Target {
public:
    /// Whole frames, from the start of a buffer.
    struct Chunk {
        Slice bytes;
        std::size_t tells = 0;
    };
    using Done = UniqueFunction<void(TellResult)>;

    /// Notifies `ready` when the queue is no longer empty.
    SendQueue(Context& context, net::Notifier& ready);

    TellResult tell(const Tell& tell) override;
    result<void> when_room(const Tell& refused, UniqueFunction<void()> callback) override;
    /// As ClusterTransport::tell_when_room. Only before detach().
    void tell_when_room(const Tell& tell, Done done);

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
    struct Waiting {
        Chunk frame;
        Done done;
        std::size_t memory_bytes() const noexcept { return sizeof(Waiting) + frame.bytes.size(); }
    };
    // The first four need the mutex.
    TellResult try_append(Tell& tell);
    bool has_room(std::size_t frame_bytes) const noexcept;
    void charge(std::size_t frame_bytes);
    void report_room();
    TellResult counted(TellResult result) const;
    void complete(Done done, TellResult result);

    const std::shared_ptr<Wakeup> wakeup_;
    mutable std::mutex mutex_;
    Context* context_; ///< null after detach()
    SenderRewriter senders_;
    std::deque<Chunk> chunks_;
    std::size_t bytes_ = 0; ///< of chunks_, and of the chunk that is being written
    std::deque<Waiting> waiting_;
    std::size_t waiting_bytes_ = 0;
    std::vector<RoomWaiter> room_waiters_;
    bool is_closed_ = false;
};

} // namespace muster::transport::atomr
