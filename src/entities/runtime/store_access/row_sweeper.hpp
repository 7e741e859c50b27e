// SPDX-License-Identifier: Apache-2.0
#pragma once
/// RowSweeper offers unused rows to the owners of their shards (internals/actors.md, Pruning). One serves all
/// types that a node polls in one store. It collects the rows that hosts have just erased, and those that its
/// RowLap finds. A *round* takes them, scans the waiting sends, and then offers the rows that have sent none
/// of those. Its invariants:
/// - The sends are scanned after a row's version was committed, and by the server that deletes the row. So a
///   row that still has that version has no waiting send, which those of the key's next life would overtake.
/// - It offers no row that another running cluster may have claimed.
/// - One round is under way at a time, with one call or ask. A row that it drops is found by a later lap.
#include "earlier_clusters.hpp"
#include "entities/runtime/common/records.hpp"
#include "entities/shards/group/group_impl.hpp"
#include "row_lap.hpp"
#include <map>
#include <set>

namespace muster::sharding {

/// What the sweeper needs of a type.
struct SweptType {
    std::shared_ptr<ShardGroup::Impl> group;
    std::shared_ptr<Storage> storage;
    std::shared_ptr<EarlierClusters> earlier_clusters;
};

/// On the node's loop, unless noted. Any thread may destroy it.
class RowSweeper : public std::enable_shared_from_this<RowSweeper> {
public:
    explicit RowSweeper(NodeInternals node) : node_(std::move(node)) {}
    /// Any thread.
    static std::shared_ptr<RowSweeper> of(const NodeInternals& node, const EntityStore* store);

    /// Does the work that is due. Call it several times a second for each type.
    void tick(const std::shared_ptr<const SweptType>& type, bool is_on_duty);
    /// The store has acknowledged the versions of these rows.
    void add_erased(const std::string& type, std::vector<ListedRow> rows);

private:
    /// The rows of one offer agree in all of this.
    struct Batch {
        std::string type;
        Shard shard = 0;
        bool is_from_lap = false;
        auto operator<=>(const Batch&) const = default;
    };
    struct Round {
        std::map<Batch, std::map<std::string, ListedRow>> rows{}; ///< by key; they are still to be offered
        std::set<std::string> silent_senders{}; ///< sender_name() of those without a known send
        std::size_t key_bytes = 0;
        bool has_erased_rows = false;
        std::optional<std::string> server{};
        std::string sends_from{}; ///< of the next page
        std::uint64_t scanned_sends = 0;
        std::uint64_t deleted_rows = 0;
    };

    /// Null unless this node polls the type.
    std::shared_ptr<const SweptType> find(const std::string& type) const;
    /// The first such type from that name on, or else the first of all.
    std::shared_ptr<const SweptType> find_from(const std::string& name) const;
    void advance();
    bool is_full() const noexcept;
    void add(const std::string& type, ListedRow row, bool is_from_lap);
    void take(const std::string& type, UnusedRowPage page);
    void scan_sends(const Storage& storage);
    void take(const WaitingSenderPage& page);
    PruneRequest take_request(const SweptType& type, std::map<std::string, ListedRow>& rows) const;
    void offer_next();
    void end_round();

    const NodeInternals node_;
    const std::shared_ptr<RowLap> lap_ = std::make_shared<RowLap>(node_);
    std::map<std::string, std::weak_ptr<const SweptType>> types_; ///< those that this node polls
    std::string lap_type_;                                        ///< for find_from()
    Round next_round_;
    std::optional<Round> round_;
    Instant next_step_at_ = Instant::min();
    Instant next_idle_round_at_ = Instant::min(); ///< for a round that has only rows from the lap
    bool is_waiting_ = false;
    bool has_backlog_ = false; ///< the last round has deleted many rows
};

} // namespace muster::sharding
