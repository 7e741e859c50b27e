// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A move-only std::function (C++23's std::move_only_function in the small part muster needs).
#include <muster/language.hpp> // first

#include <memory>
#include <muster/sync_function.hpp>
#include <type_traits>
#include <utility>

namespace muster {

template <class Signature>
class UniqueFunction;

template <class R, class... Args>
class UniqueFunction<R(Args...)> {
public:
    UniqueFunction() noexcept = default;
    template <class F>
        requires(!std::is_same_v<std::remove_cvref_t<F>, UniqueFunction> &&
                 std::is_invocable_r_v<R, F&, Args...>)
    UniqueFunction(F&& f) : callable_(std::make_unique<Holder<std::decay_t<F>>>(std::forward<F>(f))) {
        if constexpr (std::is_void_v<R>) detail::refuse_coroutine<F&, Args...>();
    }

    explicit operator bool() const noexcept { return callable_ != nullptr; }
    R operator()(Args... args) { return callable_->call(std::forward<Args>(args)...); }

private:
    /// The constructor refuses it, and call() adds no second error.
    template <class F>
    static constexpr bool drops_coroutine =
        std::is_void_v<R> && detail::LazyCoroutine<std::invoke_result_t<F&, Args...>>;

    struct Callable {
        virtual ~Callable() = default;
        virtual R call(Args... args) = 0;
    };
    template <class F>
    struct Holder final : Callable {
        explicit Holder(F&& f) : function(std::move(f)) {}
        explicit Holder(const F& f) : function(f) {}
        R call(Args... args) override {
            if constexpr (!drops_coroutine<F>) return function(std::forward<Args>(args)...);
        }
        F function;
    };
    std::unique_ptr<Callable> callable_;
};

} // namespace muster
