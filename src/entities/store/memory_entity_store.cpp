// SPDX-License-Identifier: Apache-2.0
#include <muster/sharding/memory_entity_store.hpp>

#include "memory_tables.hpp"
#include <atomic>
#include <mutex>

namespace muster {

struct MemoryEntityStore::Database {
    std::mutex mutex;
    store::MemoryTables tables;
    std::atomic<std::uint64_t> identity{0};
    const std::shared_ptr<std::atomic<std::uint32_t>> reconnects =
        std::make_shared<std::atomic<std::uint32_t>>(0);
};

struct MemoryEntityStore::Backup {
    store::MemoryTables tables;
};

/// The scheduled steps share it, so it may outlive the store.
class MemoryEntityStore::Client : public std::enable_shared_from_this<Client> {
public:
    explicit Client(std::shared_ptr<Database> shared) : database(std::move(shared)) {}

    void set_hooks(Hooks hooks) {
        auto replacement = std::make_shared<const Hooks>(std::move(hooks));
        const std::scoped_lock lock{mutex_};
        hooks_.swap(replacement);
    }

    std::optional<WallTime> read_clock() {
        std::unique_lock lock{mutex_};
        const auto hooks = hooks_;
        lock.unlock();
        return hooks && hooks->clock ? std::optional{hooks->clock()} : std::nullopt;
    }

    /// Hooks do not see a call without a kind.
    void start(std::optional<CallKind> kind, store::Call call) {
        if (auto ok = store::check_limits(call.request); !ok) return call.done(ok.error());
        std::unique_lock lock{mutex_};
        if (is_closed_ || pending_.size() >= store::pending_calls_max) {
            const Error error = is_closed_ ? store::closed_error() : store::backlog_error();
            lock.unlock();
            return call.done(error);
        }
        const auto flight = std::make_shared<Flight>(Flight{next_id_++,
                                                            shared_from_this(),
                                                            kind ? hooks_ : std::make_shared<const Hooks>(),
                                                            {kind.value_or(CallKind{}), call.request.claim}});
        pending_.emplace(flight->id, std::move(call.done));
        lock.unlock();
        const Fault fault = flight->hooks->fault ? flight->hooks->fault(flight->call) : Fault::None;
        flight->run(Step::Execution, [flight, fault, request = std::move(call.request)]() mutable {
            store::Outcome outcome = flight->client->take_effect(std::move(request), fault);
            flight->run(Step::Completion, [flight, outcome = std::move(outcome)]() mutable {
                flight->client->complete(flight->id, std::move(outcome));
            });
        });
    }

    void close() {
        std::unique_lock lock{mutex_};
        is_closed_ = true;
        auto abandoned = std::exchange(pending_, {});
        const auto hooks = std::exchange(hooks_, nullptr);
        lock.unlock();
        for (auto& waiting : abandoned) waiting.second(store::closed_error());
    }

    const std::shared_ptr<Database> database;

private:
    struct Flight {
        void run(Step step, UniqueFunction<void()> work) const {
            if (hooks->schedule) return hooks->schedule(call, step, std::move(work));
            work();
        }

        std::uint64_t id;
        std::shared_ptr<Client> client;
        std::shared_ptr<const Hooks> hooks;
        Call call;
    };

    store::Outcome take_effect(store::Request request, Fault fault) const {
        constexpr const char* subject = "entity store in memory";
        if (fault == Fault::Unreachable) return Error{Errc::unreachable, subject, {}};
        if (fault == Fault::DiskFull) return Error{Errc::io, subject, "the disk is full"};
        const std::scoped_lock lock{database->mutex};
        store::Outcome outcome = database->tables.apply(std::move(request));
        if (fault == Fault::TimedOut) return Error{Errc::timed_out, subject, {}};
        return outcome;
    }

    void complete(std::uint64_t id, store::Outcome outcome) {
        std::unique_lock lock{mutex_};
        auto waiting = pending_.extract(id);
        lock.unlock();
        if (waiting) waiting.mapped()(std::move(outcome));
    }

