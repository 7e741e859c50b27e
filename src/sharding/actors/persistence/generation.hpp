// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Generation: the number by which a store orders the lives of a cluster (internals/actors.md, The fence).
#include "sharding/actors/common/records.hpp"
#include "storage.hpp"

namespace muster::sharding {

/// A cluster that reaches the store later outranks this one. If that was a short-lived second cluster, this
/// one takes a new number once the other has been silent for a while.
class Generation : public std::enable_shared_from_this<Generation> {
public:
    Generation(NodeServices node, std::shared_ptr<Storage> storage);

    // Any thread.
    /// 0 if get() has to ask the store.
    std::uint64_t known() const noexcept { return known_; }
    /// Rises whenever this host finds that a second cluster may have claimed rows of this one, or that the
    /// database has lost commits.
    std::uint32_t findings() const noexcept { return findings_.load(std::memory_order_relaxed); }
    /// Rises with those, and whenever the store reconnects, after which commits may be missing.
    std::uint32_t doubts() const noexcept { return findings() + storage_->reconnects(); }
    void get(EntityStore::Done<std::uint64_t> done);
    /// Asks the store again, since another host may have taken a new number.
    void refresh();
    /// The database has lost a commit of a claim with this generation. It may have lost the generation too,
    /// so all hosts take a higher one, and their entities verify their rows.
    void note_rewound(std::uint64_t generation);
    /// Fails the waiting calls.
    void stop();

    /// Call it often on the node's loop. It looks for a second cluster. One host of the type `beats`, which
    /// shows that this cluster is alive.
    void watch(Instant now, bool has_lease, bool beats);
    /// On the node's loop: the highest number that this host has read.
    std::uint64_t newest() const noexcept { return newest_; }
    /// On the node's loop, with newest() of the beating host. While they agree, watch() reads nothing.
    void compare(std::uint64_t theirs, Instant now) noexcept;
    const KeyClaim& row() const noexcept { return row_; }

private:
    template <class T, class Next>
    EntityStore::Done<T> then(Next next);
    // The node's loop.
    void start();
    void take_number(const std::string& suffix);
    bool is_rewound() const noexcept;
    void take_number_after_rewind(std::uint64_t attempt);
    void read();
    void on_read(const StoredState& row);
    void finish(const result<std::uint64_t>& outcome);

    const NodeServices node_;
    const std::shared_ptr<Storage> storage_;
    const KeyClaim row_; ///< every cluster has this fence
    std::atomic<std::uint64_t> known_{0};
    std::atomic<std::uint32_t> findings_{0};

    std::mutex mutex_;
    std::vector<EntityStore::Done<std::uint64_t>> waiting_; ///< at most one per starting entity
    bool is_busy_ = false;
    bool must_repeat_ = false; ///< refresh() was called after the store was asked

    // The node's loop.
    std::string identity_;
    std::uint64_t number_ = 0;
    std::uint64_t newest_ = 0;
    bool must_write_ = false;
    bool is_outranked_ = false;
    bool has_lease_ = false;
    Instant watched_at_{};
    Duration watched_for_{}; ///< what the read under way adds to silent_for_
    std::uint64_t seen_version_ = 0;
    Duration silent_for_{}; ///< since the row last changed
};

} // namespace muster::sharding
