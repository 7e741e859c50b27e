// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Resets this process's own TCP connections, which needs no privileges.
#include <cstdint>

namespace load {

/// Resets every connection that has carried at least `bytes_min`, and returns their number. Call it on the
/// loop's thread, so that no descriptor is closed and reused meanwhile.
int reset_connections(std::uint64_t bytes_min);

} // namespace load
