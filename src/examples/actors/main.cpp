// SPDX-License-Identifier: Apache-2.0
/// Runs one pipeline through each other member that comes Up, and prints how it has ended.
#include "pipeline.hpp"
#include "system.hpp"
#include <boost/asio/thread_pool.hpp>
#include <cstdio>
#include <muster/config/service.hpp>

namespace actors {
namespace {

namespace config = muster::config;

void start_pipeline(System& system, const muster::UniqueAddress& peer, Load load) {
    const Report print = [name = peer.address().host_port()](std::size_t counted,
                                                             const std::string& outcome) {
        std::printf("%zu items through %s: %s\n", counted, name.c_str(), outcome.c_str());
        std::fflush(stdout);
    };
    const ActorAddress mappers = ActorAddress::of_incarnation(peer, mappers_path).value();
    const auto spawned = system.spawn(std::make_unique<Counter>(mappers, load, print));
    if (!spawned) print(0, spawned.error().message());
}

muster::SubscriptionHandle start_application(muster::Node& node, System& system, Load load) {
    system.spawn(std::make_unique<Mappers>(), mappers_path).value();
    const auto on_event = [&node, &system, load](const muster::ClusterEvent& event) {
        const auto* const up = std::get_if<muster::MemberUp>(&event);
        if (up && up->member.address() != node.address())
            start_pipeline(system, up->member.unique_address(), load);
    };
    return node.events().subscribe(muster::EventCategory::Member, on_event);
}

int run(config::Config settings, std::size_t threads, Load load) {
    const auto sink = std::make_shared<Sink>();
    const auto incarnation = [&](config::Service& service) {
        boost::asio::thread_pool pool{threads};
        System system{service.node(), *sink, pool.get_executor()};
        const auto application = start_application(service.node(), system, load);

        const int exit_code = service.run();
        pool.stop();
        pool.join(); // the node is destroyed when this function returns
        return exit_code;
    };
    return config::run_service(std::move(settings), incarnation, {.sink = sink});
}

} // namespace
} // namespace actors

int main(int argc, char** argv) {
    namespace config = muster::config;
    actors::Load load;
    std::size_t threads = 2;
    config::Program program{.defaults = {{"cluster", "actors"}}};
    program.settings.add("items", config::integer(load.items), "Items in each pipeline.");
    program.settings.add("item-bytes", config::size(load.item_bytes, 0, 1 << 20), "Size of an item.");
    program.settings.add("actor-threads", config::integer(threads, 1, 256), "Threads that run the actors.");
    auto settings = config::load_or_exit(argc, argv, program);
    return actors::run(std::move(settings), threads, load);
}