    std::mutex mutex_;
    std::shared_ptr<const Hooks> hooks_ = std::make_shared<const Hooks>();
    std::map<std::uint64_t, UniqueFunction<void(store::Outcome)>> pending_;
    std::uint64_t next_id_ = 0;
    bool is_closed_ = false;
};

MemoryEntityStore::MemoryEntityStore() : MemoryEntityStore(std::make_shared<Database>()) {}

MemoryEntityStore::MemoryEntityStore(std::shared_ptr<Database> database)
    : client_(std::make_shared<Client>(std::move(database))) {}

MemoryEntityStore::~MemoryEntityStore() { client_->close(); }

std::shared_ptr<MemoryEntityStore> MemoryEntityStore::another_client() const {
    return std::shared_ptr<MemoryEntityStore>{new MemoryEntityStore{client_->database}};
}

void MemoryEntityStore::set_hooks(Hooks hooks) { client_->set_hooks(std::move(hooks)); }

std::optional<MemoryEntityStore::Row> MemoryEntityStore::row(const StoreScope& scope,
                                                             std::string_view key) const {
    const std::scoped_lock lock{client_->database->mutex};
    return client_->database->tables.row(scope, key);
}

std::uint64_t MemoryEntityStore::fenced_calls() const {
    const std::scoped_lock lock{client_->database->mutex};
    return client_->database->tables.fenced_calls();
}

std::shared_ptr<const MemoryEntityStore::Backup> MemoryEntityStore::back_up_database() const {
    const std::scoped_lock lock{client_->database->mutex};
    return std::make_shared<const Backup>(Backup{client_->database->tables});
}

void MemoryEntityStore::restore_database(const Backup& backup) {
    const std::scoped_lock lock{client_->database->mutex};
    client_->database->tables.restore(backup.tables);
}

void MemoryEntityStore::reconnect_clients() { ++*client_->database->reconnects; }

std::shared_ptr<const std::atomic<std::uint32_t>> MemoryEntityStore::database_reconnects() const {
    return client_->database->reconnects;
}

std::optional<WallTime> MemoryEntityStore::database_clock() const { return client_->read_clock(); }

void MemoryEntityStore::identify_database(std::uint64_t proposal, Done<std::uint64_t> done) {
    std::uint64_t known = 0;
    done(client_->database->identity.compare_exchange_strong(known, proposal) ? proposal : known);
}

void MemoryEntityStore::generation(std::string cluster, std::string identity, Done<std::uint64_t> done) {
    client_->start(CallKind::Generation,
                   store::generation(std::move(cluster), std::move(identity), std::move(done)));
}

void MemoryEntityStore::load(KeyClaim claim, Done<StoredState> done) {
    client_->start(CallKind::Load, store::load(std::move(claim), std::move(done)));
}

void MemoryEntityStore::release_claim(KeyClaim claim, std::uint64_t shard, Done<void> done) {
    client_->start(std::nullopt, store::release_claim(std::move(claim), shard, std::move(done)));
}

void MemoryEntityStore::save(KeyClaim claim, std::uint64_t version, std::string state, Done<void> done) {
    client_->start(CallKind::Save, store::save(std::move(claim), version, std::move(state), std::move(done)));
}

void MemoryEntityStore::erase(KeyClaim claim, std::uint64_t version, Done<void> done) {
    client_->start(CallKind::Erase, store::erase(std::move(claim), version, std::move(done)));
}

void MemoryEntityStore::set_reminder(KeyClaim claim, StoredReminder reminder, Done<void> done) {
    client_->start(CallKind::SetReminder,
                   store::set_reminder(std::move(claim), std::move(reminder), std::move(done)));
}

void MemoryEntityStore::clear_reminder(KeyClaim claim, std::string name, std::uint64_t sequence,
                                       Done<void> done) {
    client_->start(CallKind::ClearReminder,
                   store::clear_reminder(std::move(claim), std::move(name), sequence, std::move(done)));
}

void MemoryEntityStore::list_stored_keys(std::shared_ptr<const StoreScope> scope, StoredKeyQuery query,
                                         Done<StoredKeyPage> done) {
    client_->start(CallKind::Load, store::list_stored_keys(std::move(scope), query, std::move(done)));
}

void MemoryEntityStore::load_unclaimed(KeyClaim claim, Done<StoredState> done) {
    client_->start(CallKind::Load, store::load_unclaimed(std::move(claim), std::move(done)));
}

void MemoryEntityStore::load_entity_row(KeyClaim claim, std::uint64_t shard, Done<StoredEntityRow> done) {
    client_->start(CallKind::Load, store::load_entity_row(std::move(claim), shard, std::move(done)));
}

void MemoryEntityStore::commit_checked_turns(KeyClaim claim, std::uint64_t version,
                                             CheckedTurnChanges changes, Done<CommitVerdict> done) {
    const CallKind kind = changes.base_version == version ? CallKind::Load : CallKind::Save;
    client_->start(
        kind, store::commit_checked_turns(std::move(claim), version, std::move(changes), std::move(done)));
}

void MemoryEntityStore::read_waiting_rows(KeyClaim claim, WaitingRowQuery query, Done<WaitingRowPage> done) {
    client_->start(CallKind::RemindersOf,
                   store::read_waiting_rows(std::move(claim), std::move(query), std::move(done)));
}

void MemoryEntityStore::count_waiting_rows(KeyClaim claim, Done<WaitingRowCounts> done) {
    client_->start(CallKind::RemindersOf, store::count_waiting_rows(std::move(claim), std::move(done)));
}

void MemoryEntityStore::read_recent_replies(KeyClaim claim, Done<std::vector<StoredReminder>> done) {
    client_->start(CallKind::RemindersOf, store::read_recent_replies(std::move(claim), std::move(done)));
}

void MemoryEntityStore::find_archived_replies(KeyClaim claim, std::vector<std::string> names,
                                              Done<std::vector<StoredReminder>> done) {
    client_->start(CallKind::RemindersOf,
                   store::find_archived_replies(std::move(claim), std::move(names), std::move(done)));
}

void MemoryEntityStore::take_due_rows(std::shared_ptr<const StoreScope> scope, DueRowQuery query,
                                      Done<std::vector<DueRowName>> done) {
    client_->start(CallKind::TakeDue, store::take_due_rows(std::move(scope), query, std::move(done)));
}

void MemoryEntityStore::list_upcoming_rows(std::shared_ptr<const StoreScope> scope, UpcomingRowQuery query,
                                           Done<UpcomingRowPage> done) {
    client_->start(std::nullopt, store::list_upcoming_rows(std::move(scope), query, std::move(done)));
}

void MemoryEntityStore::count_state_shapes(std::shared_ptr<const StoreScope> scope, std::string from,
                                           Done<StateShapePage> done) {
    client_->start(std::nullopt,
                   store::count_state_shapes(std::move(scope), std::move(from), std::move(done)));
}

void MemoryEntityStore::list_overdue_types(std::shared_ptr<const StoreScope> scope, WallTime wake_by,
                                           Done<std::vector<OverdueEntityType>> done) {
    client_->start(std::nullopt, store::list_overdue_types(std::move(scope), wake_by, std::move(done)));
}

void MemoryEntityStore::list_unused_rows(std::shared_ptr<const StoreScope> scope, std::string from,
                                         Done<UnusedRowPage> done) {
    client_->start(std::nullopt, store::list_unused_rows(std::move(scope), from, std::move(done)));
}

void MemoryEntityStore::list_waiting_senders(std::shared_ptr<const StoreScope> scope, std::string from,
                                             Done<WaitingSenderPage> done) {
    client_->start(std::nullopt, store::list_waiting_senders(std::move(scope), from, std::move(done)));
}

void MemoryEntityStore::prune_rows(std::shared_ptr<const StoreScope> scope, PruneQuery query,
                                   Done<PruneOutcome> done) {
    client_->start(CallKind::Prune, store::prune_rows(std::move(scope), std::move(query), std::move(done)));
}

} // namespace muster
