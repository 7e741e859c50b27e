// SPDX-License-Identifier: Apache-2.0
#pragma once
/// An EntityStore in front of a real one. It records claims and saves, can hold saves back after the node has
/// checked its lease, and can remove the fence.
#include "journal.hpp"
#include <future>
#include <mutex>

namespace actor_load {

class WatchedStore final : public muster::EntityStore {
public:
    WatchedStore(std::shared_ptr<EntityStore> store, const Journal& journal, bool fences)
        : store_(std::move(store)), journal_(journal), fences_(fences) {}

    void hold() {
        const std::scoped_lock lock{mutex_};
        holds_ = true;
    }
    /// Sends the held saves, and waits for their outcomes.
    void release() {
        std::unique_lock lock{mutex_};
        holds_ = false;
        auto held = std::exchange(held_, {});
        lock.unlock();
        for (Save& call : held) {
            const auto finished = std::make_shared<std::promise<void>>();
            const auto future = finished->get_future();
            call([finished] { finished->set_value(); });
            future.wait();
        }
    }

    void load(muster::KeyClaim claim, Done<muster::StoredState> done) override {
        if (!is_entity(claim)) return store_->load(std::move(claim), std::move(done));
        store_->load(filter(claim), record_claim(claim, std::move(done)));
    }
    void save(muster::KeyClaim claim, std::uint64_t version, std::string state, Done<void> done) override {
        if (!is_entity(claim))
            return store_->save(std::move(claim), version, std::move(state), std::move(done));
        write(claim.key,
              [this, claim, version, state = std::move(state), done = std::move(done)](Ended ended) mutable {
                  store_->save(filter(claim), version, std::move(state),
                               record_write(claim, version, std::move(done), std::move(ended)));
              });
    }

    void generation(std::string cluster, std::string identity, Done<std::uint64_t> done) override {
        store_->generation(std::move(cluster), std::move(identity), std::move(done));
    }
    void erase(muster::KeyClaim claim, std::uint64_t version, Done<void> done) override {
        store_->erase(filter(claim), version, std::move(done));
    }
    void set_reminder(muster::KeyClaim claim, muster::StoredReminder reminder, Done<void> done) override {
        store_->set_reminder(filter(claim), std::move(reminder), std::move(done));
    }
    void clear_reminder(muster::KeyClaim claim, std::string name, std::uint64_t sequence,
                        Done<void> done) override {
        store_->clear_reminder(filter(claim), std::move(name), sequence, std::move(done));
    }
    void list_unused_rows(std::shared_ptr<const muster::StoreScope> scope, std::string from,
                          Done<muster::UnusedRowPage> done) override {
        store_->list_unused_rows(std::move(scope), std::move(from), std::move(done));
    }
    void list_waiting_senders(std::shared_ptr<const muster::StoreScope> scope, std::string from,
                              Done<muster::WaitingSenderPage> done) override {
        store_->list_waiting_senders(std::move(scope), std::move(from), std::move(done));
    }
    void prune_rows(std::shared_ptr<const muster::StoreScope> scope, muster::PruneQuery query,
                    Done<muster::PruneOutcome> done) override {
        if (!fences_) query.rows.clear(); // a floor would fence every claim
        store_->prune_rows(std::move(scope), std::move(query), std::move(done));
    }

    void release_claim(muster::KeyClaim claim, std::uint64_t shard, Done<void> done) override {
        if (!fences_) return done({});
        store_->release_claim(std::move(claim), shard, std::move(done));
    }
    void load_unclaimed(muster::KeyClaim claim, Done<muster::StoredState> done) override {
        store_->load_unclaimed(std::move(claim), std::move(done));
    }
    void list_stored_keys(std::shared_ptr<const muster::StoreScope> scope, muster::StoredKeyQuery query,
                          Done<muster::StoredKeyPage> done) override {
        store_->list_stored_keys(std::move(scope), std::move(query), std::move(done));
    }
    void count_state_shapes(std::shared_ptr<const muster::StoreScope> scope, std::string from,
                            Done<muster::StateShapePage> done) override {
        store_->count_state_shapes(std::move(scope), std::move(from), std::move(done));
    }

