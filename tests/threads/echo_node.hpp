// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A node on loopback whose Runtime the test runs as it likes.
#include <boost/asio/use_future.hpp>
#include <muster/node/remote_adapter.hpp>
#include <muster/runtime.hpp>
#include <string>

namespace muster::test {

inline std::unique_ptr<net::Runtime> silent_runtime(Backend backend) {
    net::RuntimeOptions options;
    options.log_sink = std::make_shared<MemoryLogSink>(1000);
    return make_runtime(backend, std::move(options)).value();
}

inline Address echo_address(int port) {
    return Address::parse("akka.tcp://echo@127.0.0.1:" + std::to_string(port)).value();
}

/// Replies at /user/echo, on its worker if it has one. With a `seed_port` of 0 it bootstraps a cluster.
inline Node start_echo_node(net::Runtime& runtime, std::size_t workers = 0, int seed_port = 0) {
    RemoteAdapterConfig config;
    config.transport.cluster_name = "echo";
    config.transport.listen_host = "127.0.0.1";
    config.transport.listen_port = 0;
    config.daemon.workers = workers;
    Node node = Node::start(runtime, std::move(config)).value();
    const auto echo = [](const Delivery& request) { request.reply(text("ok")); };
    node.receive("/user/echo", echo, on_worker()).value().detach();
    node.join(seed_port == 0 ? node.address() : echo_address(seed_port));
    return node;
}

inline int port_of(const Node& node) { return node.address().port.value_or(0); }

/// Whether the node at `port` replies to each of `count` asks of 64 KiB. Another thread runs `asker`.
inline bool echoes(Node& asker, int port, int count = 1) {
    const ActorAddress echo = ActorAddress::of(echo_address(port), "/user/echo").value();
    const std::string payload(std::size_t{64} * 1024, 'x');
    for (int asked = 0; asked < count; ++asked)
        if (!asker.async_ask(echo, text(payload), std::chrono::seconds{20}, boost::asio::use_future).get())
            return false;
    return true;
}

} // namespace muster::test
