// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Runs a loop on a thread that muster owns, where no caller could catch a handler's exception.
#include "base/ensure.hpp"
#include "base/what_of.hpp"
#include "loop_context.hpp"
#include <muster/net/runtime.hpp>
#include <new>

namespace muster::net {

/// As Runtime::run(), but counts and logs what handlers throw. `runtime` has a loop of its own.
inline void run_logging_exceptions(Runtime& runtime) {
    const boost::asio::any_io_executor executor = runtime.executor();
    const auto* const loop = executor.target<LoopExecutor>();
    MUSTER_ENSURE(loop != nullptr, "muster's Runtimes run on a LoopContext");
    loop->context().run_catching([&runtime] {
        try {
            throw;
        } catch (const std::bad_alloc&) {
            throw; // it may have interrupted a step of the protocol
        } catch (...) {
            runtime.metrics().counter("runtime.loop.threw").add();
            runtime.log().error("runtime.loop.threw", {}, {{"error", what_of(std::current_exception())}});
        }
    });
}

} // namespace muster::net
