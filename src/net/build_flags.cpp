// SPDX-License-Identifier: Apache-2.0
#include <muster/net/build_flags.hpp>

#include <string>

namespace muster::net::detail::build_flags {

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
