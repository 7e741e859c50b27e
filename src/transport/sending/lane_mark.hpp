// SPDX-License-Identifier: Apache-2.0
#pragma once
/// LaneMark: stands for the tells that a lane had queued or waiting for room at some time.
#include <cstdint>

namespace muster::transport {

/// A waiting tell has no place in the queues, so a mark gets its own only when the last of them has left the
/// WaitingRoom. A tell that was withdrawn or dropped has left it too.
struct LaneMark {
    std::uint64_t turn = 0; ///< of the WaitingRoom; the tells before it are marked
    bool is_placed = false;
    std::uint64_t position = 0;    ///< in the outbox
    std::uint64_t large_calls = 0; ///< as LargeTells::calls()
};

} // namespace muster::transport
