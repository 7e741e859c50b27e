// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a read needs so that it takes nothing when it loses in Asio's `||` (internals/runtime.md, Reads that
/// lose).
#include <cstdint>
#include <muster/net/runtime.hpp>

namespace muster::net {

/// co_spawn posts the result of a coroutine that has never suspended, and another operand could win
/// meanwhile. A read awaits this if its coroutine has throw_if_cancelled, as every operand has and no task of
/// a TaskGroup. It must check for a cancellation afterwards.
Task<void> suspend_before_read();

/// Counts the reads that this thread has started and that may be operands of `||`.
std::uint64_t& started_reads() noexcept;

/// While it lives, what this thread posts is the completion of a read. The executor of an entity's turn could
/// not otherwise tell that from the turn's own posts, whose order it must keep.
class WakingReader {
public:
    WakingReader() noexcept;
    ~WakingReader();
    WakingReader(const WakingReader&) = delete;
    WakingReader& operator=(const WakingReader&) = delete;

    static bool is_active() noexcept;
};

} // namespace muster::net
