// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What this node knows of one peer's table, and what it owes that peer (protocol.md §25.3, §25.4).
///
/// A link is *eager* while it is in the tree of either end, and otherwise *lazy*. An eager link pushes every
/// new version, once the peer's digest has said what it has. A lazy link sends only what the peer requests.
///
/// The queue holds owners and not versions, each at most once. So it is never longer than the member list,
/// and a link that falls behind an entry's history sends one snapshot in place of many changes.
#include "base/back_off.hpp"
#include "send_window.hpp"
#include "table.hpp"
#include <boost/unordered/unordered_flat_map.hpp>
#include <deque>
#include <map>
#include <set>

namespace muster::metadata {

/// What has happened since Protocol::take_output(). metrics.md has the meanings.
struct Counts {
    std::uint64_t entries_sent = 0;
    std::uint64_t entries_merged = 0;
    std::uint64_t entries_duplicate = 0;
    std::uint64_t entries_out_of_order = 0;
    std::uint64_t entries_unknown_owner = 0;
    std::uint64_t entries_invalid = 0;
    std::uint64_t digests_sent = 0;
    std::uint64_t requests_sent = 0;
    std::uint64_t messages_ignored = 0;
    std::uint64_t leaves_unconfirmed = 0;
};

using EncodedFrame = std::vector<std::byte>;

class PeerLink {
public:
    /// A version that a lazy peer has is requested only if the tree has not brought it within this time.
    static constexpr Duration repair_after = std::chrono::milliseconds{500};

    /// `table` must outlive this.
    explicit PeerLink(const Table& table) noexcept : table_(table) {}

    void set_in_tree(bool is_in_tree);
    /// Frames may have been lost with a connection.
    void on_reconnected();
    void on_members_removed();
    void on_members_added();
    /// The table has these new versions.
    void on_updated(std::span<const Stamp> stamps);

    // --- a frame from the peer: its header, then each record
    void on_header(const Frame& frame);
    /// A Change or a Snapshot, after the table has judged it.
    void on_entry(Stamp stamp, Table::Outcome outcome);
    void on_request(const record::Request& request);
    void on_summary(const record::Summary& summary);
    void on_digest(const record::Digest& digest, Instant now);
    void on_ack(const record::Ack& ack, Instant now) noexcept { window_.on_ack(ack.position, now); }

    /// Compares the two tables.
    void send_summary() noexcept { owes_summary_ = true; }
    /// Sends a small record with the next frame, whatever the window and the pause.
    void send_now(Record record) { urgent_.push_back(std::move(record)); }
    /// If it sends entries, it sends no further ones before `batch_ends`.
    std::vector<EncodedFrame> take_frames(Instant now, Instant batch_ends, Counts& counts);
    /// After take_frames(). Instant::max(): never.
    Instant next_due() const noexcept;

    bool is_eager() const noexcept { return is_in_tree_ || is_in_peers_tree_; }
    /// Whether the peer is known to have had what the table has now.
    bool is_verified() const noexcept { return verified_hash_ == table_.hash(); }
    /// Whether forgetting this link loses nothing.
    bool is_unused() const noexcept;
    void check_invariants() const;

private:
    static constexpr BackOff digest_back_off{std::chrono::milliseconds{250}, std::chrono::seconds{4}};
    /// Beyond this many, the oldest unknown owner is left to the next digest.
    static constexpr std::size_t unknown_owners_max = 64;

    struct Cursor {
        Version version = 0; ///< that the peer has, or will have unless a frame is lost
        bool is_queued = false;
    };
    class Batch;

    void set_cursor(Stamp stamp);
    void enqueue(Cursor& cursor, Stamp latest);
    void await_digest() noexcept;
    void on_eagerness(bool was_eager);
    void add_digest(Batch& batch, bool wants_reply) const;
    void add_repairs(Batch& batch, Instant now, Counts& counts);
    void add_entries(Batch& batch, Instant now, Counts& counts);

    const Table& table_;
    SendWindow window_;

    bool is_in_tree_ = false;
    bool is_in_peers_tree_ = false;
    bool owes_header_ = false; ///< the peer has to learn whether the link is in this node's tree
    bool has_digest_ = false;  ///< of the peer, since the link became eager
    Instant ask_digest_at_ = Instant::min();
    unsigned digest_requests_ = 0; ///< since await_digest()

    boost::unordered_flat_map<OwnerId, Cursor> cursors_;
    std::deque<OwnerId> queue_;
    Instant pause_ends_ = Instant::min();

    std::optional<std::uint64_t> verified_hash_;
    bool owes_summary_ = false;
    bool owes_digest_ = false;
    bool wants_digest_ = false; ///< in reply to the one that is owed

    std::set<OwnerId> requests_;
    std::map<OwnerId, Version> announced_; ///< by a lazy peer, and newer than the table's
    Instant repair_at_ = Instant::max();
    std::deque<OwnerId> unknown_owners_; ///< whose entries came before they were members here
    std::vector<Record> urgent_;         ///< replies to one frame, and polls
};

} // namespace muster::metadata
