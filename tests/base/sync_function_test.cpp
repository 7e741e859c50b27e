// SPDX-License-Identifier: Apache-2.0
// What SyncFunction accepts. tests/node/refused has what it refuses.
#include <muster/sync_function.hpp>

#include <gtest/gtest.h>

namespace {

using muster::SyncFunction;

/// The task type of a coroutine library.
template <class InitialSuspend>
struct ForeignTask : std::suspend_never {
    struct promise_type { // NOLINT(readability-identifier-naming): the language's name
        ForeignTask get_return_object() { return {}; }
        InitialSuspend initial_suspend() { return {}; }
        std::suspend_never final_suspend() noexcept { return {}; }
        void return_void() {}
        void unhandled_exception() {}
    };
};
static_assert(muster::detail::LazyCoroutine<ForeignTask<std::suspend_always>>);

TEST(SyncFunction, RunsACoroutineThatStartsByItself) {
    int calls = 0;
    const SyncFunction<void(int&)> function = [](int& count) -> ForeignTask<std::suspend_never> {
        ++count;
        co_return;
    };
    function(calls);
    EXPECT_EQ(calls, 1);
}

TEST(SyncFunction, IgnoresAFutureThatCouldBeAwaited) {
    struct Future : std::suspend_always {};
    int submitted = 0;
    const SyncFunction<void()> function = [&submitted] {
        ++submitted;
        return Future{};
    };
    function();
    EXPECT_EQ(submitted, 1);
}

TEST(SyncFunction, IgnoresAnOrdinaryResult) {
    int calls = 0;
    const SyncFunction<void()> function = [&calls] { return ++calls; };
    function();
    EXPECT_EQ(calls, 1);
}

TEST(SyncFunction, StaysEmptyOnItsWayToAndFromAStdFunction) {
    SyncFunction<void()> empty;
    const std::function<void()> constructed = empty;
    EXPECT_FALSE(constructed);
    std::function<void()> assigned = [] {};
    assigned = empty;
    EXPECT_FALSE(assigned);

    empty = [] {};
    empty = assigned;
    EXPECT_TRUE(empty == nullptr);
}

TEST(SyncFunction, TakesWhatAStdFunctionTakes) {
    struct Convertible {
        operator std::function<void(int&)>() const {
            return [](int& count) { ++count; };
        }
    };
    void (*const pointer)(int&) = [](int& count) { ++count; };
    const std::function<void(int&)> plain = pointer;
    int calls = 0;
    for (const auto& function : std::initializer_list<SyncFunction<void(int&)>>{
             pointer, *pointer, plain, std::cref(plain), Convertible{}})
        function(calls);
    EXPECT_EQ(calls, 5);

    SyncFunction<void(int&)> function = plain;
    function = nullptr;
    EXPECT_FALSE(function);
    function = plain;
    function = {};
    EXPECT_FALSE(function);
}

TEST(SyncFunction, CanBeChangedThroughAReferenceToAStdFunction) {
    SyncFunction<void()> function;
    std::function<void()>& plain = function;
    plain = [] {};
    EXPECT_TRUE(function);
}

} // namespace
