// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A node on its own thread, and the keys of numbered entities.
#include <boost/asio/use_future.hpp>
#include <muster/sharding/actors.hpp>

#include "actor_node.hpp"

namespace muster::bench {

/// A timeout that no sound run reaches.
inline constexpr std::chrono::milliseconds patience = std::chrono::seconds{100};

/// Up once it is constructed. Without `seed_port` it bootstraps a cluster.
struct RunningNode {
    explicit RunningNode(std::size_t workers, std::uint16_t seed_port = 0,
                         std::unique_ptr<net::Runtime> loop = muster::make_runtime().value(),
                         Wiring wiring = {})
        : runtime(std::move(loop)), node(Node::start(*runtime, config(workers, wiring)).value()) {
        node.join(seed_port == 0 ? node.address() : loopback_node(seed_port));
        runtime->start_thread();
        node.async_up(boost::asio::use_future).get().value();
    }
    static RemoteAdapterConfig config(std::size_t workers, Wiring wiring = {}) {
        RemoteAdapterConfig config = NodeSetup::config({}, wiring);
        config.daemon.workers = workers;
        return config;
    }

    const std::unique_ptr<net::Runtime> runtime;
    Node node;
};

inline std::size_t shards_running(const ShardGroup& group, std::size_t shards) {
    std::size_t count = 0;
    for (std::size_t shard = 0; shard < shards; ++shard) count += group.runs(shard) ? 1U : 0U;
    return count;
}

class NumberKey {
public:
    explicit NumberKey(std::uint64_t number) : digits_(number) {}
    operator std::string_view() const { return {digits_.data(), digits_.size()}; }

private:
    fmt::format_int digits_;
};

} // namespace muster::bench
