// SPDX-License-Identifier: Apache-2.0
/// Shares coroutines, handlers and Asio services with libmuster. `run` compiles it with other flags than the
/// library. With an argument, the Runtime is hosted by an io_context.
#include <boost/asio/co_spawn.hpp> // before muster's headers, which must not depend on coming first
#include <boost/asio/io_context.hpp>
#include <boost/asio/recycling_allocator.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <cstdio>
#include <malloc.h>
#include <muster/runtime.hpp>
#include <stdexcept>

namespace {

namespace asio = boost::asio;
using muster::net::Runtime;
using muster::net::Task;

/// Each post leaves a block that the library has allocated in the cache of this thread.
Task<> reuse_blocks_of_the_library(Runtime& runtime) {
    for (std::size_t size = 8; size <= 512; size += 8) {
        for (int posts = 0; posts < 8; ++posts) runtime.post([] {});
        co_await asio::post(runtime.executor(), asio::use_awaitable);

        asio::recycling_allocator<char> allocator;
        char* const blocks[] = {allocator.allocate(size), allocator.allocate(size)};
        for (char* const block : blocks) {
            if (malloc_usable_size(block) <= size) throw std::runtime_error{"a recycled block is too small"};
            asio::detail::thread_info_base::deallocate(nullptr, block, size); // bypasses the cache
        }
    }
}

Task<> exchange(Runtime& runtime) {
    co_await reuse_blocks_of_the_library(runtime);

    const auto listener = runtime.listen(muster::net::Endpoint::parse("127.0.0.1", 0).value(), {}).value();
    const muster::net::ConnectOptions options;
    asio::steady_timer timer{runtime.executor()};
    for (int round = 0; round < 20; ++round) {
        const auto client = co_await runtime.connect(listener->local(), options);
        const auto server = co_await listener->accept();
        client.value()->close(muster::net::Close::Graceful);
        const auto end = co_await server.value()->receive();
        if (end || end.error() != muster::Errc::end_of_stream) throw std::runtime_error{"no end of stream"};
        timer.expires_after(std::chrono::milliseconds{1});
        co_await timer.async_wait(asio::use_awaitable);
    }
}

} // namespace

int main(int argc, char**) try {
    asio::io_context context;
    const auto runtime = argc > 1 ? muster::make_runtime(context) : muster::make_runtime().value();
    asio::co_spawn(runtime->executor(), exchange(*runtime), [&](const std::exception_ptr& error) {
        if (error) std::rethrow_exception(error);
        std::puts("works");
        runtime->stop();
        context.stop();
    });
    runtime->run();
    context.run();
} catch (const std::exception& error) {
    std::puts(error.what());
    return 1;
}
