// SPDX-License-Identifier: Apache-2.0
#include "reads.hpp"

#include <boost/asio/deferred.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/this_coro.hpp>

namespace muster::net {
namespace {

unsigned& waking_readers() noexcept {
    static thread_local unsigned count = 0;
    return count;
}

struct PostRead {
    template <class Handler>
    void operator()(Handler handler) const {
        const WakingReader waking;
        boost::asio::post(std::move(handler));
    }
};

} // namespace

WakingReader::WakingReader() noexcept { ++waking_readers(); }

WakingReader::~WakingReader() { --waking_readers(); }

bool WakingReader::is_active() noexcept { return waking_readers() != 0; }

Task<void> suspend_before_read() {
    const auto cancellation = co_await boost::asio::this_coro::cancellation_state;
    if (!cancellation.slot().is_connected()) co_return;
    ++started_reads();
    auto later = boost::asio::async_initiate<const boost::asio::deferred_t&, void()>(PostRead{},
                                                                                     boost::asio::deferred);
    co_await std::move(later);
}

std::uint64_t& started_reads() noexcept {
    static thread_local std::uint64_t count = 0;
    return count;
}

} // namespace muster::net
