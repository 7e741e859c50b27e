// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Compares a program's compiler flags with those of libmuster, where they change a layout that both share
/// (shared-library.md, Compiler flags). Programs need not include it.
#include <boost/asio/detail/thread_info_base.hpp>
#include <muster/error.hpp>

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

} // namespace muster::net::detail::build_flags
