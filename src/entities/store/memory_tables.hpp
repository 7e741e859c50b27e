// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The rows of a MemoryEntityStore, and what each call does to them.
#include "call.hpp"
#include <map>
#include <muster/sharding/memory_entity_store.hpp>
#include <set>
#include <tuple>

namespace muster::store {

/// Not thread-safe.
class MemoryTables {
public:
    Outcome apply(Request request);
    std::optional<MemoryEntityStore::Row> row(const StoreScope& scope, std::string_view key) const;
    std::uint64_t fenced_calls() const noexcept { return fenced_calls_; }
    /// Takes the rows of `backup`.
    void restore(const MemoryTables& backup);

private:
    struct Reminder {
        StoredReminder stored;
        std::optional<KeyFence> fence; ///< of set_reminder()
        WallTime wake_at;              ///< its due time, until take_due_rows() postpones it
    };
    using Rows = std::map<std::string, Reminder, std::less<>>;   ///< by name
    using Dues = std::set<std::pair<WallTime, std::string>>;     ///< due and name
    using Wake = std::tuple<WallTime, std::string, std::string>; ///< a time, key and name
    struct Entity {
        std::optional<KeyFence> fence;   ///< absent if the key has only reminders
        bool follows_same_owner = false; ///< the last claim displaced one with its generation and token
        StoredState stored;
        std::uint64_t shape = 0;
        Rows reminders; ///< with the sends and the recent replies
        Dues reminder_dues;
        WaitingRowCounts counts; ///< of `reminders`
        std::map<std::string, StoredReminder> archive;
    };
    struct Scope {
        std::map<std::string, Entity, std::less<>> entities;
        std::set<Wake> wakes;    ///< by wake_at
        std::set<Wake> expiries; ///< of the archives, by due
        std::map<std::uint64_t, KeyFence> shard_fences;
    };

    /// An empty one if there is none.
    const Entity& entity_of(const KeyClaim& claim) const;
    Outcome load(const Request& request);
    void release(const Request& request);
    Outcome write(Request request);
    void commit(Scope& scope, Entity& entity, Request& request);
    static void change_reminder(Scope& scope, Entity& entity, Request request);
    static void remove_reminder(Scope& scope, Entity& entity, const std::string& name);
    /// Keeps an existing one of that name.
    static void add_reminder(Scope& scope, Reminder reminder);
    StoredKeyPage list(const Request& request);
    StateShapePage count_shapes(const Request& request);
    Error refuse();

    // The calls on waiting rows, in memory_queues.cpp.
    Outcome commit_checked(Request request);
    static bool may_consume(const Entity& entity, const Request& request);
    static void erase_rows(Scope& scope, Entity& entity, const std::string& erased_reply);
    static void archive_reply(Scope& scope, Entity& entity, const std::string& name);
    static void wake_first_send(Scope& scope, Entity& entity, std::string_view sender, WallTime wake_at);
    static void set_wake(Scope& scope, Reminder& row, WallTime wake_at);
    static bool is_behind_earlier_send(const Entity& entity, const std::string& name);
    static WaitingRowPage read_waiting(const Entity& entity, const WaitingRowQuery& query);
    static std::vector<StoredReminder> recent_replies(const Entity& entity);
    static std::vector<StoredReminder> find_archived(const Entity& entity,
                                                     const std::vector<std::string>& names);
    std::vector<DueRowName> take_due_rows(const Request& request);
    static void expire_archive(Scope& scope, WallTime now);
    /// Deletes or parks the row, unless its key must be woken.
    static bool sweep(Scope& scope, const Wake& wake, const Request& request);
    static void postpone(Scope& scope, const Wake& wake, WallTime retry_at);
    UpcomingRowPage list_upcoming(const Request& request);
    std::vector<OverdueEntityType> list_overdue(const Request& request) const;

    // In memory_pruning.cpp.
    static bool is_unused(const Entity& entity) noexcept;
    UnusedRowPage list_unused(const Request& request);
    WaitingSenderPage list_senders(const Request& request) const;
    PruneOutcome prune(const Request& request);
    std::string server() const { return std::to_string(restores_); }

    std::map<std::string, std::map<std::string, std::uint64_t>> generations_; ///< by cluster and identity
    std::map<StoreScope, Scope> scopes_;
    std::uint64_t fenced_calls_ = 0;
    std::uint64_t restores_ = 0;
};

} // namespace muster::store
