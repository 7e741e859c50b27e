// SPDX-License-Identifier: Apache-2.0
#include <muster/node/completion.hpp>

#include "net/loop_context.hpp"
#include <typeinfo>

namespace muster {

bool detail::loop_executes_inline(const boost::asio::any_io_executor& executor) noexcept {
    // Boost 1.81 does not check the type in target().
    return executor.target_type() == typeid(net::LoopExecutor) &&
           executor.target<net::LoopExecutor>()->executes_inline();
}

} // namespace muster
