// SPDX-License-Identifier: Apache-2.0
/// A node with Shards for shards_upgrade.py, which builds it against 0.6.0 and against this tree. A shard's
/// state is the number of its begins. It prints "begin|end SHARD NUMBER NAME", and leaves at the end of
/// input.
///
///     shards_node NAME PORT SEED_PORT
#include "io_loops.hpp"
#include <array>
#include <boost/asio/use_future.hpp>
#include <iostream>
#include <muster/muster.hpp>
#include <string>

int main(int argc, char** argv) {
    if (argc != 4) return 2;
    const std::string name = argv[1];
    muster::RemoteAdapterConfig config;
    config.transport.cluster_name = "upgrade";
    config.transport.listen_port = static_cast<std::uint16_t>(std::stoi(argv[2]));
    config.daemon.cluster.seed_nodes = {muster::Address::remote(
        "akka.tcp", "upgrade", "127.0.0.1", static_cast<std::uint16_t>(std::stoi(argv[3])))};
    config.daemon.sbr.emplace();
    set_io_loops_from_environment(config.transport);
    const auto runtime = muster::make_runtime().value();
    auto node = muster::ClusterRemoteAdapter::start(*runtime, config).value();

    std::array<int, 100> begins{};
    const auto print = [&](const std::string& what, std::size_t shard) {
        // One write, because all nodes append to one file.
        std::cout << what + ' ' + std::to_string(shard) + ' ' + std::to_string(begins[shard]) + ' ' + name +
                         '\n'
                  << std::flush;
    };
    const auto begin = [&](std::size_t shard, const std::string& state) {
        begins[shard] = state.empty() ? 1 : std::stoi(state) + 1;
        print("begin", shard);
    };
    const auto end = [&](std::size_t shard) {
        print("end", shard);
        return std::to_string(begins[shard]);
    };
    const auto shards = muster::Shards::start(node, "counters", begins.size(), {begin, end}).value();
    runtime->start_thread();
    for (std::string line; std::getline(std::cin, line);) {
    }
    return node.async_leave(boost::asio::use_future).get() ? 0 : 1;
}
