// SPDX-License-Identifier: Apache-2.0
// CAF actors in two processes, connected by muster.
//
//   calculator 2551         publishes a calculator, and runs until a client stops it
//   calculator 2552 2551    joins the first process, adds two numbers there, and stops the calculator
#include "bridge.hpp"
#include <boost/asio/use_future.hpp>
#include <caf/all.hpp>
#include <charconv>
#include <iostream>
#include <muster/node/remote_adapter.hpp>
#include <muster/runtime.hpp>

namespace {

using namespace std::chrono_literals;

caf::behavior calculator() {
    return {[](int a, int b) { return a + b; }};
}

int serve(caf::actor_system& system, caf_bridge::Bridge& bridge) {
    if (bridge.publish("calculator", system.spawn(calculator))) return 1;
    std::cout << "published" << std::endl;
    system.await_all_actors_done();
    return 0;
}

int calculate(caf::actor_system& system, caf_bridge::Bridge& bridge, const muster::Address& server) {
    const auto print = [&](const caf::error& error) { std::cout << system.render(error) << std::endl; };
    const auto remote = bridge.lookup(server, "calculator");
    if (!remote) {
        print(remote.error());
        return 1;
    }
    // From here on nothing is specific to muster.
    const caf::scoped_actor self{system};
    self->monitor(*remote);
    self->request(*remote, 10s, 2, 3)
        .receive([](int sum) { std::cout << "2 + 3 = " << sum << std::endl; }, print);
    self->send_exit(*remote, caf::exit_reason::user_shutdown);
    self->receive([&](const caf::down_msg& down) { print(down.reason); });
    return 0;
}

/// 0 if `text` is not a port.
std::uint16_t port_of(std::string_view text) {
    std::uint16_t port = 0;
    const char* const end = text.data() + text.size();
    return std::from_chars(text.data(), end, port).ptr == end ? port : 0;
}

int run(std::uint16_t port, std::uint16_t server_port) {
    const auto server = muster::Address::remote("akka.tcp", "calculator", "127.0.0.1", server_port);
    muster::RemoteAdapterConfig node_config;
    node_config.transport.cluster_name = server.system;
    node_config.transport.listen_host = "127.0.0.1";
    node_config.transport.listen_port = port;
    node_config.daemon.cluster.seed_nodes = {server};

    const auto runtime = muster::make_runtime().value();
    const auto bridge = std::make_shared<caf_bridge::Bridge>();
    auto node = muster::ClusterRemoteAdapter::start(*runtime, node_config, bridge).value();
    runtime->start_thread();
    node.async_up(boost::asio::use_future).get().value();

    int status = 0;
    {
        caf::actor_system_config config;
        bridge->install(config, node).value();
        caf::actor_system system{config};
        status = port == server_port ? serve(system, *bridge) : calculate(system, *bridge, server);
    }
    node.async_leave(boost::asio::use_future).wait();
    return status;
}

} // namespace

int main(int argc, char** argv) {
    if (argc < 2 || argc > 3 || port_of(argv[1]) == 0 || port_of(argv[argc - 1]) == 0) {
        std::cerr << "usage: calculator PORT [SERVER_PORT], with ports from 1 to 65535\n";
        return 2;
    }
    try {
        return run(port_of(argv[1]), port_of(argv[argc - 1]));
    } catch (const muster::ErrorException& error) {
        std::cerr << "calculator: " << error.what() << '\n';
        return 1;
    }
}
