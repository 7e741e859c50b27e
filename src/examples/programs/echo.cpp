// SPDX-License-Identifier: Apache-2.0
// An echo server on the sockets of the Runtime.
#include <boost/asio/co_spawn.hpp>
#include <muster/config/service.hpp>

boost::asio::awaitable<void> serve(muster::net::Runtime& runtime) {
    const auto echo = [](std::unique_ptr<muster::net::Connection> client) -> boost::asio::awaitable<void> {
        for (;;) {
            const muster::result<muster::Slice> bytes = co_await client->receive(); // at least one byte
            if (!bytes) co_return;
            const std::span parts{&*bytes, 1};
            const muster::result<void> sent = co_await client->send(parts);
            if (!sent) co_return;
        }
    };
    const auto listener = runtime.listen(muster::net::Endpoint::loopback_v4(7000), {}).value();
    for (;;) {
        auto client = co_await listener->accept();
        if (client) {
            co_spawn(runtime.executor(), echo(std::move(*client)), muster::log_uncaught);
            continue;
        }
        if (client.error() == muster::Errc::closed || client.error() == muster::Errc::cancelled) break;
        // A lack of descriptors or memory passes when clients leave.
        runtime.log().warning("echo.accept.failed", {}, {{"error", client.error().message()}});
        const muster::result<void> slept = co_await runtime.sleep_for(std::chrono::milliseconds{100});
        if (!slept) break;
    }
}

int main(int argc, char** argv) {
    const auto settings = muster::config::load_or_exit(argc, argv);
    return muster::config::run_service(settings, [](muster::config::Service& service) {
        co_spawn(service.runtime().executor(), serve(service.runtime()), muster::log_uncaught);
        return service.run();
    });
}
