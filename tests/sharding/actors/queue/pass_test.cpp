// SPDX-License-Identifier: Apache-2.0
/// Pass and SendQueue, which read their pages from a MemoryEntityStore.
#include "entities/runtime/durable_messages/pass.hpp"
#include "send_rows.hpp"
#include <muster/sharding/memory_entity_store.hpp>
#include <muster/sim/random.hpp>

namespace muster::sharding {
namespace {

using namespace std::chrono_literals;
using Names = std::vector<std::string>;

/// The rows of one key, and the reads that a pass makes of them.
class KeyRows {
public:
    KeyRows() {
        store_.load(claim_, [](const result<StoredState>& loaded) { EXPECT_TRUE(loaded); });
    }

    template <class Message>
    std::string add(const Message& message) {
        std::string name = message.name;
        ReminderChange row = row_of(message);
        row.scope = claim_.scope;
        row.key = claim_.key;
        CheckedTurnChanges turn;
        turn.changes.reminders.push_back(std::move(row));
        store_.commit_checked_turns(claim_, ++version_, std::move(turn),
                                    [](const result<CommitVerdict>& committed) { EXPECT_TRUE(committed); });
        return name;
    }
    std::string add_reminder(std::string name, WallTime due) {
        return add(
            ReminderMessage{{.name = std::move(name), .manifest = "tick", .next_attempt_at = due}, due});
    }

