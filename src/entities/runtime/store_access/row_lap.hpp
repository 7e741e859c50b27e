// SPDX-License-Identifier: Apache-2.0
#pragma once
/// RowLap reads the table of entities page by page, for the unused rows that no host has reported: those of a
/// crashed host, and those that a reply, a reminder or a send has kept for a time.
///
/// No index has these rows, so a *lap* reads all others too. It is slow unless it finds much to delete. It
/// may therefore outlast a process, and keeps its position in a row of the type `muster.laps`.
#include "storage.hpp"
#include <map>

namespace muster::sharding {

/// The pace of a scan that finds nothing. A row can cost the database a block from its disk.
inline constexpr std::chrono::milliseconds idle_pause_per_row{20};

/// On the node's loop. Any thread may destroy it.
class RowLap : public std::enable_shared_from_this<RowLap> {
public:
    explicit RowLap(NodeInternals node) noexcept : node_(std::move(node)) {}

    bool is_due(Instant now) const noexcept;
    /// Reads the next page of that type's lap. Unless that fails, it calls `done` on the node's loop.
    void read_page(const std::shared_ptr<Storage>& storage, UniqueFunction<void(UnusedRowPage)> done);
    /// So many of the rows that it has found were deleted.
    void note_deleted(std::uint64_t rows) noexcept;

private:
    struct Position {
        std::string from;
        std::uint64_t version = 0; ///< of its stored row, as this host has last read or written it
    };

    /// False if the read has failed.
    bool note_page(const std::shared_ptr<Storage>& storage, const result<UnusedRowPage>& page);
    void share_position(const std::shared_ptr<Storage>& storage);

    const NodeInternals node_;
    std::map<std::string, Position> positions_; ///< by type
    Instant next_page_at_ = Instant::min();
    Instant next_lap_at_ = Instant::min();
    Duration credit_{}; ///< by which this lap may shorten its pauses
    bool is_waiting_ = false;
};

} // namespace muster::sharding
