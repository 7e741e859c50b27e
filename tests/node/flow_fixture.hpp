// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Three nodes with the default settings and a worker each, on links of 1 Gbit/s.
#include <gmock/gmock.h>
#include <muster/sim/world.hpp>

namespace muster::test {

class ThreeNodes : public testing::Test {
protected:
    ThreeNodes() {
        options.links.delay.min = options.links.delay.max = std::chrono::microseconds{200};
        options.links.bytes_per_second = 125'000'000;
        options.network.hash_payloads = false;
        options.config.daemon.workers = 1;
    }
    void start() {
        world.emplace(options).start_all();
        ASSERT_TRUE(world->run_until_agreed(std::chrono::seconds{60}));
    }
    Node& node(std::size_t index) { return *(*world)[index].node; }
    sim::Runtime& loop(std::size_t index) { return *(*world)[index].runtime; }
    sim::Runtime& worker(std::size_t index) { return dynamic_cast<sim::Runtime&>(*node(index).workers()[0]); }
    ActorAddress at(std::size_t index, std::string_view path) {
        return ActorAddress::of((*world)[index].address, path).value();
    }
    result<Answer> ask(std::size_t from, const ActorAddress& to, const Tell& question = {}) {
        std::optional<result<Answer>> answer;
        node(from).async_ask(to, question, std::chrono::seconds{5},
                             [&answer](result<Answer> given) { answer.emplace(std::move(given)); });
        world->run_until([&] { return answer.has_value(); }, std::chrono::seconds{10});
        return std::move(answer).value();
    }

    sim::WorldOptions options{.nodes = 3, .check = false};
    std::optional<sim::World> world;
};

} // namespace muster::test
