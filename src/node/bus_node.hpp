// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What an event bus needs of its node. The installed header of the bus includes nothing of Asio.
#include "net/runtime_gate.hpp"
#include <boost/asio/any_io_executor.hpp>
#include <functional>
#include <memory>

namespace muster::detail {

struct BusNode {
    /// Where a read that the calling thread starts completes, if its token has no executor. Any thread.
    std::function<boost::asio::any_io_executor()> reader_executor;
    std::shared_ptr<RuntimeGate> gate;
};

} // namespace muster::detail
