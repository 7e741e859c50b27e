// SPDX-License-Identifier: Apache-2.0
/// Limits and timeouts of a store whose database does not return.
#include "entities/sql/call_queue.hpp"

#include "support.hpp"
#include <thread>

namespace muster::store::test {
namespace {

/// Like a disk that hangs: it even ignores a stop request.
class StuckDatabase final : public Database {
public:
    explicit StuckDatabase(std::shared_future<void> released) : released_(std::move(released)) {}
    const std::string& name() const noexcept override { return name_; }
    std::optional<Failure> connect(const std::stop_token& /*stop*/) override { return std::nullopt; }
    BatchResult run(std::span<const Request* const> batch, const std::stop_token& /*stop*/) override {
        released_.wait();
        return Committed{batch.size(), {}};
    }

private:
    std::string name_ = "stuck";
    std::shared_future<void> released_;
};

class StuckStore : public testing::Test {
protected:
    std::shared_ptr<EntityStore> open(Timeouts timeouts) {
        return start_store(std::make_unique<StuckDatabase>(release.get_future()), timeouts).value();
    }
    std::promise<void> release;
};

TEST_F(StuckStore, TimesOutItsCallsAndRecovers) {
    const auto store = open({.call = 100ms});
    EXPECT_THAT(save_now(*store, owner(1), 1, "sent"), FailsWith(Errc::timed_out, "no result within 100 ms"));
    EXPECT_THAT(save_now(*store, owner(1), 2, "queued"), FailsWith(Errc::timed_out, "stuck"));
    release.set_value();
    eventually([&] { return save_now(*store, owner(1), 3, "x").has_value(); });
}

TEST_F(StuckStore, RefusesCallsBeyondItsNumberAndFailsTheRestWhenDestroyed) {
    auto store = open(patient);
    std::size_t closed = 0;
    for (std::size_t i = 0; i < pending_calls_max; ++i)
        store->save(owner(1), 1, "",
                    [&closed](const result<void>& saved) { closed += saved.error() == Errc::closed; });
    EXPECT_THAT(save_now(*store, owner(1), 1, ""), FailsWith(Errc::limit_reached, "too many calls"));
    store.reset();
    EXPECT_EQ(closed, pending_calls_max);
}

TEST_F(StuckStore, RefusesCallsBeyondItsBytesUntilThereIsRoom) {
    const auto store = open(patient);
    std::vector<Later<void>> saves;
    for (std::size_t bytes = 0; bytes < pending_bytes_max; bytes += value_bytes_max)
        saves.push_back(start_save(*store, owner(1, ""), 1, std::string(value_bytes_max, 's')));
    EXPECT_THAT(save_now(*store, owner(1), 1, "x"), FailsWith(Errc::limit_reached, ""));
    release.set_value();
    EXPECT_THAT(saves.back().get(), Succeeds());
    EXPECT_THAT(save_now(*store, owner(1), 1, "x"), Succeeds());
}

class QueueOrder : public testing::Test {
protected:
    void push(Kind kind, const char* type, const std::string& key, std::size_t bytes = 0) {
        const KeyClaim claim{std::make_shared<StoreScope>(StoreScope{"shop", "eu", type}), key, {}};
        queue.push({{kind, claim, 1, {}, std::string(bytes, 's')},
                    [this](const Outcome& outcome) { failed += outcome ? 0 : 1; }});
    }
    /// The keys of the next calls, which it completes.
    std::string serve(std::size_t count, const Reply& reply = {}) {
        Jobs jobs;
        queue.take(jobs, count, 0ms);
        std::string keys;
        for (const auto& job : jobs) {
            keys += job->request.claim.key;
            queue.complete({{job->id, reply}});
        }
        return keys;
    }

