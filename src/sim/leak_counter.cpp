// SPDX-License-Identifier: Apache-2.0
#include "leak_counter.hpp"

namespace muster::sim {

LeakCounter::Balance ProcessLeakCounter::balance() const {
    Balance all{.buffers = chunks_->in_use(), .buffer_bytes = chunks_->in_use() * chunks_->chunk_bytes()};
    add_own(all);
    for (const auto& loop : io_loops_) loop->add_own(all);
    return all;
}

/// Without the chunks, which all loops of a process share.
void ProcessLeakCounter::add_own(Balance& balance) const noexcept {
    balance.coroutines += work_;
    balance.timers += loop_ ? loop_->timers() : 0;
    balance.streams += streams_;
    balance.listeners += listeners_;
    balance.buffers += received_;
    balance.buffer_bytes += received_bytes_;
}

} // namespace muster::sim
