// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A call of an EntityStore as a value, with the limits and errors that all implementations share.
#include <array>
#include <muster/sharding/entity_store.hpp>
#include <string_view>
#include <variant>

namespace muster::store {

// A scope, a key and a name together fit into an entry of a PostgreSQL index, which has at most 2704 bytes.
inline constexpr std::size_t name_bytes_max = 255; ///< of a reminder, and of each part of a scope
inline constexpr std::size_t key_bytes_max = 1024; ///< also of an identity
inline constexpr std::size_t value_bytes_max = std::size_t{64} << 20; ///< of a state or a message
/// Per store. Further calls fail with limit_reached.
inline constexpr std::size_t pending_calls_max = 65'536;

// The bounds of the calls on waiting rows. The procedures in PostgreSQL have the same numbers.
inline constexpr std::size_t counted_sends_max = 1024; ///< StoredEntityRow::waiting_sends
/// Of the archived replies in WaitingRowCounts, and in PostgreSQL also of the reminders and of the sends. It
/// takes about a second, and still shows that a key has reached the limit at which its senders are slowed.
inline constexpr std::size_t counted_rows_max = 1'000'000;
/// The replies that one take_due_rows() deletes, per table. Four calls a second expire 32 000.
inline constexpr std::size_t swept_rows_max = 8192;
/// A send that it parks counts as this many of them.
inline constexpr std::size_t parking_cost = 2;
/// After a sweep that has reached its bound, it also looks for keys among this many of the rows that fell due
/// last, so that those need not wait for the whole backlog.
inline constexpr std::size_t newest_rows_max = 4096;
// One list_upcoming_rows() looks at so many reminders and sends, among so many rows.
inline constexpr std::size_t upcoming_rows_max = 1000;
inline constexpr std::size_t upcoming_scan_max = 10'000;
inline constexpr std::size_t upcoming_bytes_max = std::size_t{4} << 20;
inline constexpr std::size_t overdue_replies_max = 1000; ///< that list_overdue_types() passes per type
/// The rows of all types that one count_state_shapes() reads, so that entities wait for it only briefly.
inline constexpr std::size_t shape_scan_max = 10'000;
/// The same for one page of list_waiting_senders().
inline constexpr std::size_t scanned_rows_max = 10'000;
/// And for one of list_unused_rows(), whose slow scan must not come in bursts.
inline constexpr std::size_t listed_rows_max = 1000;
inline constexpr std::size_t pruned_rows_max = 1000; ///< of one prune_rows()

/// The procedures in PostgreSQL know the kinds by their numbers. A commit of turns is a Save, an Erase or a
/// Touch with CommitChecks.
enum class Kind : std::uint8_t {
    Generation,
    Load,
    Save,
    Erase,
    SetReminder,
    ClearReminder,
    Release = 8,
    Touch, ///< a Save that keeps the state
    Peek,  ///< a Load that claims nothing
    List,  ///< at most `number` keys, from its key on and below its `value`
    LoadRow,
    ReadWaiting,
    CountWaiting,
    RecentReplies,
    FindArchived,
    ListUpcoming = 18, ///< from the row with its `retry_at` as wake_at, its key and its name
    ListOverdue,
    TakeDueRows,
    // No procedure runs these.
    CountShapes = 40, ///< with the arguments of a List
    ListUnused,
    ListSenders,
    Prune,
};

constexpr bool claims_row(Kind kind) noexcept { return kind == Kind::Load || kind == Kind::LoadRow; }
constexpr bool takes_due(Kind kind) noexcept { return kind == Kind::TakeDueRows; }
/// Whether it only reads, and not the state of one key.
constexpr bool reads_rows(Kind kind) noexcept {
    return kind > Kind::LoadRow && !takes_due(kind) && kind != Kind::Prune;
}

constexpr bool raises_version(Kind kind) noexcept {
    return kind == Kind::Save || kind == Kind::Erase || kind == Kind::Touch;
}

/// What a call returns: the alternative of its EntityStore::Done, or std::monostate for void.
using Reply = std::variant<std::monostate, std::uint64_t, StoredState, std::vector<StoredReminder>,
                           std::vector<DueRowName>, StoredKeyPage, StoredEntityRow, CommitVerdict,
                           WaitingRowPage, WaitingRowCounts, UpcomingRowPage, std::vector<OverdueEntityType>,
                           StateShapePage, UnusedRowPage, WaitingSenderPage, PruneOutcome>;
using Outcome = result<Reply>;

/// What CheckedTurnChanges adds to TurnChanges.
struct CommitChecks {
    std::uint64_t base_version = 0;
    std::uint64_t shape = 0;                   ///< 0 without a state
    std::vector<std::string> consumed_sends{}; ///< sorted
    WallTime next_send_wake_at{};
    std::vector<std::string> archived_replies{}; ///< sorted, none twice
    std::optional<std::string> erased_reply{};
};

/// What a TakeDueRows does to kept replies.
struct ReplyExpiry {
    WallTime by{};           ///< at most the call's `now`
    WallTime parked_until{}; ///< for the replies that are due only at `now`
};

/// A place in the primary key of a table: key, type, data center, cluster, and for a waiting row its name.
using ScanPosition = std::array<std::string, 5>;

/// The arguments of a call. A Generation has its cluster in the scope, and its identity as the key. A
/// Prune has its floor as the fence.
struct Request {
    Kind kind{};
    KeyClaim claim;
    std::uint64_t number = 0; ///< a version, a sequence, or the count_max of TakeDueRows
    std::string name{};       ///< of a reminder
    std::string value{};      ///< a state or a message
    WallTime time{};          ///< a reminder's `due`, or the `now` of TakeDueRows
    WallTime retry_at{};
    std::optional<std::uint64_t> shard{};    ///< of a Release, a LoadRow and a Prune
    std::vector<ReminderChange> reminders{}; ///< changed if, and only if, this call raises the version
    /// Of a checked commit, a ReadWaiting, a FindArchived, whose names are sorted, a TakeDueRows, a scan,
    /// which reads the rows behind that position, or a Prune.
    std::variant<std::monostate, CommitChecks, WaitingRowQuery, std::vector<std::string>, ReplyExpiry,
                 ScanPosition, PruneQuery>
        details{};

