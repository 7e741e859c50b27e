// SPDX-License-Identifier: Apache-2.0
#pragma once
/// RowSweeper finds the unused rows of a type, and offers them to the owners of their shards
/// (internals/actors.md, Pruning). A *round* lists rows, then scans the waiting sends, and then offers the
/// rows that have sent none of those. Its invariants:
/// - It works only while every host of the type has said that it prunes.
/// - The sends are scanned after the rows were listed, and by the same server. So a row that still has its
///   listed version has no waiting send, which those of the key's next life would overtake.
/// - One call or ask is under way at a time.
#include "entities/runtime/common/records.hpp"
#include "entities/shards/group/group_impl.hpp"
#include "storage.hpp"
#include <map>
#include <set>

namespace muster::sharding {

/// On the node's loop. Any thread may destroy it.
class RowSweeper : public std::enable_shared_from_this<RowSweeper> {
public:
    RowSweeper(std::shared_ptr<ShardGroup::Impl> group, std::shared_ptr<Storage> storage) noexcept
        : group_(std::move(group)), storage_(std::move(storage)) {}

    // These need the group's core.
    void on_pulse(const UniqueAddress& from, const Pulse& pulse);
    /// Reads the next page if that is due. Call it several times a second.
    void tick(Instant now, bool is_on_duty);

private:
    struct Round {
        enum class Stage : std::uint8_t { ListsRows, ScansSends, Offers };

        Stage stage = Stage::ListsRows;
        std::string from{}; ///< of the stage's next page
        std::optional<std::string> server{};
        std::optional<std::string> listed_to{};         ///< absent at the table's end
        std::map<Shard, std::vector<UnusedRow>> rows{}; ///< that are still to be offered
        std::set<std::string> silent_senders{};         ///< sender_name() of those without a known send
        std::size_t key_bytes = 0;
        std::uint64_t deleted_rows = 0;
    };

    template <class Page>
    EntityStore::Done<Page> then_take_page();
    bool do_all_hosts_prune();
    void read_page();
    /// False if the page cannot be used.
    bool note_progress(const ScanProgress& scan);
    void take(UnusedRowPage page);
    void take(const WaitingSenderPage& page);
    PruneRequest take_request(std::vector<UnusedRow>& rows);
    void offer_next();
    void end_round();
    void abandon_round();

    const std::shared_ptr<ShardGroup::Impl> group_;
    const std::shared_ptr<Storage> storage_;
    std::set<NodeId> pruning_hosts_;
    std::optional<Round> round_;
    std::string next_round_from_;
    Instant next_page_at_ = Instant::min();
    bool may_sweep_ = false; ///< at the last tick
    bool is_waiting_ = false;
    bool is_first_lap_ = true;
    bool has_backlog_ = false; ///< the last round has deleted many rows
};

} // namespace muster::sharding
