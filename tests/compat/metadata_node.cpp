// SPDX-License-Identifier: Apache-2.0
/// A node for metadata_upgrade.py, which builds it against two releases. It updates its
/// metadata 50 times a second, and records "NAME OWNER NUMBER" for each state that it sees. At the end of
/// input it makes a last update with the number "last", and leaves.
///
///     metadata_node NAME PORT SEED_PORT JOURNAL
#include <atomic>
#include <boost/asio/use_future.hpp>
#include <cstdlib>
#include <fstream>
#include <iostream>
#include <muster/muster.hpp>
#include <string>
#include <thread>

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
    // Both releases must exchange and hash this form alike.
    config.daemon.cluster.app_version = muster::AppVersion::parse("v1.4.0-rc.1+build.7").value();
    if (const char* const count = std::getenv("IO_LOOPS")) config.transport.io_loops = std::stoul(count);
    config.daemon.metadata = {{"name", name}, {"number", "0"}};
    const auto runtime = muster::make_runtime().value();
    auto node = muster::ClusterRemoteAdapter::start(*runtime, config).value();

    const auto changes = node.on_metadata([&](const muster::MetadataChanged& event) {
        if (event.metadata.empty()) return;
        // One write, because all nodes append to one file.
        journal << name + ' ' + event.metadata.at("name") + ' ' + event.metadata.at("number") + '\n'
                << std::flush;
    });
    runtime->start_thread();

    std::atomic<bool> leaves{false};
    std::thread updater{[&] {
        for (int number = 1; !leaves && node.set_metadata({{"number", std::to_string(number)}}); ++number)
            std::this_thread::sleep_for(std::chrono::milliseconds{20});
    }};
    for (std::string line; std::getline(std::cin, line);) {
    }
    leaves = true;
    updater.join();
    node.set_metadata({{"number", "last"}}).value();
    return node.async_leave(boost::asio::use_future).get() ? 0 : 1;
}
