// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Tells a loop that its thread passes messages on in batches. Yielding only helps single messages, and the
/// scheduler makes a thread that yields wait longer later on, which shows in the p99 of a stream.
#include <cstddef>

namespace muster::net {

class StreamHint {
public:
    /// The calling thread has handed over, or taken, this many bytes of messages at once.
    static void note_batch(std::size_t bytes) noexcept {
        if (bytes >= batch_bytes_min) spins_left = spins_max;
    }
    /// To be asked once per spin.
    static bool is_streaming() noexcept {
        if (spins_left == 0) return false;
        --spins_left;
        return true;
    }

private:
    static constexpr std::size_t batch_bytes_min = 2048;
    static constexpr unsigned spins_max = 16;
    static inline thread_local unsigned spins_left = 0;
};

} // namespace muster::net