    void load_entity_row(muster::KeyClaim claim, std::uint64_t shard,
                         Done<muster::StoredEntityRow> done) override {
        if (!is_entity(claim)) return store_->load_entity_row(std::move(claim), shard, std::move(done));
        store_->load_entity_row(filter(claim), shard, record_claim(claim, std::move(done)));
    }
    void commit_checked_turns(muster::KeyClaim claim, std::uint64_t version,
                              muster::CheckedTurnChanges changes, Done<muster::CommitVerdict> done) override {
        if (!is_entity(claim) || !changes.changes.state)
            return store_->commit_checked_turns(is_entity(claim) ? filter(claim) : claim, version,
                                                std::move(changes), std::move(done));
        write(claim.key, [this, claim, version, changes = std::move(changes),
                          done = std::move(done)](Ended ended) mutable {
            store_->commit_checked_turns(filter(claim), version, std::move(changes),
                                         record_write(claim, version, std::move(done), std::move(ended)));
        });
    }
    void read_waiting_rows(muster::KeyClaim claim, muster::WaitingRowQuery query,
                           Done<muster::WaitingRowPage> done) override {
        store_->read_waiting_rows(std::move(claim), std::move(query), std::move(done));
    }
    void count_waiting_rows(muster::KeyClaim claim, Done<muster::WaitingRowCounts> done) override {
        store_->count_waiting_rows(std::move(claim), std::move(done));
    }
    void read_recent_replies(muster::KeyClaim claim,
                             Done<std::vector<muster::StoredReminder>> done) override {
        store_->read_recent_replies(std::move(claim), std::move(done));
    }
    void find_archived_replies(muster::KeyClaim claim, std::vector<std::string> names,
                               Done<std::vector<muster::StoredReminder>> done) override {
        store_->find_archived_replies(std::move(claim), std::move(names), std::move(done));
    }
    std::shared_ptr<const std::atomic<std::uint32_t>> database_reconnects() const override {
        return store_->database_reconnects();
    }
    std::optional<muster::WallTime> database_clock() const override { return store_->database_clock(); }
    void take_due_rows(std::shared_ptr<const muster::StoreScope> scope, muster::DueRowQuery query,
                       Done<std::vector<muster::DueRowName>> done) override {
        store_->take_due_rows(std::move(scope), query, std::move(done));
    }
    void list_upcoming_rows(std::shared_ptr<const muster::StoreScope> scope, muster::UpcomingRowQuery query,
                            Done<muster::UpcomingRowPage> done) override {
        store_->list_upcoming_rows(std::move(scope), std::move(query), std::move(done));
    }
    void list_overdue_types(std::shared_ptr<const muster::StoreScope> scope, muster::WallTime wake_by,
                            Done<std::vector<muster::OverdueEntityType>> done) override {
        store_->list_overdue_types(std::move(scope), wake_by, std::move(done));
    }

private:
    using Ended = muster::UniqueFunction<void()>;
    using Save = muster::UniqueFunction<void(Ended)>;

    static bool is_entity(const muster::KeyClaim& claim) { return !claim.scope->type.starts_with("muster."); }

    /// Only a name: the checker does not compare fences.
    static std::string owner_of(const muster::KeyClaim& claim) {
        const muster::KeyFence& fence = claim.fence;
        return std::to_string(fence.token.epoch) + '.' + std::to_string(fence.token.counter) + '.' +
               std::to_string(fence.activation);
    }

    muster::KeyClaim filter(muster::KeyClaim claim) const {
        if (!fences_) claim.fence = {1, {1, 1}, 1};
        return claim;
    }

    void write(const std::string& key, Save call) {
        std::unique_lock lock{mutex_};
        if (holds_) {
            journal_.add("held", key);
            return held_.push_back(std::move(call));
        }
        lock.unlock();
        call([] {});
    }

    template <class T>
    Done<T> record_claim(const muster::KeyClaim& claim, Done<T> done) const {
        journal_.add("claim", claim.key, owner_of(claim));
        return [this, claim, done = std::move(done)](muster::result<T> row) mutable {
            if (row) journal_.add("claimed", claim.key, owner_of(claim));
            done(std::move(row));
        };
    }

    template <class T>
    static bool is_written(const muster::result<T>& outcome) {
        if constexpr (std::is_void_v<T>)
            return outcome.has_value();
        else
            return outcome && *outcome == T::Applied;
    }

    template <class T>
    Done<T> record_write(const muster::KeyClaim& claim, std::uint64_t version, Done<T> done,
                         Ended ended) const {
        const std::string owner = owner_of(claim);
        journal_.add("write", claim.key, owner, version);
        return [this, key = claim.key, owner, version, done = std::move(done),
                ended = std::move(ended)](muster::result<T> outcome) mutable {
            if (is_written(outcome))
                journal_.add("written", key, owner, version);
            else if (!outcome && outcome.error() == muster::Errc::fenced)
                journal_.add("fenced", key, owner, version);
            done(std::move(outcome));
            ended();
        };
    }

    const std::shared_ptr<EntityStore> store_;
    const Journal& journal_;
    const bool fences_;
    std::mutex mutex_;
    bool holds_ = false;
    std::vector<Save> held_;
};

} // namespace actor_load
