// SPDX-License-Identifier: Apache-2.0
#pragma once
/// SyncFunction: a std::function for a callback that muster calls and does not await.
///
/// A std::function that returns void accepts a coroutine, and destroys what it returns. A *lazy* coroutine,
/// such as Asio's awaitable, starts only when it is awaited, so its body would never run.
#include <muster/language.hpp> // first

#include <coroutine>
#include <cstddef>
#include <functional>
#include <type_traits>
#include <utility>

namespace muster::detail {

template <class T>
using InitialSuspend =
    decltype(std::declval<typename std::coroutine_traits<T>::promise_type&>().initial_suspend());

/// A result that is known to lose its work if it is discarded. A future or a coroutine that may have started
/// by itself is left alone, because a program that discards one works.
template <class T>
concept LazyCoroutine = std::is_class_v<T> && std::is_same_v<InitialSuspend<T>, std::suspend_always>;

/// Fails to compile if calling `Callback` with `Args` only creates a coroutine.
template <class Callback, class... Args>
constexpr void refuse_coroutine() noexcept {
    static_assert(
        !LazyCoroutine<std::invoke_result_t<Callback, Args...>>,
        "muster: this callback is not awaited, so a coroutine would never run; pass a plain function "
        "that starts it with boost::asio::co_spawn, or use muster::Actor, whose handlers may co_await "
        "(guide/tells.md, Coroutines)");
}

/// Names the specialisation of std::function below.
template <class Signature>
struct Synchronous;

} // namespace muster::detail

/// A specialisation and not a class of muster's own, because std::function recognises an empty source only if
/// that is a std::function too. Otherwise `std::function<void()> copy = empty;` would not be empty.
template <class... Args>
// NOLINTNEXTLINE(bugprone-std-namespace-modification): it depends on a type of muster's
class std::function<muster::detail::Synchronous<void(Args...)>> : public std::function<void(Args...)> {
    using Plain = std::function<void(Args...)>;

public:
    function() noexcept = default;
    function(std::nullptr_t) noexcept {}
    template <class Callback>
        requires(!std::is_same_v<std::remove_cvref_t<Callback>, function> &&
                 std::is_convertible_v<Callback, Plain>)
    function(Callback&& callback) : Plain(std::forward<Callback>(callback)) {
        if constexpr (std::is_invocable_v<std::decay_t<Callback>&, Args...>) // else it has a conversion
            muster::detail::refuse_coroutine<std::decay_t<Callback>&, Args...>();
    }
};

namespace muster {

/// A `std::function<void(Args...)>`, from which it derives, that refuses a coroutine at compile time. The two
/// convert to each other.
template <class Signature>
using SyncFunction = std::function<detail::Synchronous<Signature>>;

} // namespace muster
