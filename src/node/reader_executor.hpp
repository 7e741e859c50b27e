// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Lets the event bus of a node name an executor, although its installed header includes nothing of Asio.
#include <boost/asio/any_io_executor.hpp>
#include <functional>

namespace muster::detail {

struct ReaderExecutor {
    /// Where a read that the calling thread starts completes, if its token has no executor. Any thread.
    std::function<boost::asio::any_io_executor()> get;
};

} // namespace muster::detail
