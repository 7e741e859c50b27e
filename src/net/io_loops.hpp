// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The I/O loops of a Runtime: further event loops of its own back end, for a node's connections
/// (io-loops.md).
#include <cstddef>
#include <muster/net/runtime.hpp>

namespace muster::net {

inline constexpr std::size_t io_loops_max = 64;

/// A Runtime that has I/O loops implements this too.
///
/// An I/O loop is a Runtime on a thread of its own. It shares its owner's clock, log, metrics and chunks, and
/// the nodes of a Runtime share its I/O loops. Its run(), run_until(), stop() and start_thread() do nothing.
/// It runs until its owner is destroyed. The owner first stops all threads, then destroys its own work, then
/// that of the workers, and last that of the I/O loops.
class IoLoopOwner {
public:
    /// Starts the loop with the first call for its index, which is below io_loops_max. Any thread.
    /// Errors: invalid_argument, no_descriptors, no_memory, a lack of threads, closed (the owner is being
    /// destroyed), not_supported (in a forked child).
    virtual result<Runtime*> io_loop(std::size_t index) = 0;

protected:
    ~IoLoopOwner() = default;
};

/// The errors of IoLoopOwner::io_loop() that do not depend on the back end.
result<void> check_io_loop(std::size_t index, bool is_ending);

/// Errors: those of IoLoopOwner::io_loop(), and not_supported for an application's own Runtime.
inline result<Runtime*> io_loop_of(Runtime& runtime, std::size_t index) {
    if (auto* const owner = dynamic_cast<IoLoopOwner*>(&runtime)) return owner->io_loop(index);
    return Error{Errc::not_supported, "I/O loops of the " + std::string{runtime.backend()} + " Runtime",
                 "use a Runtime from make_runtime(), or set io_loops to 0"};
}

} // namespace muster::net
