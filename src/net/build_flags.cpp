// SPDX-License-Identifier: Apache-2.0
#include <muster/net/build_flags.hpp>

#include <string>

namespace muster::net::detail::build_flags {

void build_program_and_muster_with_equal_GLIBCXX_DEBUG(Value<has_debug_containers>) noexcept {}
void build_program_and_muster_with_equal_GLIBCXX_USE_CXX11_ABI(Value<has_cxx11_strings>) noexcept {}
void build_program_and_muster_with_equal_BOOST_ASIO_DISABLE_THREADS(Value<has_threads>) noexcept {}
void build_program_and_muster_with_equal_BOOST_ASIO_USE_TS_EXECUTOR_AS_DEFAULT(
    Value<has_ts_executor>) noexcept {}
void build_program_and_muster_with_equal_BOOST_ASIO_RECYCLING_ALLOCATOR_CACHE_SIZE(
    Value<cache_size>) noexcept {}

void allocate_large_chunks() noexcept { program_has_large_chunks = true; }

result<void> check(OfIoContext program) {
    const auto refusal = [](const std::string& flag) {
        return Error{Errc::not_supported, "an io_context of a program that differs from libmuster in " + flag,
                     "build both with the same flags, or call make_runtime() without an io_context"};
    };
    if (program.epoll != has_epoll) return refusal("BOOST_ASIO_DISABLE_EPOLL");
    if (program.handler_tracking != has_handler_tracking)
        return refusal("BOOST_ASIO_ENABLE_HANDLER_TRACKING");
    if (program.type_ids != has_typeid) return refusal("BOOST_ASIO_NO_TYPEID (-fno-rtti)");
    return {};
}

} // namespace muster::net::detail::build_flags
