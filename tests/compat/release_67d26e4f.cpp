// SPDX-License-Identifier: Apache-2.0
// A program written against release 0.13.0, for what was new in it. Frozen: if it fails, fix the library.
//
//     release_67d26e4f                   uses the API
//     release_67d26e4f write LOCATION    fills a store; 0.13.0 wrote the saved rows this way
//     release_67d26e4f read LOCATION     checks such a store
#include "check.hpp"
#include <atomic>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/this_coro.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/asio/use_future.hpp>
#include <cstdlib>
#include <functional>
#include <future>
#include <muster/config/service.hpp>
#include <muster/node/event_reader.hpp>
#include <muster/node/typed.hpp>
#include <muster/sharding/actors.hpp>
#include <muster/sharding/topics.hpp>
#include <muster/store/open.hpp>
#include <thread>
#include <utility>
#include <vector>

using namespace muster;
using namespace std::chrono_literals;
namespace asio = boost::asio;
using asio::awaitable;
using asio::use_future;

namespace {

struct Double {
    int value = 0;
};
struct Negate {
    int value = 0;
};
struct Number {
    int value = 0;
};

} // namespace

template <>
inline constexpr bool muster::wire::use_serializer<Double> = true;
template <>
inline constexpr bool muster::wire::use_serializer<Negate> = true;
template <>
inline constexpr bool muster::wire::use_serializer<Number> = true;

namespace {

config::Config config_of(std::vector<std::string> arguments) {
    return std::get<config::Config>(config::load(
        {.release_defaults = "0.13"}, std::move(arguments),
        {"MUSTER_LISTEN=127.0.0.1:0", "MUSTER_MANAGEMENT_LISTEN=off", "MUSTER_LOG_LEVEL=error"}));
}

/// tests/compat/run limits the time.
void until(const std::function<bool()>& holds) {
    while (!holds()) std::this_thread::sleep_for(10ms);
}

awaitable<void> pause_for(std::chrono::milliseconds time) {
    const auto executor = co_await asio::this_coro::executor;
    asio::steady_timer timer{executor, time};
    co_await timer.async_wait(asio::use_awaitable);
}

struct RunningNode {
    explicit RunningNode(std::vector<std::string> arguments = {})
        : service(
              config::Service::start(config_of(std::move(arguments)), {.handles_signals = false}).value()) {}
    ~RunningNode() { stop(); }
    void stop() {
        service.stop();
        exit_code.wait();
    }
    Node& up() const {
        service.node().async_up(use_future).get().value();
        return service.node();
    }
    template <class T>
    T await(awaitable<T> work) const {
        return asio::co_spawn(service.runtime().executor(), std::move(work), use_future).get();
    }

    config::Service service;
    std::shared_future<int> exit_code = std::async(std::launch::async, [this] { return service.run(); });
};

// --- stored rows

struct Add {
    static constexpr auto manifest = "add";
    using Reply = long;
    long amount = 0;
};

struct Counter : DurableActor<Counter, Add> {
    long on(Add add) { return state.total += add.amount; }

