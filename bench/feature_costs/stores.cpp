// SPDX-License-Identifier: Apache-2.0
/// The rows of the entity stores in memory and in SQLite.
#include "rows.hpp"
#include <condition_variable>
#include <cstdlib>
#include <filesystem>
#include <muster/sharding/memory_entity_store.hpp>
#include <muster/store/open.hpp>
#include <mutex>

namespace muster::bench {
namespace {

enum class Database : std::uint8_t { Memory, Sqlite };

/// A new database, in which so many keys have a row without a state.
class Table {
public:
    Table(Database database, std::size_t keys) : keys_(keys) {
        require(mkdtemp(folder_.data()) != nullptr);
        store_ = database == Database::Memory ? std::make_shared<MemoryEntityStore>()
                                              : open_entity_store("sqlite:" + folder_ + "/store").value();
        load(keys, 1000);
    }
    Table(const Table&) = delete;
    Table& operator=(const Table&) = delete;
    ~Table() {
        store_.reset();
        std::error_code ignored;
        std::filesystem::remove_all(folder_, ignored);
    }

    void load(std::size_t count, std::size_t batch) {
        ++fence_.activation;
        in_batches(count, batch, [&](KeyClaim claim) {
            store_->load_entity_row(std::move(claim), 0, done<StoredEntityRow>());
        });
    }
    void commit(std::size_t count, std::size_t batch, const TurnChanges& changes) {
        in_batches(count, batch, [&](KeyClaim claim) {
            store_->commit_checked_turns(std::move(claim), ++version_, {changes},
                                         done<CommitVerdict>([](CommitVerdict verdict) {
                                             require(verdict == CommitVerdict::Applied);
                                         }));
        });
    }
    /// These return the number of their rows.
    std::size_t list() {
        std::size_t count = 0;
        for (std::optional<std::string> from{""}; from; wait())
            store_->list_stored_keys(scope_, {.from = *from},
                                     done<StoredKeyPage>([&](const StoredKeyPage& page) {
                                         count += page.keys.size();
                                         from = page.next;
                                     }));
        return count;
    }
    std::size_t take_due(WallTime now) {
        std::size_t count = 0;
        for (std::size_t taken = 1; taken != 0; count += taken) {
            store_->take_due_rows(
                scope_, {now, now + std::chrono::hours{1}, now, 500},
                done<std::vector<DueRowName>>([&](const auto& rows) { taken = rows.size(); }));
            wait();
        }
        return count;
    }
    std::size_t prune() {
        std::size_t count = 0;
        for (UnusedRowPage page{.scan = {.next = ""}}; page.scan.next; wait()) {
            store_->list_unused_rows(scope_, *page.scan.next,
                                     done<UnusedRowPage>([&](const UnusedRowPage& next) { page = next; }));
            wait();
            for (auto row = page.rows.begin(); row != page.rows.end();) {
                const auto first =
                    std::exchange(row, row + std::min<std::ptrdiff_t>(1000, page.rows.end() - row));
                store_->prune_rows(
                    scope_, {0, {first, row}, {.generation = 2}, page.scan.server},
                    done<PruneOutcome>([&](const PruneOutcome& outcome) { count += outcome.deleted_rows; }));
            }
        }
        return count;
    }

private:
    template <class Value>
    EntityStore::Done<Value> done(std::function<void(const Value&)> use = {}) {
        const std::scoped_lock lock{mutex_};
        ++open_calls_;
        return [this, use = std::move(use)](result<Value> outcome) {
            const std::scoped_lock ending{mutex_};
            require(outcome.has_value());
            if (use) use(*outcome);
            if (--open_calls_ == 0) ended_.notify_one();
        };
    }
    void wait() {
        std::unique_lock lock{mutex_};
        ended_.wait(lock, [this] { return open_calls_ == 0; });
    }
    void in_batches(std::size_t count, std::size_t batch, const std::function<void(KeyClaim)>& call) {
        for (std::size_t n = 0; n < count; ++n) {
            call({scope_, key_of(n % keys_), fence_});
            if ((n + 1) % batch == 0) wait();
        }
        wait();
    }

    std::size_t keys_;
    std::string folder_ = std::filesystem::temp_directory_path() / "feature_costs-XXXXXX";
    std::shared_ptr<const StoreScope> scope_ =
        std::make_shared<StoreScope>(StoreScope{"bench", "default", "accounts"});
    KeyFence fence_{1, {1, 1}, 0};
    std::uint64_t version_ = 0;
    std::mutex mutex_;
    std::condition_variable ended_;
    std::size_t open_calls_ = 0;
    std::shared_ptr<EntityStore> store_;
};

void add_rows_of(Database database, const std::string& name) {
    static const TurnChanges saving{.state = std::string(100, 'x')};
    const auto by_rows = [&](const std::string& item, double (*cost)(Table&, std::size_t)) {
        add_rows(name + '/' + item + "/by_rows", {1000, 30'000}, [database, cost](std::size_t rows) {
            Table table{database, rows};
            return cost(table, rows);
        });
    };
    by_rows("load", [](Table& table, std::size_t) { return cpu_per(1000, [&] { table.load(1000, 100); }); });
    by_rows("commit", [](Table& table, std::size_t) {
        return cpu_per(1000, [&] { table.commit(1000, 100, saving); });
    });
    by_rows("listed_key", [](Table& table, std::size_t rows) {
        table.commit(rows, 1000, saving);
        return cpu_per(rows, [&] { require(table.list() == rows); });
    });
    by_rows("due_reminder", [](Table& table, std::size_t rows) {
        table.commit(rows, 1000, {.reminders = {{.name = "r", .due = {1}, .message = "m"}}});
        return cpu_per(rows, [&] { require(table.take_due({2}) == rows); });
    });
    by_rows("pruned_row", [](Table& table, std::size_t rows) {
        return cpu_per(rows, [&] { require(table.prune() == rows); });
    });
    add_rows(name + "/commit/by_batch", {1, 1000}, [database](std::size_t batch) {
        Table table{database, 1000};
        return cpu_per(1000, [&] { table.commit(1000, batch, saving); });
    });
    add_rows(name + "/committed_kilobyte/by_state_bytes", {10'000, 1'000'000}, [database](std::size_t bytes) {
        Table table{database, 20};
        const TurnChanges large{.state = std::string(bytes, 'x')};
        return cpu_per(20 * bytes / 1000, [&] { table.commit(20, 1, large); });
    });
}

} // namespace

void add_store_rows() {
    add_rows_of(Database::Memory, "memory_store");
    add_rows_of(Database::Sqlite, "sqlite_store");
}

} // namespace muster::bench
