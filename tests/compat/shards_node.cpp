// SPDX-License-Identifier: Apache-2.0
/// A node with Shards for shards_upgrade.py, which builds it against two releases. A shard's
/// state is the number of its begins. It records "begin|end SHARD NUMBER NAME", and leaves at the end of
/// input.
///
///     shards_node NAME PORT SEED_PORT JOURNAL
#include <array>
#include <boost/asio/use_future.hpp>
#include <cstdlib>
#include <fstream>
#include <iostream>
#include <muster/muster.hpp>
#include <string>

int main(int argc, char** argv) {
    if (argc != 5) return 2;
    const std::string name = argv[1];
    std::ofstream journal{argv[4], std::ios::app};
    muster::RemoteAdapterConfig config;
    config.transport.cluster_name = "upgrade";
    config.transport.listen_port = static_cast<std::uint16_t>(std::stoi(argv[2]));
    config.daemon.cluster.seed_nodes = {muster::Address::remote(
        "akka.tcp", "upgrade", "127.0.0.1", static_cast<std::uint16_t>(std::stoi(argv[3])))};
    config.daemon.sbr.emplace();
    if (const char* const count = std::getenv("IO_LOOPS")) config.transport.io_loops = std::stoul(count);
    const auto runtime = muster::make_runtime().value();
    auto node = muster::ClusterRemoteAdapter::start(*runtime, config).value();

    std::array<int, 100> begins{};
    const auto print = [&](const std::string& what, std::size_t shard) {
        // One write, because all nodes append to one file.
        journal << what + ' ' + std::to_string(shard) + ' ' + std::to_string(begins[shard]) + ' ' + name +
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
