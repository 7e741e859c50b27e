// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Generation holds one host's copy of the cluster's generation number, which is the first part of every
/// fence (internals/actors.md, The fence). Shard tokens order only the owners within one cluster. So the
/// store numbers the clusters that use the store, and a later cluster outranks an earlier one.
///
/// A second cluster, or a second side of this cluster, may stop and leave claims that fence this host. So
/// each running cluster writes periodic *beats* to the store, and the survivor takes a new generation once
/// the other's beats have ended. Only the hosts of the survivor's side adopt that generation.
#include "entities/runtime/common/records.hpp"
#include "own_side.hpp"
#include "side_watch.hpp"
#include "storage.hpp"

namespace muster::sharding {

class Hosting;

class Generation : public std::enable_shared_from_this<Generation> {
public:
    Generation(NodeInternals node, std::shared_ptr<Storage> storage);

    // Any thread.
    /// 0 if get() has to ask the store.
    std::uint64_t known() const noexcept { return known_; }
    /// The last known() that was not 0. A claim with a lower one does not keep out a side that was outlived.
    std::uint64_t last_known() const noexcept { return last_known_; }
    /// Rises whenever this host finds that a second cluster may have claimed rows of this one, or that the
    /// database has lost commits.
    std::uint32_t findings() const noexcept { return findings_.load(std::memory_order_relaxed); }
    /// Rises with those, and whenever the store reconnects, after which commits may be missing.
    std::uint32_t doubts() const noexcept { return findings() + storage_->reconnects(); }
    /// Errors: those of the store; fenced while another side of this cluster has a higher generation.
    /// It waits for some seconds if that side seems to have stopped long ago.
    void get(EntityStore::Done<std::uint64_t> done);
    /// Asks the store again, since another host may have taken a new number.
    void refresh();
    /// The database has lost a commit of a claim with this generation. It may have lost the generation too,
    /// so all hosts take a higher one, and their entities verify their rows.
    void note_rewound(std::uint64_t generation);
    /// The store has fenced the claim of an activation, at its load or at a later call.
    void note_refused_claim(Shard shard, const KeyFence& fence);
    /// Fails the waiting calls.
    void stop();

    /// Looks for a second cluster or side. Call it often, on the node's loop. `beats` is true on the one host
    /// of the type that writes the beats.
    void watch(Instant now, const Hosting& hosting, bool beats);
    /// On the node's loop, once the shards of this side's last host have ended in a leave. Notes in the row
    /// that no beat follows. `done` runs on that loop within a second, also if the store is away.
    void write_last_record(UniqueFunction<void()> done);
    /// On the node's loop: the highest number that this host has read.
    std::uint64_t newest() const noexcept { return newest_; }
    /// On the node's loop: the version of the row at that read, and whether that number is another cluster's.
    std::uint64_t last_beat() const noexcept { return seen_version_; }
    bool is_outranked() const noexcept { return is_outranked_; }
    /// On the node's loop, with newest() of the beating host. While they agree, watch() reads nothing.
    void compare(std::uint64_t theirs, Instant now) noexcept;
    const KeyClaim& row() const noexcept { return row_; }

private:
    /// What the read under way has to do with this host's beat.
    enum class Beat : std::uint8_t {
        None,
        Due,      ///< a beat is written after the read
        Written,  ///< the read checks a beat, which is repeated if another write has won
        Repeated, ///< the read checks the second and last attempt
    };

    template <class T, class Next>
    EntityStore::Done<T> then(Next next);
    // The node's loop.
    void start();
    void begin_watch();
    void take_number(const std::string& suffix);
    bool is_rewound() const noexcept;
    void take_number_after_rewind(std::uint64_t attempt);
    void read();
    void on_read(const StoredState& row);
    bool is_of_own_side(const BeatRecord& row, std::uint64_t version);
    void tend_own_row(BeatRecord row, Beat beat);
    void outrank(std::uint64_t generation);
    std::string encode_as_writer(BeatRecord row) const;
    void write(std::string record);
    bool has_lease() const;
    void finish(result<std::uint64_t> outcome);

    const NodeInternals node_;
    const std::shared_ptr<Storage> storage_;
    const KeyClaim row_; ///< every cluster has this fence
    std::atomic<std::uint64_t> known_{0};
    std::atomic<std::uint64_t> last_known_{0};
    std::atomic<std::uint32_t> findings_{0};

    std::mutex mutex_;
    std::vector<EntityStore::Done<std::uint64_t>> waiting_; ///< at most one per starting entity
    bool is_busy_ = false;
    bool must_repeat_ = false; ///< refresh() was called after the store was asked

    // The node's loop.
    std::string identity_;
    std::uint64_t first_number_ = 0; ///< which every host of the cluster gets without the row
    std::uint64_t number_ = 0;
    std::uint64_t newest_ = 0;
    SideWatch sides_{NodeId::None};
    OwnSide own_side_;
    Beat beat_ = Beat::None;
    Instant last_beat_at_{};
    bool is_poller_ = false;
    bool is_watch_due_ = false; ///< the next start() makes the periodic read
    bool is_outranked_ = false;
    bool is_outlived_ = false; ///< it is outranked by another side of this cluster, and so starts no entity
    bool is_waiting_ = false;  ///< the first read has found an old record, which is about to be replaced
    Instant lease_seen_at_ = Instant::min(); ///< by the last watch(); the minimum if that saw no lease
    Instant watched_at_{};
    Duration watched_for_{}; ///< what the read under way adds to silent_for_
    std::uint64_t seen_version_ = 0;
    Duration silent_for_{}; ///< since the row last changed
};

} // namespace muster::sharding
