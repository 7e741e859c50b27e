// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Sends a node's replies. A reply that meets a full queue waits here; one that cannot be sent fails its ask.
#include "base/ask_reserve.hpp"
#include "base/waiting_line.hpp"
#include "node/messaging/asks/asks.hpp"
#include "node/messaging/common/node_access.hpp"
#include "reply_routes.hpp"
#include "wire/session_frames.hpp"
#include <array>
#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

namespace muster {

/// Waiting replies form one queue per peer and lane. Only the first of a queue is passed to
/// ClusterTransport::tell_when_room, so that the queues of a lane take turns there.
///
/// With fair queues a lane has one queue per size class, so a reply waits only behind those of about its own
/// size. All waiting replies to one recipient are in one queue, because the first reply to an ask counts.
/// On the ordinary lane, where a recipient may be paused, up to 256 recipients have a queue of their own.
///
/// Any thread adds replies. Only the Runtime's thread removes them.
class Replies : public std::enable_shared_from_this<Replies> {
public:
    using Caller = std::shared_ptr<detail::Completable<result<void>>>;
    /// Keeps the request's lane and its mailbox paused.
    struct Holds {
        std::shared_ptr<void> lane;
        std::shared_ptr<void> mailbox;
    };
    struct Wait {
        std::optional<Duration> timeout{}; ///< absent: the node's reply_timeout
        std::function<Holds()> pause{}; ///< called inside send(), if the waiting reply has to stop requests
        Caller caller{};                ///< of async_reply
    };

    Replies(NodeAccess node, Metrics& metrics, Duration timeout, std::size_t bytes_max);

    /// Queued also if the reply waits. It may wait if it answers an ask, or has a caller. `peer`, if known,
    /// is the incarnation at `to`, whose route is then cached.
    TellResult send(const Address& to, const Tell& reply, const Wait& wait,
                    const UniqueAddress* peer = nullptr);
    /// Fails an ask that gets no reply. Pauses nothing.
    void reject(const Address& to, std::string_view ask_path, AskFailure failure, std::string_view cause);

    /// Returns a function that says whether any of the replies that wait for the reply lane now still does.
    /// It must not outlive this object.
    std::function<bool()> watch_waiting() const;
    /// Calls `done` once no reply waits; those left after `timeout` fail. Later replies do not wait.
    /// Runtime's thread.
    void flush(Duration timeout, UniqueFunction<void()> done);
    /// Releases everything. Called after the node's gate has closed.
    void close();

    /// How many replies have ever had to wait.
    std::uint64_t waited() const;
    /// Whether one of the first `count` of them is for `to`, and has yet to reach the transport.
    /// Those that wait for a paused recipient do not count. Runtime's thread.
    bool holds_back(const Address& to, std::uint64_t count) const;

private:
    using Lane = wire::Lane;
    enum class Drop : std::uint8_t { TooLarge, Full, TimedOut, NoRoute, Stopped };
    using PeerLane = std::pair<Address, Lane>;
    /// The size class of all replies without fair queues.
    static constexpr unsigned any_size = 0;
    struct Key {
        const Address& to() const noexcept { return lane.first; }
        PeerLane lane;
        unsigned size_class;
    };
    struct Waiting;
    using WaitingPtr = std::shared_ptr<Waiting>;
    using Line = WaitingLine<WaitingPtr>;
    struct Queue {
        explicit Queue(std::atomic<std::size_t>& total_bytes) noexcept : line(total_bytes) {}
        Line line;
        PartyHoldings<NamedParty> by_recipient; ///< how many of `line` each has
        std::size_t pausing = 0;                ///< how many of `line` have Holds
    };
    struct LaneQueues {
        std::size_t bytes() const noexcept;
        bool is_pausing() const noexcept;
        std::optional<unsigned> class_of(NamedParty recipient) const noexcept;
        std::vector<Holds> take_holds();
        std::map<unsigned, Queue> by_size_class; ///< never empty
    };

    static Lane lane_of(const Tell& reply) noexcept;
    static Drop drop_of(TellResult result) noexcept;
    TellResult tell(ClusterTransport& transport, const UniqueAddress& peer, const Tell& reply);
    /// Inside node_.pass(), and without mutex_.
    bool is_fair(const PeerLane& lane) const;
    bool must_wait(const Address& to, const Tell& reply) const;
    bool is_within_share(const PeerLane& lane, std::size_t more_bytes) const;
    bool has_room(std::size_t lane_bytes, std::size_t more_bytes) const noexcept;
    bool enqueue(const Address& to, const Tell& reply, const Wait& wait);
    void post_pump(const Key& key);
    void pump(const Key& key);
    WaitingPtr first_or_erase(const Key& key);
    void on_room(const Key& key, const WaitingPtr& offered, TellResult result);
    void withdraw(const WaitingPtr& waiting, Drop drop);
    void finish(const WaitingPtr& waiting, std::optional<Drop> drop);
    void report(const Address& to, const Tell& reply, Drop drop, const Caller& caller);
    void send_notice(const Address& to, Tell notice);
    void end_flush();

    const NodeAccess node_;
    const Duration timeout_;
    const std::size_t bytes_max_;
    // Metrics are valid inside node_.pass().
    Counter& waited_;
    Gauge& waiting_bytes_;
    Counter& notices_dropped_;
    const std::array<Counter*, 5> dropped_; ///< by Drop

    ReplyRoutes routes_;
    std::atomic<bool> has_routes_{false}; ///< and so a timer that clears them

    mutable std::mutex mutex_;
    /// A queue exists for as long as exactly one pump() or on_room() is pending for it.
    std::map<PeerLane, LaneQueues> queues_;
    std::atomic<bool> has_queues_{false};
    std::atomic<std::size_t> bytes_{0};
    std::uint64_t enqueued_ = 0;
    bool is_flushed_ = false;

    UniqueFunction<void()> on_flushed_; ///< Runtime's thread
};

} // namespace muster
