// SPDX-License-Identifier: Apache-2.0
// Gives a coroutine to the callbacks that refuse one. coroutines.py expects one error for each.
// Without WITH_COROUTINES they are plain functions, and the file compiles.
#include "net/loop_context.hpp"
#include <boost/asio/bind_executor.hpp>
#include <muster/cluster/sbr/lease.hpp>
#include <muster/config/service.hpp>
#include <muster/net/spawn_blocking.hpp>
#include <muster/node/as_error_code.hpp>
#include <muster/node/services.hpp>
#include <muster/node/typed.hpp>
#include <muster/sharding/actors.hpp>
#include <muster/sharding/singleton.hpp>
#include <muster/sharding/topics.hpp>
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

void subscribers(ClusterEventBus& events) {
    constexpr EventCategory members = EventCategory::Member;
    (void)events.subscribe(COROUTINE(const ClusterEvent&));
    (void)events.subscribe(members, COROUTINE(const auto&));
    (void)events.subscribe(members, COROUTINE(const ClusterEvent&), ClusterEventBus::InitialState::Events);
    (void)events.subscribe(members, COROUTINE(const CurrentClusterState&), [](const ClusterEvent&) {});
    const auto on_snapshot = [](const CurrentClusterState&) {};
    (void)events.subscribe(members, on_snapshot, COROUTINE(const ClusterEvent&));
}

void callbacks(Node& node, const ActorAddress& to) {
    (void)node.watch(to, COROUTINE(ActorFate));
    (void)node.watch(to, COROUTINE(ActorFate, std::string_view));
    (void)node.watch_node({}, COROUTINE(NodeFate));
    (void)node.call_after(patience, COROUTINE());
    (void)node.on_metadata(COROUTINE(const MetadataChanged&));
    (void)node.on_session_ended(COROUTINE(const SessionEnd&));
    node.on_member_up(COROUTINE());
    node.on_member_removed(COROUTINE());
    node.on_started(COROUTINE(result<void>));
    node.on_stopped(COROUTINE(ShutdownReason));
    node.on_removals_settled(COROUTINE());
    (void)node.route(to.node()).when_room({}, COROUTINE());
}

void handlers(Node& node, const Topics::SharedMailbox& mailbox) {
    (void)node.receive_prefix("/", COROUTINE(const Delivery&));
    (void)node.dispatcher().make_mailbox("a", COROUTINE(const Delivery&), {});
    node.dispatcher().on_dead_letter(COROUTINE(const Delivery&));
    (void)mailbox.subscribe("a", COROUTINE(const Delivery&));
}

void hooks(SingletonHost& singleton, config::ServiceOptions& service, ShutdownTask& task, Lease& lease) {
    singleton.begin = COROUTINE(ShardStart);
    singleton.receive = COROUTINE(const Delivery&);
    service.on_reloaded = COROUTINE(const std::string&);
    task = COROUTINE(UniqueFunction<void()>);
    lease.acquire(COROUTINE(LeaseAnswer));
}

void posts(const NodeServices& node, net::Runtime& runtime, net::LoopContext& loop, sim::World& world) {
    node.post(COROUTINE());
    world.after(patience, COROUTINE());
    runtime.post(COROUTINE());
    loop.post(COROUTINE());
}

void completions(Node& node, const ActorAddress& to, const boost::asio::any_io_executor& executor) {
    node.async_up(COROUTINE(result<void>));
    spawn_blocking(
        executor, +[] {}, COROUTINE(std::exception_ptr));
    node.async_leave(COROUTINE(result<void>));
    node.async_tell(to, {}, COROUTINE(result<void>));
    node.async_ask(to, {}, patience, COROUTINE(result<Answer>));
    node.async_ask(to, {}, patience, boost::asio::bind_executor(executor, COROUTINE(result<Answer>)));
    node.async_ask(to, {}, patience, as_error_code(COROUTINE(boost::system::error_code, Answer)));
    node.async_ask_members("/a", {}, patience, COROUTINE(result<MemberReplies<Answer>>));
    node.async_up(as_error_code(COROUTINE(boost::system::error_code)));
}

void typed_completions(TypedNode& node, const ActorAddress& to, const ActorsRef<Broker>& brokers,
                       const TopicSubscription<Quote>& quotes) {
    node.async_ask<int>(to, 1, patience, COROUTINE(result<int>));
    brokers.async_ask("a", Quote{}, patience, COROUTINE(result<int>));
    quotes.async_next(patience, COROUTINE(result<Quote>));
}

} // namespace muster::refused
