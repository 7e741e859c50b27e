// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Compares a program's compiler flags and Boost version with those of libmuster. Both sides share Asio's
/// objects, so a difference in their layout can crash the program (shared-library.md, Compiler flags).
/// Programs need not include this header.
#include <boost/asio/detail/thread_info_base.hpp>
#include <boost/version.hpp>
#include <muster/error.hpp>
#include <muster/log.hpp>

namespace muster::net::detail::build_flags {

// Not inline: each translation unit has its own values.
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

#if defined(BOOST_ASIO_HAS_IO_URING) && !defined(MUSTER_WRAPS_ASIO_CACHE) // not in muster's own build
/// Runs before the program's static objects, which may start a Runtime.
[[gnu::constructor(101)]] static void report_large_chunks() noexcept { allocate_large_chunks(); }
#endif

/// Writes one line to stderr, once, if the BOOST_VERSION of `program` has another minor version than the
/// library's. Weak, so that a program that uses only headers still links without the library.
[[gnu::weak]] void compare_boost_version(int program) noexcept;

#if !defined(MUSTER_WRAPS_ASIO_CACHE)
/// Runs before the program's static objects, whose first use of Asio may already crash.
[[gnu::constructor(101)]] static void report_boost_version() noexcept {
    if (&compare_boost_version != nullptr) compare_boost_version(BOOST_VERSION);
}
#endif

// Some programs work with the following two flags, so they are not refused. A message, unlike #warning,
// passes -Werror.
void note_disabled_threads() noexcept;
void note_cache_size(int blocks) noexcept;
/// Logs node.build_flag.unsafe for each noted flag that the library lacks.
void warn_of_unsafe(Logger& log);

#if defined(BOOST_ASIO_DISABLE_THREADS) && !defined(MUSTER_WRAPS_ASIO_CACHE)
#pragma message("muster: build without BOOST_ASIO_DISABLE_THREADS, or Asio's timers and sockets crash")
[[gnu::constructor(101)]] static void report_disabled_threads() noexcept { note_disabled_threads(); }
#endif
#if defined(BOOST_ASIO_RECYCLING_ALLOCATOR_CACHE_SIZE) && BOOST_ASIO_RECYCLING_ALLOCATOR_CACHE_SIZE != 2 &&  \
    !defined(MUSTER_WRAPS_ASIO_CACHE)
#pragma message(                                                                                             \
        "muster: unless libmuster has the same BOOST_ASIO_RECYCLING_ALLOCATOR_CACHE_SIZE, it can crash")
[[gnu::constructor(101)]] static void report_cache_size() noexcept {
    note_cache_size(BOOST_ASIO_RECYCLING_ALLOCATOR_CACHE_SIZE);
}
#endif

} // namespace muster::net::detail::build_flags

namespace muster::detail {

#if defined(__SANITIZE_ADDRESS__)
inline constexpr bool has_address_sanitizer = true;
#elif defined(__has_feature)
inline constexpr bool has_address_sanitizer = __has_feature(address_sanitizer);
#else
inline constexpr bool has_address_sanitizer = false;
#endif

} // namespace muster::detail
