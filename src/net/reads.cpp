// SPDX-License-Identifier: Apache-2.0
#include "reads.hpp"

#include <boost/asio/deferred.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/this_coro.hpp>

namespace muster::net {

Task<void> suspend_before_read() {
    const auto cancellation = co_await boost::asio::this_coro::cancellation_state;
    if (!cancellation.slot().is_connected()) co_return;
    ++started_reads();
    auto later = boost::asio::post(boost::asio::deferred);
    co_await std::move(later);
}

std::uint64_t& started_reads() noexcept {
    static thread_local std::uint64_t count = 0;
    return count;
}

} // namespace muster::net
