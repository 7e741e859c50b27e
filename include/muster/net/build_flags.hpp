// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Compares a program's compiler flags with those of libmuster, where they change a layout that both share
/// (shared-library.md, Compiler flags). Programs need not include it.
#include <boost/asio/detail/thread_info_base.hpp>
#include <muster/error.hpp>

namespace muster::net::detail::build_flags {

// Not inline: each translation unit has its own values.
#if defined(_GLIBCXX_DEBUG)
constexpr bool has_debug_containers = true;
#else
constexpr bool has_debug_containers = false;
#endif
#if defined(_GLIBCXX_USE_CXX11_ABI) && _GLIBCXX_USE_CXX11_ABI
constexpr bool has_cxx11_strings = true;
#else
constexpr bool has_cxx11_strings = false;
#endif
#if defined(BOOST_ASIO_HAS_THREADS)
constexpr bool has_threads = true;
#else
constexpr bool has_threads = false;
#endif
#if defined(BOOST_ASIO_USE_TS_EXECUTOR_AS_DEFAULT)
constexpr bool has_ts_executor = true;
#else
constexpr bool has_ts_executor = false;
#endif
#if defined(BOOST_ASIO_HAS_EPOLL)
constexpr bool has_epoll = true;
#else
constexpr bool has_epoll = false;
#endif
#if defined(BOOST_ASIO_ENABLE_HANDLER_TRACKING)
constexpr bool has_handler_tracking = true;
#else
constexpr bool has_handler_tracking = false;
#endif
#if !defined(BOOST_ASIO_NO_TYPEID)
constexpr bool has_typeid = true;
#else
constexpr bool has_typeid = false;
#endif
#if BOOST_ASIO_RECYCLING_ALLOCATOR_CACHE_SIZE > 2
constexpr int cache_size = BOOST_ASIO_RECYCLING_ALLOCATOR_CACHE_SIZE;
#else
constexpr int cache_size = 2; // Asio's default; a program with less stays inside the cache of muster's loops
#endif

template <int Number>
struct Value {};

// The library defines each for its own value only, so the linker's error names the flag and the cure.
// NOLINTBEGIN(readability-identifier-naming)
void build_program_and_muster_with_equal_GLIBCXX_DEBUG(Value<has_debug_containers>) noexcept;
void build_program_and_muster_with_equal_GLIBCXX_USE_CXX11_ABI(Value<has_cxx11_strings>) noexcept;
void build_program_and_muster_with_equal_BOOST_ASIO_DISABLE_THREADS(Value<has_threads>) noexcept;
void build_program_and_muster_with_equal_BOOST_ASIO_USE_TS_EXECUTOR_AS_DEFAULT(
    Value<has_ts_executor>) noexcept;
void
    build_program_and_muster_with_equal_BOOST_ASIO_RECYCLING_ALLOCATOR_CACHE_SIZE(Value<cache_size>) noexcept;
// NOLINTEND(readability-identifier-naming)

/// Makes the blocks that the library adds to Asio's caches fit a program with BOOST_ASIO_HAS_IO_URING.
void allocate_large_chunks() noexcept;

/// The flags that matter only if the library runs on the program's io_context.
struct OfIoContext {
    bool epoll;
    bool handler_tracking;
    bool type_ids;
};
/// Errors: not_supported, with the flag that differs.
result<void> check(OfIoContext program);

#if !defined(MUSTER_SKIP_FLAG_CHECK) && !defined(MUSTER_WRAPS_ASIO_CACHE) // not in muster's own build
/// Runs before the program's static objects. With default flags it needs no symbol of the library.
[[gnu::constructor(101)]] static void compare_with_library() noexcept {
    if (has_debug_containers) build_program_and_muster_with_equal_GLIBCXX_DEBUG({});
    if (!has_cxx11_strings) build_program_and_muster_with_equal_GLIBCXX_USE_CXX11_ABI({});
    if (!has_threads) build_program_and_muster_with_equal_BOOST_ASIO_DISABLE_THREADS({});
    if (has_ts_executor) build_program_and_muster_with_equal_BOOST_ASIO_USE_TS_EXECUTOR_AS_DEFAULT({});
    if (cache_size > 2) build_program_and_muster_with_equal_BOOST_ASIO_RECYCLING_ALLOCATOR_CACHE_SIZE({});
#ifdef BOOST_ASIO_HAS_IO_URING
    allocate_large_chunks();
#endif
}
#endif

} // namespace muster::net::detail::build_flags
