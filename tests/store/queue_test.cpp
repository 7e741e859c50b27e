// SPDX-License-Identifier: Apache-2.0
/// Limits and timeouts of a store whose database does not return.
#include "store/call_queue.hpp"

#include "support.hpp"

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

} // namespace
} // namespace muster::store::test
