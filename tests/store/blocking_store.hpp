// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A store whose calls complete before they return, so that simulated nodes can use a real database.
#include "support.hpp"

namespace muster::store::test {

class BlockingStore final : public EntityStore {
public:
    explicit BlockingStore(std::shared_ptr<EntityStore> store) : store_(std::move(store)) {}

    std::uint64_t listed_rows = 0; ///< that list_unused_rows() has read

    void generation(std::string cluster, std::string identity, Done<std::uint64_t> done) override {
        done(wait_for(done, &EntityStore::generation, cluster, identity));
    }
    void load(KeyClaim claim, Done<StoredState> done) override {
        done(wait_for(done, &EntityStore::load, claim));
    }
    void save(KeyClaim claim, std::uint64_t version, std::string state, Done<void> done) override {
        done(wait_for(done, &EntityStore::save, claim, version, state));
    }
    void erase(KeyClaim claim, std::uint64_t version, Done<void> done) override {
        done(wait_for(done, &EntityStore::erase, claim, version));
    }
    void set_reminder(KeyClaim claim, StoredReminder reminder, Done<void> done) override {
        done(wait_for(done, &EntityStore::set_reminder, claim, reminder));
    }
    void clear_reminder(KeyClaim claim, std::string name, std::uint64_t sequence, Done<void> done) override {
        done(wait_for(done, &EntityStore::clear_reminder, claim, name, sequence));
    }
    void load_entity_row(KeyClaim claim, std::uint64_t shard, Done<StoredEntityRow> done) override {
        done(wait_for(done, &EntityStore::load_entity_row, claim, shard));
    }
    void release_claim(KeyClaim claim, std::uint64_t shard, Done<void> done) override {
        done(wait_for(done, &EntityStore::release_claim, claim, shard));
    }
    void commit_checked_turns(KeyClaim claim, std::uint64_t version, CheckedTurnChanges changes,
                              Done<CommitVerdict> done) override {
        done(wait_for(done, &EntityStore::commit_checked_turns, claim, version, changes));
    }
    void load_unclaimed(KeyClaim claim, Done<StoredState> done) override {
        done(wait_for(done, &EntityStore::load_unclaimed, claim));
    }
    void list_stored_keys(std::shared_ptr<const StoreScope> scope, StoredKeyQuery query,
                          Done<StoredKeyPage> done) override {
        done(wait_for(done, &EntityStore::list_stored_keys, scope, query));
    }
    void count_state_shapes(std::shared_ptr<const StoreScope> scope, std::string from,
                            Done<StateShapePage> done) override {
        done(wait_for(done, &EntityStore::count_state_shapes, scope, from));
    }
    void read_waiting_rows(KeyClaim claim, WaitingRowQuery query, Done<WaitingRowPage> done) override {
        done(wait_for(done, &EntityStore::read_waiting_rows, claim, query));
    }
    void count_waiting_rows(KeyClaim claim, Done<WaitingRowCounts> done) override {
        done(wait_for(done, &EntityStore::count_waiting_rows, claim));
    }
    void read_recent_replies(KeyClaim claim, Done<std::vector<StoredReminder>> done) override {
        done(wait_for(done, &EntityStore::read_recent_replies, claim));
    }
    void find_archived_replies(KeyClaim claim, std::vector<std::string> names,
                               Done<std::vector<StoredReminder>> done) override {
        done(wait_for(done, &EntityStore::find_archived_replies, claim, names));
    }
    void take_due_rows(std::shared_ptr<const StoreScope> scope, DueRowQuery query,
                       Done<std::vector<DueRowName>> done) override {
        done(wait_for(done, &EntityStore::take_due_rows, scope, query));
    }
    void list_upcoming_rows(std::shared_ptr<const StoreScope> scope, UpcomingRowQuery query,
                            Done<UpcomingRowPage> done) override {
        done(wait_for(done, &EntityStore::list_upcoming_rows, scope, query));
    }
    void list_overdue_types(std::shared_ptr<const StoreScope> scope, WallTime wake_by,
                            Done<std::vector<OverdueEntityType>> done) override {
        done(wait_for(done, &EntityStore::list_overdue_types, scope, wake_by));
    }
    void list_unused_rows(std::shared_ptr<const StoreScope> scope, std::string from,
                          Done<UnusedRowPage> done) override {
        const auto page = wait_for(done, &EntityStore::list_unused_rows, scope, from);
        if (page) listed_rows += page->scan.rows_read;
        done(page);
    }
    void list_waiting_senders(std::shared_ptr<const StoreScope> scope, std::string from,
                              Done<WaitingSenderPage> done) override {
        done(wait_for(done, &EntityStore::list_waiting_senders, scope, from));
    }
    void prune_rows(std::shared_ptr<const StoreScope> scope, PruneQuery query,
                    Done<PruneOutcome> done) override {
        done(wait_for(done, &EntityStore::prune_rows, scope, query));
    }

private:
    template <class T, class Function, class... Arguments>
    result<T> wait_for(const Done<T>& /*of_this_type*/, Function function, const Arguments&... arguments) {
        Later<T> later;
        std::invoke(function, *store_, arguments..., later.done());
        return later.get();
    }

    std::shared_ptr<EntityStore> store_;
};

} // namespace muster::store::test
