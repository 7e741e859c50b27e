// SPDX-License-Identifier: Apache-2.0
#pragma once
/// as_error_code: muster's async functions with the completion signature of Asio's own.
#include <boost/asio/associator.hpp>
#include <boost/asio/async_result.hpp>
#include <boost/system/error_code.hpp>
#include <muster/error.hpp>
#include <type_traits>
#include <utility>

namespace muster {

template <class Token>
struct AsErrorCode {
    Token token;
};

/// Makes an async function complete with `void(error_code)` or `void(error_code, T)` instead of
/// `void(result<T>)`. Then an error throws in `co_await f(as_error_code(use_awaitable))`, and counts as a
/// failure for Asio's operators && and ||. The error's subject and advice are lost; T needs a default
/// constructor.
template <class Token>
constexpr AsErrorCode<std::decay_t<Token>> as_error_code(Token&& token) {
    return {std::forward<Token>(token)};
}

namespace detail {

template <class T>
struct ErrorCodeSignature {
    using Type = void(boost::system::error_code, T);
};
template <>
struct ErrorCodeSignature<void> {
    using Type = void(boost::system::error_code);
};

/// Takes a result and hands its parts to `handler`. It returns what that does, for refuse_coroutine().
template <class Handler>
struct ErrorCodeHandler {
    Handler handler;
    decltype(auto) operator()(result<void> value) {
        return std::move(handler)(value ? boost::system::error_code{} : make_error_code(value.error().code));
    }
    template <class T>
    decltype(auto) operator()(result<T> value) {
        if (value) return std::move(handler)(boost::system::error_code{}, *std::move(value));
        return std::move(handler)(make_error_code(value.error().code), T{});
    }
};

/// Inherits get_executor() from the wrapped initiation.
template <class Start>
struct ErrorCodeInitiation : Start {
    template <class Handler, class... Args>
    void operator()(Handler handler, Args&&... args) && {
        static_cast<Start&&>(*this)(ErrorCodeHandler<Handler>{std::move(handler)},
                                    std::forward<Args>(args)...);
    }
    template <class Handler, class... Args>
    void operator()(Handler handler, Args&&... args) const& {
        static_cast<const Start&>(*this)(ErrorCodeHandler<Handler>{std::move(handler)},
                                         std::forward<Args>(args)...);
    }
};

} // namespace detail

} // namespace muster

namespace boost::asio {

template <class Token, class T>
class async_result<muster::AsErrorCode<Token>, void(muster::result<T>)> {
    using Signature = typename muster::detail::ErrorCodeSignature<T>::Type;
    template <class Initiation>
    using Wrapped = muster::detail::ErrorCodeInitiation<std::decay_t<Initiation>>;

public:
    /// A deduced return type would instantiate the body for Asio's archetype, which has no executor.
    template <class Initiation, class... Args>
    static auto initiate(Initiation&& initiation, muster::AsErrorCode<Token> token, Args&&... args)
        -> decltype(async_initiate<Token, Signature>(std::declval<Wrapped<Initiation>>(), token.token,
                                                     std::forward<Args>(args)...)) {
        return async_initiate<Token, Signature>(Wrapped<Initiation>{std::forward<Initiation>(initiation)},
                                                token.token, std::forward<Args>(args)...);
    }
};

/// Executor, cancellation slot and allocator are the wrapped handler's.
template <template <class, class> class Associator, class Handler, class Default>
struct associator<Associator, muster::detail::ErrorCodeHandler<Handler>, Default>
    : Associator<Handler, Default> {
    static auto get(const muster::detail::ErrorCodeHandler<Handler>& h) noexcept {
        return Associator<Handler, Default>::get(h.handler);
    }
    static auto get(const muster::detail::ErrorCodeHandler<Handler>& h, const Default& fallback) noexcept {
        return Associator<Handler, Default>::get(h.handler, fallback);
    }
};

} // namespace boost::asio
