// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Hosting: distributes a group's messages and calls to its HostQueues.
///
/// A shard's queue is *open* for the messages of one tenure, which a stamp names. Only the node's loop opens
/// and closes it, and makes its mailbox for the first message. From then on I/O loops put messages there too.
/// A message that finds no such mailbox is fenced, because the later ones of its sender may find one.
#include "shard_mailbox.hpp"
#include <memory>
#include <vector>

namespace muster::sharding {

/// There is one queue, or with ShardHost::on_workers one for each worker. Shard s uses queue s % queues.
class Hosting final : public mail::DirectRecipient {
public:
    Hosting(const NodeInternals& node, const ShardGroupOptions& options, std::string path, ShardHost host,
            std::optional<OwnershipLease> lease, HostListener listener, bool watches_keys,
            EntitiesOf entities_of, UnloadSome unload_some);
    virtual ~Hosting() = default;
    Hosting(const Hosting&) = delete;
    Hosting& operator=(const Hosting&) = delete;

    // Any thread.
    bool runs(std::size_t shard) const noexcept { return token(shard).has_value(); }
    std::optional<FencingToken> token(std::size_t shard) const noexcept { return context_->token(shard); }
    bool has_lease() const noexcept { return context_->has_lease(); }
    /// Whatever discards, resigns or warns asks this, because a lapsed lease may return at once.
    bool has_lease_expired() const noexcept { return !context_->lease || context_->lease->has_expired(); }
    const RunTable& table() const noexcept { return context_->table; }
    std::size_t entities() const;
    HostQueue& queue_of(std::size_t shard) const noexcept { return *queues_[index_of(shard)]; }
    /// As the functions of Port.
    std::size_t moves_at_once(std::size_t shards) const;
    bool has_long_walk() const noexcept;
    bool waits_for_lease() const noexcept;
    /// False only if no message waits for the key. Always false without `watches_keys`.
    bool may_have_message(std::string_view key) const noexcept {
        return context_->waiting_keys.may_contain(key);
    }
    /// Tries the messages again that wait for the lease.
    void retry() const;
    /// See ~ShardGroup.
    void stop();

    /// False on a proxy, and if the shards run on the node's loop.
    bool takes_direct_messages() const noexcept {
        return !tenures_.empty() && !queues_.front()->is_on_node_loop();
    }

    /// On an I/O loop, if takes_direct_messages().
    Way take(const ReceivedTell& tell, const mail::Origin& origin,
             const mail::InboxBatches& batches) override;

    // The Runtime's thread.
    void receive(const Delivery& delivery);
    // As the functions of Port.
    void open_queue(Shard shard, Stamp stamp);
    std::vector<Mark> handled(Shard shard) const;
    std::vector<Mark> close_queue(Shard shard);
    void set_running(Shard shard, std::optional<FencingToken> token);
    bool has_waiting_messages() const noexcept;
    /// Returns the shards whose begin or end has reached call_timeout.
    std::vector<Shard> poll(Duration elapsed);

private:
    /// The node's loop changes it under the mutex, and I/O loops use it under the mutex.
    struct Tenure {
        BriefMutex mutex;
        std::optional<Stamp> stamp;            ///< nothing: the shard's queue is closed
        std::shared_ptr<ShardMailbox> mailbox; ///< null until its first message
    };

    /// Tells the sender that its messages wait for the shard to run.
    void report_pause(const UniqueAddress& sender, Shard shard) const;
    std::size_t index_of(std::size_t shard) const noexcept {
        return queues_.size() == 1 ? 0 : static_cast<Shard>(shard) % static_cast<Shard>(queues_.size());
    }

    std::shared_ptr<HostContext> context_;
    std::vector<std::shared_ptr<HostQueue>> queues_;
    mutable std::mutex entities_mutex_;

    std::vector<Tenure> tenures_; ///< by shard; empty on a proxy
};

} // namespace muster::sharding
