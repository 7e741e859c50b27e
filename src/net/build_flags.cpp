// SPDX-License-Identifier: Apache-2.0
#include <muster/net/build_flags.hpp>

#include <atomic>
#include <cstdio>
#include <string>

namespace muster::net::detail::build_flags {
namespace {

std::atomic<bool> program_has_no_threads{false};
std::atomic<bool> program_has_other_cache_size{false};
std::atomic<bool> host_has_other_type_ids{false};
std::atomic<bool> program_has_other_boost{false};

} // namespace

// No log exists yet, and a log's thread would not write the line before a crash.
void compare_boost_version(int program) noexcept {
    constexpr int library = BOOST_VERSION;
    if (program / 100 == library / 100 || program_has_other_boost.exchange(true)) return;
    static_cast<void>(
        std::fprintf(stderr,
                     "muster: this program was compiled with Boost %d.%d, but libmuster with Boost %d.%d; "
                     "build both with the same Boost, or the program can crash\n",
                     program / 100'000, program / 100 % 1000, library / 100'000, library / 100 % 1000));
}

void note_disabled_threads() noexcept { program_has_no_threads = true; }

void note_cache_size(int blocks) noexcept {
    if (blocks != BOOST_ASIO_RECYCLING_ALLOCATOR_CACHE_SIZE) program_has_other_cache_size = true;
}

void warn_of_unsafe(Logger& log) {
    const auto warn = [&log](const char* flag, const char* advice) {
        log.warning("node.build_flag.unsafe", {}, {{"flag", flag}, {"advice", advice}});
    };
    if (program_has_no_threads)
        warn("BOOST_ASIO_DISABLE_THREADS",
             "build without it: Asio's timers and sockets crash on muster's loops");
    if (program_has_other_cache_size)
        warn("BOOST_ASIO_RECYCLING_ALLOCATOR_CACHE_SIZE",
             "build the program and muster with the same value: asynchronous calls can corrupt memory");
    if (host_has_other_type_ids)
        warn("BOOST_ASIO_NO_TYPEID", "build both with the same flags, or call make_runtime() without an "
                                     "io_context: the node can hang");
}

void allocate_large_chunks() noexcept { program_has_large_chunks = true; }

result<void> check(OfIoContext program) {
    const auto refusal = [](const std::string& flag) {
        return Error{Errc::not_supported, "an io_context of a program that differs from libmuster in " + flag,
                     "build both with the same flags, or call make_runtime() without an io_context"};
    };
    if (program.epoll != has_epoll) return refusal("BOOST_ASIO_DISABLE_EPOLL");
    if (program.handler_tracking != has_handler_tracking)
        return refusal("BOOST_ASIO_ENABLE_HANDLER_TRACKING");
    if (program.type_ids != has_typeid) host_has_other_type_ids = true; // some such programs work
    return {};
}

} // namespace muster::net::detail::build_flags
