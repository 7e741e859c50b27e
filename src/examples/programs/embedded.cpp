// SPDX-License-Identifier: Apache-2.0
/// A server that keeps its own main(), event loop and signals, and runs a node on another thread. It tells
/// each client how many members are Up. Its port stays open while a downed node rejoins.
///
///     embedded --client-port 7001 --listen 127.0.0.1:2551
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/signal_set.hpp>
#include <boost/asio/write.hpp>
#include <muster/config/service.hpp>
#include <mutex>
#include <string>
#include <thread>

namespace asio = boost::asio;
namespace config = muster::config;
using asio::ip::tcp;

/// Lends the current node to the server's threads.
class Cluster {
public:
    /// Called once for each incarnation. Register handlers and start entities here.
    int run(config::Service& service) {
        lend(&service.node());
        const int code = service.run();
        lend(nullptr);
        return code;
    }
    std::string describe() {
        const std::scoped_lock lock{mutex_};
        if (node_ == nullptr) return "no node\n";
        return std::to_string(node_->snapshot().up_members().size()) + " members\n";
    }

private:
    void lend(muster::Node* node) {
        const std::scoped_lock lock{mutex_};
        node_ = node;
    }

    std::mutex mutex_;
    muster::Node* node_ = nullptr;
};

void serve(tcp::acceptor& acceptor, Cluster& cluster) {
    acceptor.async_accept([&](boost::system::error_code error, tcp::socket client) {
        if (!error) asio::write(client, asio::buffer(cluster.describe()), error);
        serve(acceptor, cluster);
    });
}

int main(int argc, char** argv) {
    std::uint16_t port = 7001;
    config::Program program;
    program.settings.add("client-port", config::integer(port, 1, 65535), "Port for clients.");
    const config::Config settings = config::load_or_exit(argc, argv, program);

    asio::io_context server;
    asio::signal_set signals{server, SIGINT, SIGTERM};
    tcp::acceptor acceptor{server, {asio::ip::address_v4::loopback(), port}};
    Cluster cluster;
    serve(acceptor, cluster);

    int code = 0;
    std::jthread node_thread{[&](std::stop_token stop) {
        const auto application = [&](config::Service& service) { return cluster.run(service); };
        code = config::run_service(settings, application, {.handles_signals = false, .stop_token = stop});
        server.stop(); // the node has left, cannot start, or was downed by an operator
    }};
    signals.async_wait([&](boost::system::error_code, int) { node_thread.request_stop(); });
    server.run();
    node_thread.join();
    return code;
}
