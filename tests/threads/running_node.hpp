// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A node on loopback, with a thread for its Runtime.
#include <boost/asio/use_future.hpp>
#include <muster/net/asio_runtime.hpp>
#include <muster/node/remote_adapter.hpp>
#include <optional>

namespace muster::test {

struct RunningNode {
    /// Returns once the node is Up. Without a seed it bootstraps a cluster.
    explicit RunningNode(const RunningNode* seed = nullptr, std::size_t workers = 0,
                         TcpTransportOptions transport = {}) {
        net::RuntimeOptions options;
        options.log_sink = std::make_shared<MemoryLogSink>(1000);
        runtime = net::make_asio_runtime(std::move(options)).value();
        RemoteAdapterConfig config;
        config.transport = std::move(transport);
        config.transport.cluster_name = "threads";
        config.transport.listen_host = "127.0.0.1";
        config.transport.listen_port = 0;
        config.daemon.workers = workers;
        node.emplace(ClusterRemoteAdapter::start(*runtime, std::move(config)).value());
        runtime->start_thread();
        node->join(seed ? seed->node->address() : node->address());
        node->async_up(boost::asio::use_future).get().value();
    }

    std::unique_ptr<net::Runtime> runtime;
    std::optional<ClusterRemoteAdapter> node;
};

} // namespace muster::test
