// SPDX-License-Identifier: Apache-2.0
/// A Service with entities and a singleton, for the test of the status page. It asks both all the time.
#include <iostream>
#include <muster/config/service.hpp>
#include <muster/sharding/entities.hpp>
#include <muster/sharding/singleton.hpp>

using namespace std::chrono_literals;

namespace {

struct Account final : muster::Entity {
    void receive(const muster::Delivery& ask) override { ask.reply(muster::text("ok")); }
};

} // namespace

int main(int argc, char** argv) {
    auto service = muster::config::Service::start_or_exit(muster::config::load_or_exit(argc, argv));
    auto& node = service.node();
    const auto create = [](const muster::EntityStart&) { return std::make_unique<Account>(); };
    const auto accounts = muster::Entities::start(node, {.name = "accounts"}, {.create = create}).value();
    const muster::SingletonHost host{.begin = [](const muster::ShardStart&) {},
                                     .end = [] { return std::string{}; },
                                     .receive = [](const muster::Delivery& ask) { ask.reply({}); }};
    const auto scheduler = muster::Singleton::start(node, {.name = "scheduler"}, host).value();

    int number = 0;
    std::function<void()> ask = [&] {
        const auto ignore = [](const muster::result<muster::Answer>&) {};
        accounts.async_ask(std::to_string(++number % 1000), {}, 1s, ignore);
        scheduler.async_ask({}, 1s, ignore);
        node.call_after(50ms, ask).detach();
    };
    node.on_member_up(ask);
    std::cout << R"({"event":"listening","shard":)" << accounts.group().shard_of("a&b ü") << '}' << std::endl;
    return service.run();
}
