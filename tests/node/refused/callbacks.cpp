// SPDX-License-Identifier: Apache-2.0
// Gives a coroutine to every callback that would drop it. coroutines.py expects one error for each.
// Without WITH_COROUTINES they are plain functions, and the file compiles.
#include <boost/asio/bind_executor.hpp>
#include <muster/config/service.hpp>
#include <muster/net/loop_context.hpp>
#include <muster/node/as_error_code.hpp>
#include <muster/node/ownership_lease.hpp>
#include <muster/node/services.hpp>
#include <muster/node/shards.hpp>
#include <muster/sharding/actors.hpp>
#include <muster/sharding/memory_entity_store.hpp>
#include <muster/sharding/typed.hpp>
#include <muster/sim/faults.hpp>
#include <muster/sim/world.hpp>

namespace muster::refused {

#ifdef WITH_COROUTINES
using Returned = boost::asio::awaitable<void>;
#else
using Returned = void;
#endif
// Each use has a type of its own, and so its own error.
#define COROUTINE(...) [](__VA_ARGS__) -> Returned { return Returned(); }

struct Quote {
    static constexpr auto manifest = "quote";
    using Reply = int;
    int price = 0;
};
struct Broker : Actor<Broker, Quote> {
    int on(Quote quote);
};
constexpr std::chrono::seconds patience{1};

void handlers(Node& node, Topics& topics) {
    (void)node.receive("/a", COROUTINE(const Delivery&));
    (void)node.receive("/a", COROUTINE(const Delivery&), on_worker());
    (void)node.receive_prefix("/a/", COROUTINE(const Delivery&));
    (void)node.dispatcher().receive("/a", COROUTINE(const auto&));
    (void)node.dispatcher().make_mailbox("a", COROUTINE(const Delivery&), on_worker());
    node.dispatcher().on_dead_letter(COROUTINE(const Delivery&));
    (void)topics.subscribe("a", COROUTINE(const Delivery&));
    (void)topics.subscribe("a", COROUTINE(const Delivery&), on_worker());
    const Dispatcher::Handler named = COROUTINE(const Delivery&);
}

void callbacks(Node& node, const ActorAddress& to) {
    (void)node.on_metadata(COROUTINE(const MetadataChanged&));
    (void)node.on_session_ended(COROUTINE(const SessionEnd&));
    (void)node.watch_node(node.unique_address(), COROUTINE(NodeFate));
    (void)node.watch(to, COROUTINE(ActorFate));
    (void)node.watch(to, COROUTINE(ActorFate, std::string_view));
    (void)node.call_after(patience, COROUTINE());
    node.on_member_up(COROUTINE());
    node.on_member_removed(COROUTINE());
    node.on_started(COROUTINE(result<void>));
    node.on_stopped(COROUTINE(ShutdownReason));
    node.on_removals_settled(COROUTINE());
    node.add_shutdown_task(ShutdownPhase::ServiceStop, "a", COROUTINE(UniqueFunction<void()>));
    (void)node.route(to.node()).when_room({}, COROUTINE());
    node.route(to.node()).teller()->tell_in_place({}, 1, COROUTINE(std::span<std::byte>));
}

void events(ClusterEventBus& bus) {
    (void)bus.subscribe(COROUTINE(const ClusterEvent&));
    (void)bus.subscribe(EventCategory::Domain, COROUTINE(const CurrentClusterState&), [](const auto&) {});
    bus.on_member_up(COROUTINE());
    bus.on_member_removed(COROUTINE());
    ClusterEventBus::Options options;
    options.executor = COROUTINE(std::function<void()>);
    options.on_failure = COROUTINE(std::exception_ptr);
}

void services(const OwnershipLease& lease, const NodeServices& node, net::Runtime& runtime,
              net::LoopContext& loop) {
    (void)lease.on_change(COROUTINE(bool));
    (void)lease.raise_epoch(0, COROUTINE(OwnershipLease::Epoch));
    (void)lease.take_over(0, COROUTINE(OwnershipLease::Epoch));
    (void)node.call_after(patience, COROUTINE());
    node.with_runtime(COROUTINE(net::Runtime&));
    runtime.post(COROUTINE());
    loop.post(COROUTINE());
}

void fields(DaemonConfig& daemon, config::ServiceOptions& service, management::HealthCheck& check) {
    daemon.observer = COROUTINE(const std::shared_ptr<const MembershipState>&);
    service.on_reloaded = COROUTINE(const std::string&);
    check.run = COROUTINE(UniqueFunction<void(bool)>);
    const ShardWork work{.begin = COROUTINE(std::size_t, std::string), .end = {}};
    ShardHost shards{.begin = COROUTINE(ShardStart)};
    shards.receive = COROUTINE(std::size_t, std::string_view, const Delivery&);
    SingletonHost singleton{.begin = COROUTINE(ShardStart)};
    singleton.receive = COROUTINE(const Delivery&);
}

void simulation(sim::WorldOptions& options, sim::World& world, sim::Network& network) {
    options.configure = COROUTINE(std::size_t, RemoteAdapterConfig&);
    world.after(patience, COROUTINE());
    network.on_trace(COROUTINE(const sim::TraceEvent&));
    network.on_turn(COROUTINE(sim::Runtime&));
}

void completions(Node& node, const ActorAddress& to, const boost::asio::any_io_executor& executor) {
    node.async_up(COROUTINE(result<void>));
    node.async_leave(COROUTINE(result<void>));
    node.async_tell(to, {}, COROUTINE(result<void>));
    node.async_ask(to, {}, patience, COROUTINE(result<Answer>));
    node.async_ask(to, {}, patience, boost::asio::bind_executor(executor, COROUTINE(result<Answer>)));
    node.async_ask(to, {}, patience, as_error_code(COROUTINE(boost::system::error_code, Answer)));
    node.async_up(as_error_code(COROUTINE(boost::system::error_code)));
}

void typed_completions(TypedNode& node, const ActorAddress& to, const ActorsRef<Broker>& brokers,
                       const TopicSubscription<Quote>& quotes) {
    node.async_ask<int>(to, 1, patience, COROUTINE(result<int>));
    brokers.async_ask("a", Quote{}, patience, COROUTINE(result<int>));
    quotes.async_next(patience, COROUTINE(result<Quote>));
}

} // namespace muster::refused