    struct State {
        long total = 0;
    } state;
};

Actors<Counter> start_counters(Node& node, const std::string& type, const std::string& location) {
    return Actors<Counter>::start(node,
                                  {.name = type, .count = 4, .store = open_entity_store(location).value()})
        .value();
}

long add_to(const Actors<Counter>& counters, long amount) {
    return counters.async_ask("a", Add{amount}, 60s, use_future).get().value();
}

/// A cluster's first generation gets no last record, so the cluster first outlives a second one.
void write_last_record(const std::string& location) {
    RunningNode first;
    const auto left = start_counters(first.up(), "left", location);
    add_to(left, 1);
    {
        RunningNode second;
        const auto rival = start_counters(second.up(), "left", location);
        add_to(rival, 2);
        second.stop();
    }
    until([&] { return left.async_ask("a", Add{8}, 60s, use_future).get().has_value(); });
    first.stop();
}

/// Leaves a last record for the type "left", and a beat that names two members for the type "crashed".
void write_store(const std::string& location) {
    write_last_record(location);
    const RunningNode host;
    const RunningNode other{{"--seed", host.up().address().host_port()}};
    other.up();
    const auto crashed = start_counters(host.up(), "crashed", location);
    add_to(crashed, 20);
    std::this_thread::sleep_for(7s); // a beat
    std::_Exit(0);
}

void read_store(const std::string& location) {
    RunningNode running;
    const auto left = start_counters(running.up(), "left", location);
    const auto crashed = start_counters(running.up(), "crashed", location);
    check("a type whose last host has left goes on", add_to(left, 100) == 111);
    check("a type whose beat names two members goes on", add_to(crashed, 100) == 120);
    running.stop();
}

// --- coroutines

void untyped_handlers() {
    std::atomic<int> open{0};
    std::atomic<bool> may_end{false};
    const RunningNode running;
    Node& node = running.up();
    const auto echo = [&](const Delivery& ask) -> awaitable<void> {
        ++open;
        while (!may_end) co_await pause_for(1ms);
        static_cast<void>(ask.reply({.payload = ask.payload()}));
    };
    Registration exact = node.receive("/user/echo", echo, {.calls_max = 2}).value();
    const Registration prefix = node.co_receive_prefix("/user/echoes/", echo).value();

    const auto ask = [&](const char* path) {
        return node.async_ask(node.actor(path), text("a"), 60s, use_future);
    };
    std::future<result<Answer>> replies[] = {ask("/user/echo"), ask("/user/echo"), ask("/user/echo")};
    until([&] { return open >= 2; });
    std::this_thread::sleep_for(100ms);
    check("calls_max limits the open calls", open == 2);
    may_end = true;
    for (auto& reply : replies)
        check("a coroutine reads its Delivery after it has suspended",
              reply.get().value().payload.text() == "a");
    check("a coroutine handles a prefix", ask("/user/echoes/1").get().has_value());

    may_end = false;
    auto unanswered = ask("/user/echo");
    until([&] { return open == 5; });
    check("co_end_and_wait ends an open call", running.await(exact.co_end_and_wait()).has_value());
    check("the ask of that call fails", unanswered.get().error() == Errc::closed);
    check("a plain handler has one call at a time",
          node.receive("/user/plain", [](const Delivery& /*tell*/) {}, {.calls_max = 2}).error() ==
              Errc::invalid_argument);
}

void typed_handlers() {
    const RunningNode running;
    Node& node = running.up();
    const auto types = std::make_shared<wire::Codec>();
    types->add<Double>("double").value();
    types->add<Negate>("negate").value();
    types->add<Number>("number").value();
    TypedNode typed{node, types};

    const auto doubles = [](const Double& ask) -> awaitable<Number> {
        co_await pause_for(1ms);
        co_return Number{2 * ask.value};
    };
    const auto negates = [](const Negate& ask) { return Number{-ask.value}; };
    const Registration one = typed.receive<Double>("/user/one", doubles).value();
    Dispatcher::CoroutineHandler handler = typed.co_handler_for<Double, Negate>(doubles, negates).value();
    const Registration both = node.receive("/user/both", std::move(handler)).value();

    const auto ask = [&](const char* path, const auto& message) {
        return typed.async_ask<Number>(node.actor(path), message, 60s, use_future).get().value().value;
    };
    check("the value of a typed coroutine is its reply", ask("/user/one", Double{2}) == 4);
    check("co_handler_for takes coroutines and plain functions",
          ask("/user/both", Double{3}) == 6 && ask("/user/both", Negate{3}) == -3);
}

void subscribers() {
    std::atomic<int> received{0};
    const RunningNode running;
    Topics topics = Topics::start(running.up()).value();
    const auto count = [&](const Delivery& message) -> awaitable<void> {
        co_await pause_for(1ms);
        received += message.text() == "a";
    };
    const Topics::SharedMailbox mailbox =
        topics.make_mailbox("shared", {.executor = running.service.runtime().executor()}).value();
    const Registration alone = topics.subscribe("news", count).value();
    const Registration shared = mailbox.co_subscribe("news", count).value();
    topics.async_subscribed("news", 60s, use_future).get().value();
    topics.async_publish("news", text("a"), use_future).get().value();
    until([&] { return received >= 2; });
    check("coroutines subscribe, also behind a shared mailbox", received == 2);
}

awaitable<bool> is_next_member_up(const ClusterEventReader& events) {
    const auto event = co_await events.next();
    co_return event.has_value() && std::holds_alternative<MemberUp>(*event);
}

void event_reader() {
    RunningNode running;
    const ClusterEventReader events =
        running.up().events().read(EventCategory::Member, ClusterEventBus::InitialState::Events);
    check("a reader begins with the current state", running.await(is_next_member_up(events)));
    running.stop();
    result<ClusterEvent> event = events.async_next(use_future).get();
    while (event) event = events.async_next(use_future).get();
    check("a reader is closed after the last event of its node", event.error() == Errc::closed);
}

// --- settings

void defaults() {
    for (const char* const release : {"0.12", "0.13"}) {
        const RemoteAdapterConfig config = release_defaults(release).value();
        check(std::string{"the defaults of "} + release + " are accepted",
              config.transport.fair_queues && config.daemon.flush_on_leave);
    }
}

} // namespace

int main(int argc, char** argv) {
    try {
        if (argc > 2) {
            (std::string_view{argv[1]} == "write" ? write_store : read_store)(argv[2]);
            return 0;
        }
        untyped_handlers();
        typed_handlers();
        subscribers();
        event_reader();
        defaults();
    } catch (const std::exception& error) {
        std::cerr << error.what() << '\n';
        return 1;
    }
}