    const CommitChecks* checks() const noexcept { return std::get_if<CommitChecks>(&details); }
    const ReplyExpiry& reply_expiry() const { return std::get<ReplyExpiry>(details); }
};

/// Whether it deletes a send to the committing key.
bool removes_send(const ReminderChange& change) noexcept;

/// Of their keys, names and messages.
std::size_t bytes_of(const std::vector<ReminderChange>& reminders) noexcept;
/// Of the names and messages in its details.
std::size_t detail_bytes(const Request& request) noexcept;

struct Call {
    Request request;
    UniqueFunction<void(Outcome)> done;
};

// The functions of EntityStore.
Call generation(std::string cluster, std::string identity, EntityStore::Done<std::uint64_t> done);
Call load(KeyClaim claim, EntityStore::Done<StoredState> done);
Call release_claim(KeyClaim claim, std::uint64_t shard, EntityStore::Done<void> done);
Call save(KeyClaim claim, std::uint64_t version, std::string state, EntityStore::Done<void> done);
Call erase(KeyClaim claim, std::uint64_t version, EntityStore::Done<void> done);
Call set_reminder(KeyClaim claim, StoredReminder reminder, EntityStore::Done<void> done);
Call clear_reminder(KeyClaim claim, std::string name, std::uint64_t sequence, EntityStore::Done<void> done);
Call list_stored_keys(std::shared_ptr<const StoreScope> scope, const StoredKeyQuery& query,
                      EntityStore::Done<StoredKeyPage> done);
Call load_unclaimed(KeyClaim claim, EntityStore::Done<StoredState> done);
Call load_entity_row(KeyClaim claim, std::uint64_t shard, EntityStore::Done<StoredEntityRow> done);
Call commit_checked_turns(KeyClaim claim, std::uint64_t version, CheckedTurnChanges changes,
                          EntityStore::Done<CommitVerdict> done);
Call read_waiting_rows(KeyClaim claim, WaitingRowQuery query, EntityStore::Done<WaitingRowPage> done);
Call count_waiting_rows(KeyClaim claim, EntityStore::Done<WaitingRowCounts> done);
Call read_recent_replies(KeyClaim claim, EntityStore::Done<std::vector<StoredReminder>> done);
Call find_archived_replies(KeyClaim claim, std::vector<std::string> names,
                           EntityStore::Done<std::vector<StoredReminder>> done);
Call take_due_rows(std::shared_ptr<const StoreScope> scope, const DueRowQuery& query,
                   EntityStore::Done<std::vector<DueRowName>> done);
Call list_upcoming_rows(std::shared_ptr<const StoreScope> scope, const UpcomingRowQuery& query,
                        EntityStore::Done<UpcomingRowPage> done);
Call list_overdue_types(std::shared_ptr<const StoreScope> scope, WallTime wake_by,
                        EntityStore::Done<std::vector<OverdueEntityType>> done);
Call count_state_shapes(std::shared_ptr<const StoreScope> scope, std::string from,
                        EntityStore::Done<StateShapePage> done);
Call list_unused_rows(std::shared_ptr<const StoreScope> scope, std::string_view from,
                      EntityStore::Done<UnusedRowPage> done);
Call list_waiting_senders(std::shared_ptr<const StoreScope> scope, std::string_view from,
                          EntityStore::Done<WaitingSenderPage> done);
Call prune_rows(std::shared_ptr<const StoreScope> scope, PruneQuery query,
                EntityStore::Done<PruneOutcome> done);

/// The ScanProgress::next of a page that ends with this row.
std::string scan_cursor(const ScanPosition& last);
/// The UpcomingRowPage::next of a page that ends before this row.
std::string upcoming_cursor(WallTime wake_at, std::string_view key, std::string_view name);
/// When a send that take_due_rows() parks at `now` is looked at again.
WallTime parked_until(WallTime now) noexcept;

/// Errors: too_large beyond a limit above or for a number of 2^63 or more; invalid_argument without a scope,
/// or for a name of the wrong kind.
result<void> check_limits(const Request& request);

Error fenced_error();
Error closed_error();
Error backlog_error();

} // namespace muster::store