    CallQueue queue{"queue", 1s};
    std::atomic<int> failed = 0;
};

TEST_F(QueueOrder, SavesPassLoadsButNeitherStarveThemNorPassTheirOwnKey) {
    for (const char* key : {"A", "B"}) push(Kind::Load, "t", key);
    push(Kind::Save, "t", "B");
    for (int key = 0; key < 10; ++key) push(Kind::Save, "t", std::to_string(key));
    EXPECT_EQ(serve(99), "0123456A789BB");
}

TEST_F(QueueOrder, TypesShareByCallsAndByBytesInBothDirections) {
    for (int i = 0; i < 20; ++i) push(Kind::Save, "large", "L", 3200);
    EXPECT_EQ(serve(5), "LLLLL");
    for (int i = 0; i < 20; ++i) push(Kind::Load, "small", "s");
    EXPECT_EQ(serve(11), "sssssLssssL");
    EXPECT_EQ(serve(1, StoredState{1, std::string(100'000, 's')}), "s");
    EXPECT_EQ(serve(5), "LLLLL");
}

TEST_F(QueueOrder, SmallCallsPassLargeOnesButNeitherStarveThemNorPassTheirOwnKey) {
    for (const char* key : {"A", "B"}) push(Kind::Save, "t", key, FairOrder::large_bytes_min);
    push(Kind::Save, "t", "B");
    for (int i = 0; i < 40; ++i) push(Kind::Save, "t", "s");
    EXPECT_EQ(serve(99), std::string(32, 's') + "A" + std::string(8, 's') + "BB");
}

TEST_F(QueueOrder, ARoundHasAboutAMebibyteOfLargeCalls) {
    for (int i = 0; i < 8; ++i) push(Kind::Save, "t", "L", std::size_t{512} << 10);
    EXPECT_EQ(serve(99), "LL");
}

TEST_F(QueueOrder, ASmallCallPassesABurstOfSendsAndItsRoundHasOnlyAPartOfThem) {
    TurnChanges turn;
    for (int send = 0; send < 100; ++send) turn.reminders.push_back(send_to("bob", std::to_string(send)));
    for (int i = 0; i < 300; ++i)
        queue.push(
            commit_checked_turns(owner(1, "L"), 1, {.changes = turn}, [](const result<CommitVerdict>&) {}));
    push(Kind::Save, "accounts", "s");
    EXPECT_EQ(serve(999, CommitVerdict::Applied), "s" + std::string(round_items_max / 100 + 1, 'L'));
}

TEST_F(QueueOrder, ATypeThatFillsTheQueueLeavesBoundedRoomForOthers) {
    for (std::size_t i = 0; i <= pending_calls_max; ++i) push(Kind::Save, "greedy", "g");
    EXPECT_EQ(failed, 1);
    for (const char* type : {"a", "b", "c", "d"})
        for (std::size_t i = 0; i <= pending_calls_max / 16; ++i) push(Kind::Save, type, "k");
    push(Kind::Save, "e", "k");
    EXPECT_EQ(failed, 6);
}

TEST_F(QueueOrder, WhileOthersCompleteOnlyACallThatKeepsFailingTimesOut) {
    Jobs slow;
    Jobs locked;
    for (Jobs* jobs : {&slow, &locked}) {
        push(Kind::Save, "t", "k");
        queue.take(*jobs, 1, 0ms);
    }
    locked[0]->is_held_up = true;
    queue.take(slow, 0, 0ms);
    queue.take(locked, 0, 0ms);
    std::thread clock{[this] { queue.keep_time(); }};
    eventually([&] {
        push(Kind::Save, "t", "other");
        serve(1);
        return locked[0]->is_completed.load();
    });
    EXPECT_FALSE(slow[0]->is_completed);
    eventually([&] { return failed == 2; });
    queue.close();
    clock.join();
}

/// A call takes a millisecond.
class SlowDatabase final : public Database {
public:
    const std::string& name() const noexcept override { return name_; }
    std::optional<Failure> connect(const std::stop_token& /*stop*/) override { return std::nullopt; }
    BatchResult run(std::span<const Request* const> batch, const std::stop_token& /*stop*/) override {
        std::this_thread::sleep_for(batch.size() * 1ms);
        largest_batch = std::max(largest_batch.load(), batch.size());
        return Committed{batch.size(), {}};
    }
    std::atomic<std::size_t> largest_batch = 0;

private:
    std::string name_ = "slow";
};

TEST(SlowStore, MakesItsRoundsSmall) {
    auto database = std::make_unique<SlowDatabase>();
    auto& largest_batch = database->largest_batch;
    const auto store = start_store(std::move(database), {.call = 2s}).value();
    for (int burst = 0; burst < 2; ++burst) {
        largest_batch = 0;
        Later<void> last;
        for (int i = 0; i < 1000; ++i) last = start_save(*store, owner(1), 1, "");
        ASSERT_THAT(last.get(), Succeeds());
    }
    EXPECT_LE(largest_batch, 250U);
}

} // namespace
} // namespace muster::store::test
