// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Wraps Asio's header of this name in muster's own build (shared-library.md, Compiler flags).
///
/// Program and library share each thread's cache of memory blocks. A block records its capacity in chunks,
/// which have 8 bytes with BOOST_ASIO_HAS_IO_URING and 4 without. Invariant: every block is as large as any
/// reader of that number assumes. So muster always counts in chunks of 4 bytes, and allocates 8 for each if
/// the program has that macro.
#pragma GCC system_header // for #include_next

#include <atomic>
#include <boost/asio/detail/memory.hpp>
#include <climits>

#define MUSTER_WRAPS_ASIO_CACHE 1

namespace muster::net::detail {

/// Set before main(), by net/build_flags.hpp.
inline std::atomic<bool> program_has_large_chunks{false};

inline std::size_t cached_block_bytes(std::size_t requested) noexcept {
    constexpr std::size_t reused_bytes_max = 4 * UCHAR_MAX + 1; // a larger block records 0 chunks
    const bool is_doubled =
        program_has_large_chunks.load(std::memory_order_relaxed) && requested <= reused_bytes_max;
    return is_doubled ? 2 * requested : requested;
}

} // namespace muster::net::detail

#pragma push_macro("BOOST_ASIO_HAS_IO_URING")
#undef BOOST_ASIO_HAS_IO_URING
#define aligned_new(align, size) aligned_new(align, ::muster::net::detail::cached_block_bytes(size))
#include_next <boost/asio/detail/thread_info_base.hpp>
#undef aligned_new
#pragma pop_macro("BOOST_ASIO_HAS_IO_URING")
