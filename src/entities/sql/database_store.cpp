// SPDX-License-Identifier: Apache-2.0
#include "database_store.hpp"

#include "base/own_thread.hpp"
#include "rounds.hpp"
#include "site_sql.hpp"
#include <future>

namespace muster::store {
namespace {

/// A thread that owns all it uses. It is joined if it ends promptly, and otherwise left to end by itself.
class StoreThread {
public:
    StoreThread() = default;
    StoreThread(const StoreThread&) = delete;
    StoreThread& operator=(const StoreThread&) = delete;
    ~StoreThread() {
        if (!thread_.joinable()) return;
        if (made_.is_orphaned()) {
            keep_for_ever(std::pair{std::move(thread_), std::move(ended_)});
            return;
        }
        if (thread_.get_id() != std::this_thread::get_id() &&
            ended_.wait_for(std::chrono::milliseconds{250}) == std::future_status::ready)
            thread_.join();
        else
            thread_.detach();
    }

    template <class Body>
    void start(std::string name, Body body) {
        std::promise<void> ended;
        ended_ = ended.get_future();
        thread_ = own_thread(std::move(name), [body = std::move(body), ended = std::move(ended)]() mutable {
            body();
            ended.set_value();
        });
    }

private:
    const ForkStamp made_{};
    std::future<void> ended_;
    std::thread thread_;
};

class DatabaseStore final : public EntityStore, public Metered, public HasSiteStatements {
public:
    explicit DatabaseStore(std::shared_ptr<CallQueue> queue)
        : Metered{queue->meter}, queue_(std::move(queue)) {}
    ~DatabaseStore() override {
        if (queue_->fork_stamp.is_orphaned())
            keep_for_ever(queue_);
        else
            queue_->close();
    }

    void start(std::unique_ptr<Database> database, Timeouts timeouts) {
        dialect_ = database->dialect();
        clock_.start("muster-store-t", [queue = queue_] { queue->keep_time(); });
        runner_.start("muster-store", [queue = queue_, database = std::move(database), timeouts]() mutable {
            run_rounds(*queue, *database, timeouts);
            database.reset(); // closing may block, too
        });
    }

    SiteStatements site_statements(const StoreScope& scope) const override {
        return site_sql(dialect_, scope);
    }

