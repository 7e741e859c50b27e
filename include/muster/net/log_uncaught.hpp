// SPDX-License-Identifier: Apache-2.0
#pragma once
/// log_uncaught: the completion token for a coroutine that nobody awaits.
#include <muster/language.hpp> // first

#include <exception>

namespace muster {
namespace detail {

void log_uncaught_exception(const std::exception_ptr& thrown) noexcept;

struct LogUncaught {
    template <class... Value>
    void operator()(const std::exception_ptr& thrown, Value&&... /*discarded*/) const noexcept {
        if (thrown) log_uncaught_exception(thrown);
    }
};

} // namespace detail

/// As Asio's `detached`, but an exception that ends the coroutine is logged as runtime.coroutine.threw:
///
///     co_spawn(service.runtime().executor(), follow_events(node), muster::log_uncaught);
///
/// The record goes to the log of the Runtime whose loop or worker ran the coroutine. From any other executor
/// it goes to stderr. A value that the coroutine returns is discarded.
inline constexpr detail::LogUncaught log_uncaught{};

} // namespace muster
