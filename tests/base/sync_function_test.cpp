// SPDX-License-Identifier: Apache-2.0
// What the check for coroutines accepts. tests/node/refused has what it refuses.
#include <muster/sync_function.hpp>

#include <gtest/gtest.h>

namespace {

TEST(SyncFunction, IsEmptyIfItsSourceIs) {
    using Callback = muster::SyncFunction<void()>;
    EXPECT_FALSE(Callback{std::function<void()>{}});
    EXPECT_FALSE(Callback{static_cast<void (*)()>(nullptr)});
    Callback callback = [] {};
    EXPECT_TRUE(callback);
    callback = nullptr;
    EXPECT_FALSE(Callback{callback});
}

/// A program's own task. It begins suspended and gives itself to a scheduler, so its result may be dropped.
struct ScheduledTask {
    struct promise_type { // NOLINT(readability-identifier-naming): the language's name
        explicit promise_type(std::coroutine_handle<>& scheduled) {
            scheduled = std::coroutine_handle<promise_type>::from_promise(*this);
        }
        ScheduledTask get_return_object() { return {}; }
        std::suspend_always initial_suspend() { return {}; }
        std::suspend_always final_suspend() noexcept { return {}; }
        void return_void() {}
        void unhandled_exception() {}
    };
};

ScheduledTask schedule_task(std::coroutine_handle<>& /*scheduled*/) { co_return; }

TEST(CoroutineCheck, AcceptsATaskThatTheProgramSchedules) {
    std::coroutine_handle<> scheduled;
    const auto schedule = [&scheduled] { return schedule_task(scheduled); };
    muster::detail::refuse_coroutine<decltype(schedule)>();
    const muster::SyncFunction<void()> callback = schedule;
    callback();
    ASSERT_TRUE(scheduled);
    scheduled.resume();
    EXPECT_TRUE(scheduled.done());
    scheduled.destroy();
}

} // namespace
