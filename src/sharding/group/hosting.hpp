// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Hosting: distributes a group's messages and calls to its HostQueues, and knows how far they have got.
#include "host_queue.hpp"
#include <map>
#include <memory>
#include <vector>

namespace muster::sharding {

/// There is one queue, or with ShardHost::on_workers one for each worker. Shard s uses queue s % queues.
class Hosting {
public:
    Hosting(const NodeServices& node, const ShardGroupOptions& options, std::string path, ShardHost host,
            std::optional<OwnershipLease> lease, HostListener listener);

    // Any thread.
    bool runs(std::size_t shard) const noexcept { return token(shard).has_value(); }
    std::optional<FencingToken> token(std::size_t shard) const noexcept { return context_->token(shard); }
    bool has_lease() const noexcept { return context_->has_lease(); }
    const RunTable& table() const noexcept { return context_->table; }
    std::size_t entities() const;
    HostQueue& queue_of(std::size_t shard) const noexcept { return *queues_[index_of(shard)]; }
    bool waits_for_lease() const noexcept;
    bool has_waiting_messages() const noexcept;
    /// Tries the messages again that wait for the lease.
    void retry() const;
    /// See ~ShardGroup.
    void stop();

    // The Runtime's thread.
    void receive(const Delivery& delivery);
    void add_sender(NodeId sender);
    void remove_sender(NodeId sender) { senders_.erase(sender); }
    /// No message of `sender` up to this sequence number is still waiting. 0 for an unknown sender.
    std::uint64_t last_handled(NodeId sender) const;
    void set_running(Shard shard, std::optional<FencingToken> token) noexcept {
        context_->table.set(shard, token);
    }
    /// Whether poll() has work, apart from the calls under way.
    bool needs_poll() const noexcept;
    /// Returns the shards whose begin or end has reached call_timeout.
    std::vector<Shard> poll(Duration elapsed);

private:
    struct Sender {
        explicit Sender(std::size_t queues)
            : handled(std::make_shared<std::vector<HandledMark>>(queues)), queued(queues) {}
        std::shared_ptr<std::vector<HandledMark>> handled;
        std::vector<std::uint64_t> queued; ///< the last sequence number that each queue has got
        std::uint64_t received = 0;
        std::shared_ptr<const MarkedOrigin> origin; ///< of its last message
    };

    std::size_t index_of(std::size_t shard) const noexcept {
        return queues_.size() == 1 ? 0 : static_cast<Shard>(shard) % static_cast<Shard>(queues_.size());
    }
    const MarkedOrigin& origin_of(Sender& sender, const ReceivedTell& tell) const;
    void receive_marker(const Delivery& delivery, Sender& sender, std::uint64_t sequence) const;

    std::shared_ptr<HostContext> context_;
    std::vector<std::shared_ptr<HostQueue>> queues_;
    mutable std::mutex entities_mutex_;

    // The Runtime's thread.
    std::map<NodeId, Sender> senders_;
    std::optional<Sender> non_participants_;
};

} // namespace muster::sharding
