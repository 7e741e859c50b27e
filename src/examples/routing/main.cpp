// SPDX-License-Identifier: Apache-2.0
// One process of the routing service (README.md). `routing --help` lists the settings.
#include "provider.hpp"
#include "router.hpp"
#include "server.hpp"
#include <boost/asio/thread_pool.hpp>
#include <future>
#include <muster/config/service.hpp>

namespace routing {
namespace {

namespace config = muster::config;

struct Options {
    std::string host = "127.0.0.1";
    std::uint16_t port = 7000;
    milliseconds hedge_after = 250ms;
};

config::Program describe(Options& options) {
    config::Program program{.defaults = {{"cluster", "routing"}}};
    program.settings.add("serve", config::host_port(options.host, options.port),
                         "IP address and port for clients.");
    program.settings.add("hedge-after", config::duration(options.hedge_after),
                         "Time without a reply after which a job also goes to a second provider.");
    return program;
}

/// The server's access to one node. Each request shares it, so it ends after the last of them.
struct Backend {
    Backend(muster::Node& node, milliseconds hedge_after) : router(node, "primes", hedge_after) {}
    ~Backend() {
        if (resume_shutdown) resume_shutdown();
        released.set_value();
    }

    Router router;
    muster::UniqueFunction<void()> resume_shutdown;
    std::promise<void> released;
};

std::string text_of(const Reply& reply) {
    return reply ? std::string{reply->payload.text()} : "error: " + reply.error().message();
}

asio::awaitable<std::string> handle(std::shared_ptr<Backend> backend, std::string line) {
    if (!backend) co_return "error: this node is starting or stopping";
    if (line != "survey") {
        const Reply reply = co_await backend->router.run(line, 4s);
        co_return text_of(reply);
    }
    const std::vector<Reply> replies = co_await backend->router.survey(line, 1s);
    std::string text = "jobs done";
    for (const Reply& reply : replies)
        text += "; " + (reply ? reply->from.address().host_port() + " " : "") + text_of(reply);
    co_return text;
}

int run(config::Config settings, const Options& options) {
    std::shared_ptr<Backend> current; // used on the server's thread; null while no node takes jobs
    Server server{{asio::ip::make_address(options.host), options.port},
                  [&current](std::string line) { return handle(current, std::move(line)); }};
    asio::thread_pool pool{1};

    const auto drain = [&](muster::UniqueFunction<void()> done) {
        post(server.executor(), [&current, done = std::move(done)]() mutable {
            if (current) std::exchange(current, nullptr)->resume_shutdown = std::move(done);
        });
    };
    return config::run_service(std::move(settings), [&](config::Service& service) {
        Provider provider{service.node(), pool.get_executor()};
        auto backend = std::make_shared<Backend>(service.node(), options.hedge_after);
        const std::future<void> released = backend->released.get_future();
        post(server.executor(), [&current, backend = std::move(backend)] { current = backend; });
        service.node().add_shutdown_task(muster::ShutdownPhase::ServiceRequestsDone, "jobs", drain);

        const int exit_code = service.run();
        drain({});       // if the node has ended without its shutdown tasks
        released.wait(); // the node is destroyed when this function returns
        return exit_code;
    });
}

} // namespace
} // namespace routing

int main(int argc, char** argv) try {
    routing::Options options;
    auto settings = muster::config::load_or_exit(argc, argv, routing::describe(options));
    return routing::run(std::move(settings), options);
} catch (const std::exception& error) {
    std::cerr << "routing: " << error.what() << '\n';
    return static_cast<int>(muster::config::ExitCode::CannotStart);
}