    void identify_database(std::uint64_t /*proposal*/, Done<std::uint64_t> done) override {
        // Any read connects, and has the usual timeout and errors.
        read_recent_replies({std::make_shared<const StoreScope>(), {}, {}},
                            [queue = queue_.get(), done = std::move(done)](const auto& read) mutable {
                                if (!read) return done(read.error());
                                done(queue->database_identity.load());
                            });
    }
    std::shared_ptr<const std::atomic<std::uint32_t>> database_reconnects() const override {
        return queue_->reconnects();
    }
    std::optional<WallTime> database_clock() const override { return queue_->database_clock(); }
    void generation(std::string cluster, std::string identity, Done<std::uint64_t> done) override {
        queue_->push(store::generation(std::move(cluster), std::move(identity), std::move(done)));
    }
    void load(KeyClaim claim, Done<StoredState> done) override {
        queue_->push(store::load(std::move(claim), std::move(done)));
    }
    void release_claim(KeyClaim claim, std::uint64_t shard, Done<void> done) override {
        queue_->push(store::release_claim(std::move(claim), shard, std::move(done)));
    }
    void save(KeyClaim claim, std::uint64_t version, std::string state, Done<void> done) override {
        queue_->push(store::save(std::move(claim), version, std::move(state), std::move(done)));
    }
    void erase(KeyClaim claim, std::uint64_t version, Done<void> done) override {
        queue_->push(store::erase(std::move(claim), version, std::move(done)));
    }
    void set_reminder(KeyClaim claim, StoredReminder reminder, Done<void> done) override {
        queue_->push(store::set_reminder(std::move(claim), std::move(reminder), std::move(done)));
    }
    void clear_reminder(KeyClaim claim, std::string name, std::uint64_t sequence, Done<void> done) override {
        queue_->push(store::clear_reminder(std::move(claim), std::move(name), sequence, std::move(done)));
    }
    void list_stored_keys(std::shared_ptr<const StoreScope> scope, StoredKeyQuery query,
                          Done<StoredKeyPage> done) override {
        queue_->push(store::list_stored_keys(std::move(scope), query, std::move(done)));
    }
    void load_unclaimed(KeyClaim claim, Done<StoredState> done) override {
        queue_->push(store::load_unclaimed(std::move(claim), std::move(done)));
    }
    void count_state_shapes(std::shared_ptr<const StoreScope> scope, std::string from,
                            Done<StateShapePage> done) override {
        queue_->push(store::count_state_shapes(std::move(scope), std::move(from), std::move(done)));
    }
    void load_entity_row(KeyClaim claim, std::uint64_t shard, Done<StoredEntityRow> done) override {
        queue_->push(store::load_entity_row(std::move(claim), shard, std::move(done)));
    }
    void commit_checked_turns(KeyClaim claim, std::uint64_t version, CheckedTurnChanges changes,
                              Done<CommitVerdict> done) override {
        queue_->push(
            store::commit_checked_turns(std::move(claim), version, std::move(changes), std::move(done)));
    }
    void read_waiting_rows(KeyClaim claim, WaitingRowQuery query, Done<WaitingRowPage> done) override {
        queue_->push(store::read_waiting_rows(std::move(claim), std::move(query), std::move(done)));
    }
    void count_waiting_rows(KeyClaim claim, Done<WaitingRowCounts> done) override {
        queue_->push(store::count_waiting_rows(std::move(claim), std::move(done)));
    }
    void read_recent_replies(KeyClaim claim, Done<std::vector<StoredReminder>> done) override {
        queue_->push(store::read_recent_replies(std::move(claim), std::move(done)));
    }
    void find_archived_replies(KeyClaim claim, std::vector<std::string> names,
                               Done<std::vector<StoredReminder>> done) override {
        queue_->push(store::find_archived_replies(std::move(claim), std::move(names), std::move(done)));
    }
    void take_due_rows(std::shared_ptr<const StoreScope> scope, DueRowQuery query,
                       Done<std::vector<DueRowName>> done) override {
        queue_->push(store::take_due_rows(std::move(scope), query, std::move(done)));
    }
    void list_upcoming_rows(std::shared_ptr<const StoreScope> scope, UpcomingRowQuery query,
                            Done<UpcomingRowPage> done) override {
        queue_->push(store::list_upcoming_rows(std::move(scope), query, std::move(done)));
    }
    void list_overdue_types(std::shared_ptr<const StoreScope> scope, WallTime wake_by,
                            Done<std::vector<OverdueEntityType>> done) override {
        queue_->push(store::list_overdue_types(std::move(scope), wake_by, std::move(done)));
    }
    void list_unused_rows(std::shared_ptr<const StoreScope> scope, std::string from,
                          Done<UnusedRowPage> done) override {
        queue_->push(store::list_unused_rows(std::move(scope), from, std::move(done)));
    }
    void list_waiting_senders(std::shared_ptr<const StoreScope> scope, std::string from,
                              Done<WaitingSenderPage> done) override {
        queue_->push(store::list_waiting_senders(std::move(scope), from, std::move(done)));
    }
    void prune_rows(std::shared_ptr<const StoreScope> scope, PruneQuery query,
                    Done<PruneOutcome> done) override {
        queue_->push(store::prune_rows(std::move(scope), std::move(query), std::move(done)));
    }

private:
    const std::shared_ptr<CallQueue> queue_;
    SqlDialect dialect_{};
    StoreThread clock_;
    StoreThread runner_;
};

} // namespace

result<std::shared_ptr<EntityStore>> start_store(std::unique_ptr<Database> database, Timeouts timeouts) {
    auto started =
        std::make_shared<DatabaseStore>(std::make_shared<CallQueue>(database->name(), timeouts.call));
    try {
        started->start(std::move(database), timeouts);
    } catch (const std::system_error& why) {
        return no_thread(why, "muster-store");
    }
    return std::shared_ptr<EntityStore>{std::move(started)};
}

} // namespace muster::store
