// SPDX-License-Identifier: Apache-2.0
// A hundred counters that are spread over the cluster. Each is on one node at a time, and moves with its
// count.
//
//   shards 127.0.0.1:2551
//   shards 127.0.0.1:2552 127.0.0.1:2551
//
// A line of input counts all that are here. The end of the input hands them to the others.
#include <array>
#include <boost/asio/use_future.hpp>
#include <iostream>
#include <muster/muster.hpp>
#include <muster/sharding/shard_group.hpp>

int main(int argc, char** argv) {
    const auto runtime = muster::make_runtime().value();
    auto node = muster::start_node(*runtime, "shards", argv[1], {argv + 2, argv + argc}).value();
    std::array<int, 100> counts{};
    const auto begin = [&](const muster::ShardStart& start) {
        counts[start.shard] = start.state.empty() ? 0 : std::stoi(start.state);
        std::cout << "begin " << start.shard << " at " << counts[start.shard] << std::endl;
    };
    const auto end = [&](std::size_t shard) { return std::to_string(counts[shard]); };
    const auto shards = muster::ShardGroup::start(node, {.name = "counters", .count = counts.size()},
                                                  {.begin = begin, .end = end})
                            .value();
    runtime->start_thread();
    for (std::string line; std::getline(std::cin, line);)
        node.call_after({},
                        [&] {
                            for (std::size_t i = 0; i < counts.size(); ++i) counts[i] += shards.runs(i);
                            std::cout << "counted" << std::endl;
                        })
            .detach();
    node.async_leave(boost::asio::use_future).wait();
}
