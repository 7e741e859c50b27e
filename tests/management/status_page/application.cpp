// SPDX-License-Identifier: Apache-2.0
/// A Service with entities and a singleton, for the test of the status page. It asks both all the time.
/// With a store it runs auctions instead, and takes commands on stdin.
#include <iostream>
#include <muster/config/service.hpp>
#include <muster/sharding/actors.hpp>
#include <muster/sharding/entities.hpp>
#include <muster/sharding/singleton.hpp>
#include <muster/store/open.hpp>
#include <thread>

using namespace std::chrono_literals;

namespace {

struct Account final : muster::Entity {
    void receive(const muster::Delivery& ask) override { ask.reply(muster::text("ok")); }
};

struct Bid {
    static constexpr auto manifest = "bid";
    using Reply = int;
    int ms = 0;
};
struct View {
    static constexpr auto manifest = "view";
    int blocks_ms = 0;
};
struct Close {
    static constexpr auto manifest = "close";
    bool is_due = false;
};
struct Auction : muster::DurableActor<Auction, Bid, View, Close> {
    int state = 0;

    boost::asio::awaitable<int> on(Bid bid) {
        if (bid.ms > 0) co_await sleep(std::chrono::milliseconds{bid.ms});
        co_return ++state;
    }
    void on(View view) const { std::this_thread::sleep_for(std::chrono::milliseconds{view.blocks_ms}); }
    void on(Close close) {
        if (close.is_due) throw std::runtime_error{"no such seller"};
        remind("closing", Close{true}, 100ms);
    }
};

int run_auctions(muster::config::Service& service, const std::string& location) {
    const auto auctions =
        muster::Actors<Auction>::start(
            service.node(), {.name = "auctions", .store = muster::open_entity_store(location).value()})
            .value();
    const std::jthread commands{[&auctions] {
        std::string command;
        std::string key;
        for (int number = 0; std::cin >> command >> key >> number;) {
            if (command == "bid") auctions.async_ask(key, Bid{number}, 2s, [](const muster::result<int>&) {});
            if (command == "close") static_cast<void>(auctions.tell(key, Close{}));
            // One blocking turn in a burst, where few turns are timed.
            for (int i = 0; command == "view" && i < 10'000; ++i) {
                const std::string lot = "lot-" + std::to_string(i);
                static_cast<void>(auctions.tell(lot, View{lot == key ? number : 0}));
            }
        }
    }};
    std::cout << R"({"event":"listening"})" << std::endl;
    return service.run();
}

} // namespace

int main(int argc, char** argv) {
    auto config = muster::config::load_or_exit(argc, argv);
    const std::string store = config.entity_store;
    auto service = muster::config::Service::start(std::move(config)).value();
    if (!store.empty()) return run_auctions(service, store);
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
