// SPDX-License-Identifier: Apache-2.0
#include <muster/net/spawn_blocking.hpp>

#include "loop_holds.hpp"
#include "loop_runtime.hpp"
#include <boost/asio/error.hpp>
#include <boost/system/system_error.hpp>

namespace muster::detail {

std::shared_ptr<const void> hold_loop(boost::asio::execution_context& context) {
    return net::LoopHolds::of(context).take();
}

boost::asio::any_io_executor running_loop_or(const boost::asio::any_io_executor& fallback) {
    net::Runtime* const runtime = net::running_runtime();
    return runtime != nullptr ? runtime->executor() : fallback;
}

std::exception_ptr aborted_work(const char* cause) {
    return std::make_exception_ptr(boost::system::system_error{boost::asio::error::operation_aborted, cause});
}

} // namespace muster::detail
