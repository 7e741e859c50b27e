// SPDX-License-Identifier: Apache-2.0
/// How batches shrink and grow with their items and their time.
#include "entities/sql/batch_limit.hpp"

#include "support.hpp"

namespace muster::store::test {
namespace {

TEST(BatchLimit, FallsAfterASlowBatchAndDoublesOnlyAfterAQuickOneOfItsSize) {
    BatchLimit limit{4s};
    limit.on_commit(4000, 3s);
    EXPECT_EQ(limit.size(), 2000U);
    limit.on_commit(1000, 1s);
    limit.on_commit(10, 1ms);
    EXPECT_EQ(limit.size(), 2000U);
    limit.on_commit(2000, 100ms);
    EXPECT_EQ(limit.size(), 4000U);
}

TEST(BatchLimit, AnUnknownOutcomeLowersItOnlyIfTheBatchWasSlow) {
    BatchLimit limit{4s};
    limit.on_unknown_outcome(1, 1ms);
    EXPECT_EQ(limit.size(), BatchLimit::size_max);
    limit.on_unknown_outcome(4000, 4s);
    EXPECT_EQ(limit.size(), 1000U);
}

TEST(BatchLimit, RecoversIfTheTimeDoesNotDependOnTheSize) {
    for (const auto took : {600ms, 1900ms, 3000ms})
        for (const std::size_t call : {1U, 101U}) {
            BatchLimit limit{4s};
            limit.on_unknown_outcome(1, 4s);
            for (int batch = 0; batch < 30; ++batch) {
                limit.on_commit(std::max(call, limit.size() / call * call), took);
                limit.on_commit(1, 1ms); // a read
            }
            EXPECT_EQ(limit.size(), BatchLimit::size_max) << took.count() << " ms, calls of " << call;
        }
}

TEST(BatchLimit, DoesNotRiseToACancelledSizeIfTheTimeIsQuadratic) {
    BatchLimit limit{4s};
    limit.on_unknown_outcome(2000, 4s);
    for (int batch = 0; batch < 100; ++batch) {
        limit.on_commit(limit.size(), 1us * static_cast<std::int64_t>(limit.size() * limit.size()));
        ASSERT_LT(limit.size(), 2000U);
    }
}

TEST(BatchLimit, StaysWithinItsBounds) {
    BatchLimit limit{4s};
    limit.on_unknown_outcome(1, 4s);
    EXPECT_EQ(limit.size(), BatchLimit::size_min);
    limit.on_commit(65'536, 5s);
    limit.on_unknown_outcome(65'536, 4s);
    EXPECT_EQ(limit.size(), BatchLimit::size_min);
    limit.on_commit(65'536, 1ms);
    EXPECT_EQ(limit.size(), BatchLimit::size_max);
}

/// Cancels a batch of several calls if it has more than 500 sends. It refuses a generation, which changes no
/// limit.
class CancellingDatabase final : public Database {
public:
    const std::string& name() const noexcept override { return name_; }
    std::optional<Failure> connect(const std::stop_token& /*stop*/) override { return std::nullopt; }
    BatchResult run(std::span<const Request* const> batch, const std::stop_token& /*stop*/) override {
        if (batch.front()->kind == Kind::Generation)
            return Failure{Failure::Cause::Refused, {Errc::io, name_, "refused"}};
        std::size_t sends = 0;
        for (const Request* call : batch) sends += call->reminders.size();
        if (sends <= 500 || batch.size() == 1) return Committed{batch.size(), {}};
        ++cancelled;
        return Failure{Failure::Cause::Unknown, {Errc::timed_out, name_, "silent"}};
    }
    std::atomic<int> cancelled = 0;

private:
    std::string name_ = "cancelling";
};

TEST(BatchLimit, AStoreDoesNotReturnToASizeThatWasCancelledAndCommitsALargerTurnAlone) {
    auto database = std::make_unique<CancellingDatabase>();
    const auto& cancelled = database->cancelled;
    const auto store = start_store(std::move(database), {.call = 60s, .silence = 0s}).value(); // all are slow
    std::vector<Later<CommitVerdict>> commits(40);
    // The completion occupies the store's thread, so the commits wait together.
    store->generation("shop", "life", [&](const result<std::uint64_t>& /*refused*/) {
        for (std::size_t key = 0; key < commits.size(); ++key) {
            TurnChanges turn;
            for (int send = 0; send < (key == 20 ? 600 : 30); ++send)
                turn.reminders.push_back(send_to("bob", std::to_string(send)));
            store->commit_checked_turns(owner(1, std::to_string(key)), 1, {.changes = std::move(turn)},
                                        commits[key].done());
        }
    });
    for (const auto& commit : commits) EXPECT_THAT(commit.get(), Succeeds());
    EXPECT_EQ(cancelled, 1);
}

} // namespace
} // namespace muster::store::test
