// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Runs a part of a test on another loop.
#include "net/io_loops.hpp"
#include "suite.hpp"
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/use_awaitable.hpp>

namespace muster::net::test {

inline Runtime& io_loop_at(Runtime& owner, std::size_t index) { return *io_loop_of(owner, index).value(); }

/// Completes on the caller's loop when `body` has ended on `loop`.
inline Task<void> on_loop(Runtime& loop, Task<void> body) {
    return boost::asio::co_spawn(loop.executor(), std::move(body), boost::asio::use_awaitable);
}

/// Calls `action` when the last copy of the result is destroyed.
inline std::shared_ptr<void> when_destroyed(std::function<void()> action) {
    return {nullptr, [action = std::move(action)](void*) { action(); }};
}

} // namespace muster::net::test
