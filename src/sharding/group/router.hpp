// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Router: sends messages to the owners of their shards, and buffers those of paused shards.
#include "envelope.hpp"
#include <atomic>
#include <deque>
#include <list>
#include <map>
#include <muster/node/services.hpp>
#include <muster/sharding/shard_group.hpp>
#include <mutex>
#include <set>

namespace muster::sharding {

/// A sender numbers and queues a message under the lock of the owner's lane, after it has checked the route
/// again. So once a shard is paused, last_sent() covers every message that went to it.
class Router {
public:
    using Asker = NodeServices::Asker;

    /// `wake` asks for a call of tend(), from any thread.
    Router(const ClusterDaemonHandle& node, const ShardGroupOptions& options, std::string path,
           std::uint64_t instance, std::function<void()> wake);

    // Any thread.
    TellResult tell(std::size_t shard, std::string_view key, const Tell& message);
    void ask(std::size_t shard, std::string_view key, const Tell& question, std::chrono::milliseconds timeout,
             const Asker& asker);
    /// Refuses further messages; asks fail with `why`. The first call counts.
    void close(Error why);
    /// After close(). Returns how many messages were dropped.
    std::size_t drop_buffered();
    std::size_t buffered_bytes() const noexcept { return buffered_bytes_.load(std::memory_order_relaxed); }
    std::size_t unrouted() const noexcept;

    // The Runtime's thread.
    void add_host(const UniqueAddress& node);
    void remove_host(NodeId node);
    void route(Shard shard, NodeId owner);
    std::uint64_t last_sent(NodeId host);
    void send_marker(NodeId host);
    /// Sends buffered messages whose shard has an owner, and times out buffered asks. Returns when it is due.
    Instant tend(Instant now);
    /// After close(), with an empty buffer: whether every host has handled what it was sent. Poll it.
    bool confirm();

private:
    class Confirmation;
    /// The way to one host. Never freed, because senders hold plain pointers; reused instead.
    struct Lane {
        std::mutex mutex; ///< of everything below
        TellRoute route;
        ActorAddress target;
        std::uint64_t sequence = 0;
        std::uint64_t last_sent = 0;
        bool is_congested = false; ///< buffered messages wait for room, and get it first
        std::shared_ptr<Confirmation> confirmation;
    };
    struct Waiting {
        /// What it counts against buffer_bytes_max.
        std::size_t bytes() const noexcept;

        KeptTell tell; ///< without its target and payload
        std::string envelope;
        Asker asker; ///< null for a tell
        Instant deadline;
    };
    struct Outgoing {
        const Tell& tell; ///< without its payload
        std::string& envelope;
        const Asker& asker;
        std::chrono::milliseconds timeout;
    };

    TellResult submit(Shard shard, std::string_view key, const Tell& tell, const Asker& asker,
                      std::chrono::milliseconds timeout);
    std::optional<TellResult> try_send(Shard shard, const Outgoing& out);
    std::optional<TellResult> try_buffer(Shard shard, const Outgoing& out);
    Tell routed(const Outgoing& out) const noexcept;
    bool is_too_large(const Outgoing& out) const noexcept;
    TellResult send(Lane& lane, const Outgoing& out);
    bool flush(Shard shard, Instant now, std::size_t& budget);
    void expire(Instant now);
    void release(const Waiting& waiting) noexcept;
    Error error_of(std::size_t shard, Errc code, std::string advice) const;

    const NodeServices node_;
    const std::string name_;
    const std::string path_;
    const std::size_t buffer_bytes_max_;
    const std::size_t tell_bytes_max_; ///< of this node; an owner may have a lower one
    const std::uint64_t first_sequence_;
    const std::function<void()> wake_;
    std::vector<std::atomic<Lane*>> direct_; ///< null while the shard is paused or has buffered messages
    std::atomic<bool> is_closed_{false};
    std::atomic<std::size_t> buffered_bytes_{0};

    std::mutex mutex_; ///< of the next four, and of setting direct_; taken before a lane's
    std::map<Shard, std::list<Waiting>> buffers_;
    std::map<Shard, Instant> closes_at_; ///< of buffers that wait for room in their owner's queue
    Instant next_deadline_ = Instant::max();
    std::optional<Error> closed_by_;

    // The Runtime's thread.
    std::deque<Lane> lanes_;
    std::vector<Lane*> free_lanes_;
    std::map<NodeId, Lane*> hosts_;
    std::vector<Lane*> owners_;
    std::set<Shard> flushing_;  ///< shards with an owner and buffered messages
    std::set<Lane*> congested_; ///< its order has no effect
};

} // namespace muster::sharding
