// SPDX-License-Identifier: Apache-2.0
/// Random queue calls have the same results on a database as on the memory store.
#include "queue_calls.hpp"

#include <muster/sharding/memory_entity_store.hpp>
#include <random>
#include <set>

namespace muster::store::test {
namespace {

/// Two of these with one seed make the same calls for as long as they get the same results.
class RandomQueueClient {
public:
    RandomQueueClient(EntityStore& store, std::uint32_t seed) : store_(store), random_(seed) {}

    /// Commits on all keys at once, so that a database runs them as one batch.
    std::vector<Later<CommitVerdict>> start_commits() {
        std::vector<Later<CommitVerdict>> commits;
        for (Key& key : keys_) {
            CheckedTurnChanges changes = draw_changes(key);
            const KeyClaim claim = owner(below(12) == 0 ? key.owner - 1 + below(3) : key.owner, key.name);
            key.version += below(10) == 0 ? 0 : 1;
            commits.push_back(start_checked(store_, claim, key.version, std::move(changes)));
        }
        return commits;
    }

    /// Claims, sweeps and reads.
    std::string look() {
        std::string text;
        now_ += below(4);
        if (below(3) == 0) text += taken_keys(store_, now_, now_ + below(8)) + '\n';
        for (Key& key : keys_) {
            key.owner += below(20) == 0 ? 1 : 0;
            text += entity_row(store_, owner(key.owner, key.name)) + '\n';
            text += row_counts(store_, key.name) + '\n';
            text += waiting_rows(store_, draw_query(), key.name) + '\n';
            text += recent_replies(store_, key.name) + '\n';
            text += archived_replies(store_, {"0", "1", "2"}, key.name) + '\n';
            remember_sends(key);
        }
        for (const auto& page : upcoming_pages(store_, now_ + below(10)))
            for (const std::string& row : page) text += row + ' ';
        return text + overdue_types(store_, now_);
    }

private:
    struct Key {
        std::string name;
        std::uint64_t owner = 1;
        std::uint64_t version = 0;
        std::vector<std::string> sends{};
    };

    int below(int end) { return static_cast<int>(random_() % static_cast<std::uint32_t>(end)); }
    std::uint32_t count_below(int end) { return static_cast<std::uint32_t>(below(end)); }
    char draw_sender() { return "ab\xff"[below(3)]; }
    std::string draw_send_name() {
        const char sender = draw_sender();
        return send_name(sender, below(sent_ + 1));
    }

    void remember_sends(Key& key) {
        Later<WaitingRowPage> page;
        store_.read_waiting_rows(owner(0, key.name), {.senders = {"", 3, 2}}, page.done());
        key.sends.clear();
        for (const WaitingRowPage read = page.get().value(); const StoredReminder& row : read.rows)
            key.sends.push_back(row.name);
    }

    CheckedTurnChanges draw_changes(const Key& key) {
        // A commit in PostgreSQL may also wake a send of a later call in its batch, so those wake earlier.
        CheckedTurnChanges drawn{.shape = count_below(3), .next_send_wake_at = WallTime{now_ + 2 + below(4)}};
        if (below(2) == 0) drawn.changes.state = std::to_string(below(100));
        drawn.changes.erases = below(15) == 0;
        if (below(4) == 0) drawn.base_version = key.version;
        if (below(15) == 0) drawn.erased_reply = "";
        if (below(2) == 0) drawn.archived_replies = {reply_name(std::to_string(below(3)))};
        std::vector<ReminderChange>& rows = drawn.changes.reminders;
        for (const std::string& name : key.sends)
            if (const int fate = below(10); fate < 4)
                drawn.consumed_sends.push_back(name);
            else if (fate == 4)
                rows.push_back({.name = name});
        if (below(20) == 0) drawn.consumed_sends.push_back(send_name('z', 1));
        for (const std::string& name : {std::to_string(below(5)), reply_name(std::to_string(below(3)))}) {
            rows.push_back(due_row(name, below(8) == 0 ? -below(2) : now_ + below(12)));
            if (below(4) == 0) rows.back().message.reset();
        }
        for (int count = below(3); count > 0; --count) {
            const std::string name = send_name(draw_sender(), ++sent_);
            rows.push_back(send_to(keys_[count_below(3)].name, name));
            rows.back().wake_at = WallTime{now_ + below(3)};
        }
        return drawn;
    }

    WaitingRowQuery draw_query() {
        WaitingRowQuery query{.reminders = {.due_by = WallTime{now_ + below(12)}, .rows_max = count_below(4)},
                              .senders = {"", count_below(4), count_below(4)},
                              .bytes_max = count_below(12)};
        if (below(2) == 0) query.reminders.after = {WallTime{now_ - below(6)}, std::to_string(below(5))};
        if (below(3) == 0) query.senders.after = draw_send_name();
        for (int count = below(3); count > 0; --count)
            query.sends.push_back({draw_send_name(), count_below(3)});
        return query;
    }

    EntityStore& store_;
    std::mt19937 random_;
    std::vector<Key> keys_{{"alice"}, {"bob"}, {"carol"}};
    std::int64_t now_ = 1;
    int sent_ = 0;
};

class QueueModel : public testing::TestWithParam<EngineOf<DatabaseSite>> {};
INSTANTIATE_TEST_SUITE_P(Engines, QueueModel, testing::ValuesIn(database_engines()),
                         testing::PrintToStringParamName());

TEST_P(QueueModel, RandomCallsHaveTheResultsOfTheMemoryStore) {
    const auto seed = static_cast<std::uint32_t>(GetParam().name.size());
    const auto site = GetParam().make();
    HeldStore database{site->location()};
    MemoryEntityStore memory;
    RandomQueueClient actual{*database.store, seed};
    RandomQueueClient expected{memory, seed};
    std::set<std::string> verdicts;
    for (int round = 0; round < 100; ++round) {
        database.hold();
        const auto commits = actual.start_commits();
        database.release();
        const auto expected_commits = expected.start_commits();
        for (std::size_t key = 0; key < commits.size(); ++key) {
            ASSERT_EQ(verdict_of(commits[key]), verdict_of(expected_commits[key])) << "round " << round;
            verdicts.insert(verdict_of(commits[key]));
        }
        ASSERT_EQ(actual.look(), expected.look()) << "round " << round;
    }
    EXPECT_THAT(verdicts, testing::ElementsAre("applied", "error: fenced", "row behind", "sends changed"));
}

} // namespace
} // namespace muster::store::test
