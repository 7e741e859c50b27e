// SPDX-License-Identifier: Apache-2.0
/// How batches shrink and grow with their items and their time.
#include "store/batch_limit.hpp"

#include "support.hpp"

namespace muster::store::test {
namespace {

TEST(BatchLimit, FallsAfterASlowBatchAndRisesOnlyAfterAQuickOneOfItsSize) {
    BatchLimit limit{4s};
    limit.on_commit(4000, 3s);
    EXPECT_EQ(limit.size(), 2000U);
    limit.on_commit(2000, 1s);
    limit.on_commit(10, 1ms);
    EXPECT_EQ(limit.size(), 2000U);
    limit.on_commit(2000, 100ms);
    EXPECT_EQ(limit.size(), 4000U);
}

TEST(BatchLimit, StaysWithinItsBounds) {
    BatchLimit limit{4s};
    limit.on_unknown_outcome(1);
    EXPECT_EQ(limit.size(), BatchLimit::size_min);
    limit.on_commit(65'536, 3s);
    limit.on_unknown_outcome(65'536);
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
    const auto store =
        start_store(std::move(database), {.call = 60s, .silence = 0s}).value(); // none is quick
    std::vector<Later<void>> commits(40);
    // The completion occupies the store's thread, so the commits wait together.
    store->generation("shop", "life", [&](const result<std::uint64_t>& /*refused*/) {
        for (std::size_t key = 0; key < commits.size(); ++key) {
            TurnChanges turn;
            for (int send = 0; send < (key == 20 ? 600 : 30); ++send)
                turn.reminders.push_back(send_to("bob", std::to_string(send)));
            store->commit_turns(owner(1, std::to_string(key)), 1, std::move(turn), commits[key].done());
        }
    });
    for (const auto& commit : commits) EXPECT_THAT(commit.get(), Succeeds());
    EXPECT_EQ(cancelled, 1);
}

} // namespace
} // namespace muster::store::test
