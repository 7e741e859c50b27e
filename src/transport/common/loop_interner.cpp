// SPDX-License-Identifier: Apache-2.0
#include "loop_interner.hpp"

#include <boost/asio/execution/context.hpp>
#include <boost/asio/query.hpp>

namespace muster::transport {

boost::asio::execution_context::id LoopInterner::id;

wire::Interner& LoopInterner::of(const boost::asio::any_io_executor& executor) {
    boost::asio::execution_context& context = boost::asio::query(executor, boost::asio::execution::context);
    return boost::asio::use_service<LoopInterner>(context).interner_;
}

} // namespace muster::transport
