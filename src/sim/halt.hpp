// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The first step of the end of a simulated process.
#include <muster/sim/runtime.hpp>

namespace muster::sim {

/// As net::Haltable::halt(): destroys the coroutines, timers and queued work of all its loops. Objects that
/// refer to a loop may still be destroyed. Destroy `process` before the Network runs again.
void halt(Runtime& process) noexcept;

/// Closes its connections as the kernel does at SIGKILL, whatever its destructors do afterwards. Call it
/// before halt().
void kill_connections(Runtime& process);

} // namespace muster::sim
