// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Finds the Runtime of the loop that the calling thread runs.
#include <muster/net/runtime.hpp>

namespace muster::net {

/// Each Runtime of muster, also a worker or an I/O loop, calls it once before its loop runs.
void note_loop_of(Runtime& runtime);
/// Null outside a loop iteration.
Runtime* running_runtime();

} // namespace muster::net
