// SPDX-License-Identifier: Apache-2.0
#pragma once
/// An EntityStore in memory, with faults and delays, for tests and simulations.
#include <functional>
#include <muster/sharding/entity_store.hpp>
#include <muster/sync_function.hpp>
#include <string_view>

namespace muster {

/// A client of a database in memory. Nodes may share one client, or have one each, with hooks of its own.
/// Thread-safe and deterministic: it has no thread and reads no clock. Without hooks, every call completes
/// before it returns.
class MemoryEntityStore final : public EntityStore {
public:
    enum class CallKind : std::uint8_t {
        Generation,
        Load,
        Save,
        Erase,
        SetReminder,
        ClearReminder,
        RemindersOf,
        TakeDue,
        Prune
    };
    /// `claim` has only a scope for TakeDue and Prune, and only the scope's cluster for Generation.
    struct Call {
        CallKind kind{};
        KeyClaim claim;
    };
    enum class Fault : std::uint8_t {
        None,
        Unreachable, ///< the call has no effect, and fails with that code
        DiskFull,    ///< the call has no effect, and fails with Errc::io
        TimedOut,    ///< the call takes effect, and fails with that code
    };
    /// The halves of a call: the way to the database, and the way back.
    enum class Step : std::uint8_t { Execution, Completion };

    /// Each hook is optional. It runs without a lock, on the thread of the call or of the previous step.
    struct Hooks {
        /// Asked once per call, when the call is made.
        std::function<Fault(const Call&)> fault{};
        /// Gets each step, to run it once on any thread, now or later. A call whose step is dropped waits
        /// until the client is destroyed. An effect may run after that, like the write of a crashed process.
        SyncFunction<void(const Call&, Step, UniqueFunction<void()>)> schedule{};
        /// For database_clock().
        std::function<WallTime()> clock{};
    };

    struct Row {
        KeyFence fence;
        StoredState stored;
        std::vector<StoredReminder> reminders;          ///< by name
        std::vector<StoredReminder> archived_replies{}; ///< by name
    };
    /// A copy of the whole database.
    struct Backup;

    /// The first client of an empty database.
    MemoryEntityStore();
    ~MemoryEntityStore() override;
    /// A further client of this database, without hooks.
    std::shared_ptr<MemoryEntityStore> another_client() const;
    /// For the calls that this client makes from now on.
    void set_hooks(Hooks hooks);

    /// Absent if the key was never claimed, or if its row was released or pruned.
    std::optional<Row> row(const StoreScope& scope, std::string_view key) const;
    /// The calls of all clients that the fence has refused.
    std::uint64_t fenced_calls() const;
    std::shared_ptr<const Backup> back_up_database() const;
    /// All clients lose what they have committed since, as after the promotion of an asynchronous standby.
    void restore_database(const Backup& backup);
    /// Raises database_reconnects() of all clients, as a failover does.
    void reconnect_clients();

    std::shared_ptr<const std::atomic<std::uint32_t>> database_reconnects() const override;
    std::optional<WallTime> database_clock() const override;

    void generation(std::string cluster, std::string identity, Done<std::uint64_t> done) override;
    void load(KeyClaim claim, Done<StoredState> done) override;
    void save(KeyClaim claim, std::uint64_t version, std::string state, Done<void> done) override;
    void erase(KeyClaim claim, std::uint64_t version, Done<void> done) override;
    void set_reminder(KeyClaim claim, StoredReminder reminder, Done<void> done) override;
    void clear_reminder(KeyClaim claim, std::string name, std::uint64_t sequence, Done<void> done) override;
    /// Calls no hook.
    void identify_database(std::uint64_t proposal, Done<std::uint64_t> done) override;
    /// Calls no hook.
    void release_claim(KeyClaim claim, std::uint64_t shard, Done<void> done) override;
    // Hooks see these as a Load.
    void list_stored_keys(std::shared_ptr<const StoreScope> scope, StoredKeyQuery query,
                          Done<StoredKeyPage> done) override;
    void load_unclaimed(KeyClaim claim, Done<StoredState> done) override;
    void load_entity_row(KeyClaim claim, std::uint64_t shard, Done<StoredEntityRow> done) override;
    /// Hooks see it as a Save, or as a Load if it only checks the row.
    void commit_checked_turns(KeyClaim claim, std::uint64_t version, CheckedTurnChanges changes,
                              Done<CommitVerdict> done) override;
    // Hooks see these as a RemindersOf.
    void read_waiting_rows(KeyClaim claim, WaitingRowQuery query, Done<WaitingRowPage> done) override;
    void count_waiting_rows(KeyClaim claim, Done<WaitingRowCounts> done) override;
    void read_recent_replies(KeyClaim claim, Done<std::vector<StoredReminder>> done) override;
    void find_archived_replies(KeyClaim claim, std::vector<std::string> names,
                               Done<std::vector<StoredReminder>> done) override;
    /// Hooks see it as a TakeDue.
    void take_due_rows(std::shared_ptr<const StoreScope> scope, DueRowQuery query,
                       Done<std::vector<DueRowName>> done) override;
    // These call no hook.
    void list_upcoming_rows(std::shared_ptr<const StoreScope> scope, UpcomingRowQuery query,
                            Done<UpcomingRowPage> done) override;
    void list_overdue_types(std::shared_ptr<const StoreScope> scope, WallTime wake_by,
                            Done<std::vector<OverdueEntityType>> done) override;
    void count_state_shapes(std::shared_ptr<const StoreScope> scope, std::string from,
                            Done<StateShapePage> done) override;
    void list_unused_rows(std::shared_ptr<const StoreScope> scope, std::string from,
                          Done<UnusedRowPage> done) override;
    void list_waiting_senders(std::shared_ptr<const StoreScope> scope, std::string from,
                              Done<WaitingSenderPage> done) override;
    /// Hooks see it as a Prune.
    void prune_rows(std::shared_ptr<const StoreScope> scope, PruneQuery query,
                    Done<PruneOutcome> done) override;

private:
    struct Database;
    class Client;
    explicit MemoryEntityStore(std::shared_ptr<Database> database);

    std::shared_ptr<Client> client_;
};

} // namespace muster
