// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A store in front of a MemoryEntityStore that counts its calls.
#include <map>
#include <muster/sharding/memory_entity_store.hpp>

namespace muster::test {

/// For one thread.
class CountingStore final : public EntityStore {
public:
    struct Counts {
        int claims = 0;
        int commits = 0;
        int checks = 0; ///< commits that cannot write
        int offers = 0; ///< by polls
        int page_reads = 0;
        std::size_t rows_read = 0;
        std::size_t largest_page_bytes = 0;
        std::size_t recent_replies_read = 0;
        int archive_lookups = 0;
    };
    explicit CountingStore(MemoryEntityStore& store) : store_(store) {}
    using Rows = std::vector<StoredReminder>;

    const Counts& of(const std::string& key) const { return (*counts_)[key]; }
    /// By the pages of both scans.
    std::uint64_t scanned_rows() const { return *scanned_rows_; }
    void reset() { counts_->clear(); }

    bool hides_reconnects = false; ///< as a pooler may
    bool lists_one_type = false;   ///< as a user's store may
    std::function<WallTime()> clock;

    void generation(std::string cluster, std::string identity, Done<std::uint64_t> done) override {
        store_.generation(std::move(cluster), std::move(identity), std::move(done));
    }
    void load(KeyClaim claim, Done<StoredState> done) override {
        store_.load(std::move(claim), std::move(done));
    }
    void save(KeyClaim claim, std::uint64_t version, std::string state, Done<void> done) override {
        store_.save(std::move(claim), version, std::move(state), std::move(done));
    }
    void erase(KeyClaim claim, std::uint64_t version, Done<void> done) override {
        store_.erase(std::move(claim), version, std::move(done));
    }
    void set_reminder(KeyClaim claim, StoredReminder reminder, Done<void> done) override {
        store_.set_reminder(std::move(claim), std::move(reminder), std::move(done));
    }
    void clear_reminder(KeyClaim claim, std::string name, std::uint64_t sequence, Done<void> done) override {
        store_.clear_reminder(std::move(claim), std::move(name), sequence, std::move(done));
    }
    void release_claim(KeyClaim claim, std::uint64_t shard, Done<void> done) override {
        store_.release_claim(std::move(claim), shard, std::move(done));
    }
    void load_unclaimed(KeyClaim claim, Done<StoredState> done) override {
        store_.load_unclaimed(std::move(claim), std::move(done));
    }
    void list_stored_keys(std::shared_ptr<const StoreScope> scope, StoredKeyQuery query,
                          Done<StoredKeyPage> done) override {
        store_.list_stored_keys(std::move(scope), std::move(query), std::move(done));
    }
    void count_state_shapes(std::shared_ptr<const StoreScope> scope, std::string from,
                            Done<StateShapePage> done) override {
        store_.count_state_shapes(std::move(scope), std::move(from), std::move(done));
    }
    void list_unused_rows(std::shared_ptr<const StoreScope> scope, std::string from,
                          Done<UnusedRowPage> done) override {
        auto narrow = [is_narrow = lists_one_type,
                       done = std::move(done)](result<UnusedRowPage> page) mutable {
            if (page && is_narrow) page->other_types.reset();
            done(std::move(page));
        };
        store_.list_unused_rows(std::move(scope), std::move(from),
                                scanning<UnusedRowPage>(std::move(narrow)));
    }
    void list_waiting_senders(std::shared_ptr<const StoreScope> scope, std::string from,
                              Done<WaitingSenderPage> done) override {
        store_.list_waiting_senders(std::move(scope), std::move(from), scanning(std::move(done)));
    }
    void prune_rows(std::shared_ptr<const StoreScope> scope, PruneQuery query,
                    Done<PruneOutcome> done) override {
        store_.prune_rows(std::move(scope), std::move(query), std::move(done));
    }
    void load_entity_row(KeyClaim claim, std::uint64_t shard, Done<StoredEntityRow> done) override {
        ++(*counts_)[claim.key].claims;
        store_.load_entity_row(std::move(claim), shard, std::move(done));
    }
    void commit_checked_turns(KeyClaim claim, std::uint64_t version, CheckedTurnChanges changes,
                              Done<CommitVerdict> done) override {
        Counts& own = (*counts_)[claim.key];
        ++(changes.base_version == version ? own.checks : own.commits);
        store_.commit_checked_turns(std::move(claim), version, std::move(changes), std::move(done));
    }
    void read_waiting_rows(KeyClaim claim, WaitingRowQuery query, Done<WaitingRowPage> done) override {
        const auto count = [key = claim.key](ByKey& counts, const WaitingRowPage& page) {
            std::size_t bytes = 0;
            for (const StoredReminder& row : page.rows) bytes += row.message.size();
            Counts& own = counts[key];
            ++own.page_reads;
            own.rows_read += page.rows.size();
            own.largest_page_bytes = std::max(own.largest_page_bytes, bytes);
        };
        store_.read_waiting_rows(std::move(claim), std::move(query), counting(std::move(done), count));
    }
    void count_waiting_rows(KeyClaim claim, Done<WaitingRowCounts> done) override {
        store_.count_waiting_rows(std::move(claim), std::move(done));
    }
    void read_recent_replies(KeyClaim claim, Done<Rows> done) override {
        const auto count = [key = claim.key](ByKey& counts, const Rows& rows) {
            counts[key].recent_replies_read += rows.size();
        };
        store_.read_recent_replies(std::move(claim), counting(std::move(done), count));
    }
    void find_archived_replies(KeyClaim claim, std::vector<std::string> names, Done<Rows> done) override {
        ++(*counts_)[claim.key].archive_lookups;
        store_.find_archived_replies(std::move(claim), std::move(names), std::move(done));
    }
    void take_due_rows(std::shared_ptr<const StoreScope> scope, DueRowQuery query,
                       Done<std::vector<DueRowName>> done) override {
        const auto count = [](ByKey& counts, const std::vector<DueRowName>& rows) {
            for (const DueRowName& row : rows) ++counts[row.key].offers;
        };
        store_.take_due_rows(std::move(scope), query, counting(std::move(done), count));
    }
    std::shared_ptr<const std::atomic<std::uint32_t>> database_reconnects() const override {
        return hides_reconnects ? nullptr : store_.database_reconnects();
    }
    std::optional<WallTime> database_clock() const override {
        return clock ? std::optional{clock()} : std::nullopt;
    }
    void list_upcoming_rows(std::shared_ptr<const StoreScope> scope, UpcomingRowQuery query,
                            Done<UpcomingRowPage> done) override {
        store_.list_upcoming_rows(std::move(scope), std::move(query), std::move(done));
    }
    void list_overdue_types(std::shared_ptr<const StoreScope> scope, WallTime wake_by,
                            Done<std::vector<OverdueEntityType>> done) override {
        store_.list_overdue_types(std::move(scope), wake_by, std::move(done));
    }

private:
    using ByKey = std::map<std::string, Counts>;

    template <class T, class Count>
    Done<T> counting(Done<T> done, Count count) const {
        return
            [counts = counts_, done = std::move(done), count = std::move(count)](result<T> outcome) mutable {
                if (outcome) count(*counts, *outcome);
                done(std::move(outcome));
            };
    }

    template <class Page>
    Done<Page> scanning(Done<Page> done) const {
        return counting(std::move(done),
                        [rows = scanned_rows_](ByKey&, const Page& page) { *rows += page.scan.rows_read; });
    }

    MemoryEntityStore& store_;
    std::shared_ptr<std::uint64_t> scanned_rows_ = std::make_shared<std::uint64_t>();
    std::shared_ptr<ByKey> counts_ = std::make_shared<ByKey>();
};

} // namespace muster::test