    /// Until the pass has its next message, or is over.
    void read_for(Pass& pass) {
        while (auto query = pass.next_query()) {
            if (++reads > 100'000) throw std::runtime_error{"the pass makes no progress"};
            if (page_bytes_max) query->bytes_max = page_bytes_max();
            WaitingRowPage page;
            store_.read_waiting_rows(
                claim_, *query, [&page](result<WaitingRowPage> read) { page = std::move(read).value(); });
            rows_read += page.rows.size();
            largest_page = std::max(largest_page, page.rows.size());
            pass.take(*query, std::move(page), noon);
            most_buffered_bytes = std::max(most_buffered_bytes, pass.sends().buffered_bytes());
        }
    }
    /// The names of all its messages: a reminder if one is ready, and else a send.
    Names drain(Pass& pass) {
        Names names;
        for (read_for(pass); !pass.is_over(); read_for(pass))
            names.push_back(pass.next_reminder() ? pass.pop_reminder().name : pass.sends().pop().name);
        return names;
    }
    Names drain() {
        Pass pass{noon, {}};
        return drain(pass);
    }

    std::function<std::uint64_t()> page_bytes_max;
    std::size_t reads = 0;
    std::size_t rows_read = 0;
    std::size_t largest_page = 0;
    std::size_t most_buffered_bytes = 0;

private:
    MemoryEntityStore store_;
    KeyClaim claim_{
        std::make_shared<const StoreScope>(StoreScope{"test", "default", "keys"}), "key", {1, {}, 1}};
    std::uint64_t version_ = 0;
};

SentMessage failed_once(SentMessage send, WallTime next_attempt_at) {
    send.attempts = 1;
    send.last_error = "no";
    send.next_attempt_at = next_attempt_at;
    return send;
}

TEST(Pass, TakesOlderSendsFirstButNeverAgainstTheOrderOfTheirSender) {
    KeyRows rows;
    const std::string first_of_1 = rows.add(send_from(1, 0, {20}));
    const std::string second_of_1 = rows.add(send_from(1, 1, {5})); // its clock was set back
    const std::string first_of_2 = rows.add(send_from(2, 0, {10}));
    const std::string second_of_2 = rows.add(send_from(2, 1, {30}));
    EXPECT_EQ(rows.drain(), (Names{first_of_2, first_of_1, second_of_1, second_of_2}));
    EXPECT_EQ(rows.reads, 1U);
}

TEST(Pass, AHeadThatWaitsForItsNextAttemptHoldsBackOnlyItsSender) {
    KeyRows rows;
    rows.add(failed_once(send_from(1, 0, {1}), noon + 1ms));
    rows.add(send_from(1, 1, {2}));
    const Names others{rows.add(failed_once(send_from(2, 0, {3}), noon)), rows.add(send_from(2, 1, {4})),
                       rows.add(send_from(3, 0, noon + 1h))};
    Pass pass{noon, {}};
    EXPECT_EQ(rows.drain(pass), others);
    EXPECT_EQ(pass.sends().blocked_senders(), SenderSet{sender_numbered(1)});
    EXPECT_EQ(pass.sends().blocked_sends(), 2U);
}

TEST(Pass, DoesNotReadTheBacklogOfABlockedSender) {
    KeyRows rows;
    rows.add(failed_once(send_from(1, 0), noon + 1s));
    for (std::uint64_t index = 1; index < 1000; ++index) rows.add(send_from(1, index));
    Pass pass{noon, {}};
    EXPECT_EQ(rows.drain(pass), Names{});
    EXPECT_LT(rows.rows_read, 100U);
    EXPECT_EQ(pass.sends().blocked_sends(), std::nullopt);
}

TEST(Pass, ReadsALongBacklogOnceInFewBoundedPages) {
    KeyRows rows;
    Names sent;
    for (std::uint64_t index = 0; index < 20'000; ++index) sent.push_back(rows.add(send_from(1, index)));
    EXPECT_TRUE(rows.drain() == sent);
    EXPECT_EQ(rows.rows_read, sent.size());
    EXPECT_LE(rows.largest_page, 8192U);
    EXPECT_LE(rows.reads, 10U);
}

TEST(Pass, HoldsABoundedPartOfLargeSendsInMemory) {
    constexpr std::size_t senders = 40;
    KeyRows rows;
    Names sent;
    for (std::uint64_t count = 0; count < 3 * senders; ++count) {
        const WallTime sent_at{1 + static_cast<std::int64_t>(count)};
        sent.push_back(rows.add(send_from(count % senders, count, sent_at, 500'000)));
    }
    EXPECT_EQ(rows.drain(), sent);
    EXPECT_LE(rows.most_buffered_bytes, SendQueue::bytes_max);
    EXPECT_LE(rows.rows_read, 3 * sent.size());
}

TEST(Pass, NeedsFarFewerReadsThanSendsIfThousandsOfSendersTakeTurns) {
    constexpr std::size_t senders = 9000;
    KeyRows rows;
    Names sent;
    for (std::uint64_t count = 0; count < 4 * senders; ++count)
        sent.push_back(rows.add(send_from(count % senders, count, {1 + static_cast<std::int64_t>(count)})));
    EXPECT_TRUE(rows.drain() == sent);
    EXPECT_LE(rows.reads, sent.size() / 100);
    EXPECT_LE(rows.rows_read, 3 * sent.size());
}

TEST(Pass, LeavesTheSendersBeyondItsLimitToTheNextPass) {
    constexpr std::size_t senders = SendQueue::senders_max + 1000;
    KeyRows rows;
    Names sent;
    for (std::uint64_t sender = 0; sender < senders; ++sender) sent.push_back(rows.add(send_from(sender, 0)));
    Pass first{noon, {}};
    Names taken = rows.drain(first);
    EXPECT_LT(taken.size(), senders);
    Pass second{noon, first.sends().last_sender()};
    for (std::string& name : rows.drain(second)) taken.push_back(std::move(name));
    EXPECT_EQ(second.sends().last_sender(), "");
    std::ranges::sort(sent); // the order of sends of one age
    EXPECT_TRUE(taken == sent);
}

TEST(Pass, TakesDueRemindersByTimeAcrossPages) {
    KeyRows rows;
    Names due;
    for (std::int64_t index = 0; index < 2500; ++index)
        due.push_back(rows.add_reminder(std::to_string(100'000 - index), {1 + index}));
    rows.add_reminder("later", noon + 1ms);
    EXPECT_TRUE(rows.drain() == due);
    EXPECT_LE(rows.largest_page, 1024U);
}

TEST(Pass, LeavesAReminderThatIsDueOnlyByAWakersClockToALaterPass) {
    KeyRows rows;
    rows.add_reminder("due", noon);
    rows.add_reminder("early", noon + 500ms);
    Pass pass{noon + 1s, {}};
    EXPECT_EQ(rows.drain(pass), Names{"due"});
    EXPECT_EQ(pass.early_reminder(), noon + 500ms);
}

TEST(Pass, SkipsTheRemindersThatTheEntityHasChanged) {
    KeyRows rows;
    for (const char* const name : {"a", "b", "c", "d", "e"}) rows.add_reminder(name, noon);
    const std::string send = rows.add(send_from(1, 0));
    Pass pass{noon, {}};
    pass.note_changed("a");
    rows.read_for(pass);
    pass.note_changed("c");
    EXPECT_EQ(pass.pop_reminder().name, "b");
    EXPECT_EQ(pass.pop_reminder().name, "d");
    pass.note_all_changed();
    EXPECT_EQ(rows.drain(pass), Names{send});
}

/// The sends that a pass must still take, all in memory.
class MergedLanes {
public:
    void add(const SentMessage& send) {
        lanes_[std::string{send.sender()}].emplace_back(send.sent_at, send.name);
    }
    /// Empty after the last.
    std::string pop() {
        const auto oldest =
            std::ranges::min_element(lanes_, {}, [](const auto& lane) { return lane.second.front().first; });
        if (oldest == lanes_.end()) return {};
        std::string name = std::move(oldest->second.front().second);
        oldest->second.pop_front();
        if (oldest->second.empty()) lanes_.erase(oldest);
        return name;
    }
    void block(std::string_view sender) { lanes_.erase(std::string{sender}); }

private:
    std::map<std::string, std::deque<std::pair<WallTime, std::string>>> lanes_;
};

/// Some senders are blocked, and the first sends of some have run in a commit that is still under way.
MergedLanes draw_sends(sim::Random& random, KeyRows& rows, SendQueue& queue) {
    MergedLanes expected;
    const bool has_many_senders = random.chance(1, 10);
    for (std::uint64_t sender = random.below(has_many_senders ? 300 : 8); sender > 0; --sender) {
        const std::uint64_t count = 1 + random.below(has_many_senders || random.chance(1, 2) ? 4 : 150);
        const std::uint64_t handled = random.chance(1, 4) ? random.below(count + 1) : 0;
        const bool has_failed = handled == 0 && random.chance(1, 8);
        const bool is_failing_now = random.chance(1, 10);
        if (is_failing_now) queue.block(sender_numbered(sender));
        WallTime sent_at{1000};
        for (std::uint64_t index = 0; index < count; ++index) {
            sent_at.ms += random.between(-3, 10);
            const SentMessage send = send_from(sender, index, sent_at, random.below(200));
            rows.add(has_failed && index == 0 ? failed_once(send, noon + 1s) : send);
            if (index < handled) queue.skip_through(send.name);
            if (index >= handled && !has_failed && !is_failing_now) expected.add(send);
        }
    }
    return expected;
}

void check_drawn_pass(std::uint64_t seed) {
    sim::Random random{seed};
    KeyRows rows;
    if (random.chance(1, 2)) rows.page_bytes_max = [&random] { return 1 + random.below(3000); };
    Pass pass{noon, {}};
    MergedLanes sends = draw_sends(random, rows, pass.sends());
    std::deque<std::string> reminders(random.below(40));
    for (std::size_t index = 0; index < reminders.size(); ++index)
        reminders[index] =
            rows.add_reminder(std::to_string(100 + index), {1 + static_cast<std::int64_t>(index / 3)});

    for (rows.read_for(pass); !pass.is_over(); rows.read_for(pass)) {
        if (pass.next_reminder() && (!pass.sends().next() || random.chance(1, 2))) {
            ASSERT_FALSE(reminders.empty());
            ASSERT_EQ(pass.pop_reminder().name, reminders.front());
            reminders.pop_front();
            continue;
        }
        const SentMessage send = pass.sends().pop();
        ASSERT_EQ(send.name, sends.pop());
        if (!random.chance(1, 100)) continue;
        pass.sends().block(send.sender());
        sends.block(send.sender());
    }
    EXPECT_EQ(sends.pop(), "");
    EXPECT_TRUE(reminders.empty());
    EXPECT_EQ(pass.sends().buffered_bytes(), 0U);
}

TEST(Pass, TakesEachMessageOnceAndInTheOrderOfAMergeWhereverItsPagesAreCut) {
    for (std::uint64_t seed = 0; seed < 200 && !HasFailure(); ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        check_drawn_pass(seed);
    }
}

} // namespace
} // namespace muster::sharding
