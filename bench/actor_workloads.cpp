// SPDX-License-Identifier: Apache-2.0
// Actor traffic between two members over loopback TCP, through the installed API only. Prints one JSON line.
//
//     actor_workloads api=actor actors=1000 backend=uring
//
// api=actor: node.tell(ActorAddress) into handlers. api=typed: a TypedNode with a registered type.
// api=route: a TellRoute into a sink. trace=1 adds a trace context. workers=N gives each handler a mailbox on
// one of N workers, and executor=1 on an io_context with one thread. nodes=N spreads the actors over N
// members on the receiver's loop. batch=N sends N tells with each call of a route.
// api=sink: api=route with ActorAddresses, into a sink that reads each path. There, incarnation=1 makes them
// with of_incarnation(), sender=1 calls Delivery::sender(), and temporary=1 makes a new sender for each tell.
// api=struct: a TypedNode with a struct that has a manifest. There, coroutine=1 makes handlers coroutines.
// await=1: a coroutine on the sender's loop awaits each async_tell. With api=actor, zero_copy=1 then sends a
// zero_copy_tell. With api=struct and coroutine=1, asks=1 awaits one async_ask at a time instead, and each
// handler returns its reply. Workload, Wiring and NodeSetup have the other options.
#include "actor_node.hpp"

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/use_future.hpp>
#include <boost/serialization/string.hpp>
#include <boost/serialization/vector.hpp>
#include <charconv>
#include <muster/node/typed.hpp>

namespace {

/// About 64 bytes when encoded.
struct Payment {
    static constexpr auto manifest = "payment";
    std::uint64_t id = 1;
    std::uint64_t cents = 1250;
    std::string note = "rent for the month of March, with heating and a garage";
};

} // namespace

/// The program is also built against baselines whose TypedNode needs a Codec.
constexpr bool needs_codec = !std::is_constructible_v<muster::TypedNode, muster::ClusterDaemonHandle&>;
template <>
inline constexpr bool muster::wire::use_serializer<Payment> = needs_codec;

namespace {

using namespace muster;
using namespace std::chrono_literals;
using bench::account_prefix;
using bench::client_prefix;
using bench::Message;
using bench::Meter;
using bench::NumberedPath;

constexpr std::string_view traceparent = "00-0123456789abcdef0123456789abcdef-0123456789abcdef-01";
/// With api=sink, however many recipients there are.
constexpr std::size_t sink_senders = 1000;

struct Setup : bench::NodeSetup {
    Setup(std::string_view name, const bench::Options& options)
        : NodeSetup(name, options), api(options.text("api", "actor")),
          traced(options.number("trace", 0) != 0), on_executor(options.number("executor", 0) != 0),
          nodes(bench::BoundedNumber{name, options}("nodes", 1, 1, Meter::nodes_max)),
          batch(bench::BoundedNumber{name, options}("batch", 1, 1, 1024)),
          names_incarnation(options.number("incarnation", 0) != 0),
          reads_sender(options.number("sender", 0) != 0),
          has_temporary_senders(options.number("temporary", 0) != 0), awaits(options.number("await", 0) != 0),
          is_zero_copy(options.number("zero_copy", 0) != 0),
          has_coroutine_handlers(options.number("coroutine", 0) != 0) {
        if (api != "actor" && api != "typed" && api != "struct" && api != "route" && api != "sink")
            bench::fail(program, "api: use actor, typed, struct, route or sink");
        if (api != "sink" && (names_incarnation || reads_sender || has_temporary_senders))
            bench::fail(program, "incarnation, sender and temporary need api=sink");
        if (api != "actor" && ((workload.asks != 0 && !awaits) || workload.rate != 0))
            bench::fail(program, "rate, and asks without await, need api=actor");
        if (api != "actor" && (workers != 0 || on_executor || work_seconds > 0 || nodes != 1))
            bench::fail(program, "workers, executor, work_ns and nodes need api=actor");
        if ((api == "typed" || api == "struct") &&
            (traced || workload.mixed || workload.payload != bench::Workload::payload_default))
            bench::fail(program, "trace, mixed and payload need api=actor or api=route");
        if (batch != 1 && (api != "route" || workload.actors != 1 || workload.mixed || in_flight_max != 0))
            bench::fail(program, "batch needs api=route and one actor, without mixed and in_flight");
        if (workers != 0 && on_executor) bench::fail(program, "use either workers or executor");
        if (workload.actors < nodes) bench::fail(program, "use at least as many actors as nodes");
        if (awaits && api != "actor" && api != "struct")
            bench::fail(program, "await needs api=actor or api=struct");
        if (awaits && (workload.rate != 0 || workload.threads != 1 || in_flight_max != 0))
            bench::fail(program, "use await without rate, threads and in_flight");
        if (awaits && workload.asks != 0 && (workload.asks != 1 || !has_coroutine_handlers))
            bench::fail(program, "await with asks needs asks=1 and coroutine=1");
        if (is_zero_copy && (!awaits || api != "actor" || traced))
            bench::fail(program, "zero_copy needs await=1 and api=actor, without trace");
        if (has_coroutine_handlers && api != "struct") bench::fail(program, "coroutine needs api=struct");
    }
    std::string api;
    bool traced;
    bool on_executor;
    std::size_t nodes; ///< actor i is on node i % nodes
    std::size_t batch; ///< tells of one call
    bool names_incarnation;
    bool reads_sender;
    bool has_temporary_senders;
    bool awaits;
    bool is_zero_copy;
    bool has_coroutine_handlers;
};

/// About 64 bytes when encoded.
struct Transfer {
    std::uint64_t id = 1;
    std::uint64_t cents = 1250;
    std::string note = "rent for the month of March";
    std::vector<std::uint32_t> tags{1, 2, 3, 4};

    template <class Archive>
    void serialize(Archive& archive, unsigned /*version*/) {
        archive& id& cents& note& tags;
    }
};

template <class Typed = TypedNode>
Typed make_typed(ClusterDaemonHandle& node, const Setup& setup) {
    if constexpr (std::is_constructible_v<Typed, ClusterDaemonHandle&>)
        if (setup.api != "typed") return Typed{node};
    auto codec = std::make_shared<wire::Codec>();
    codec->add<Transfer>("transfer").value();
    codec->add<Payment>(Payment::manifest).value();
    return Typed{node, codec};
}

/// The handler does not suspend. One that `replies` leaves the counting to the asker. This is a template
/// because the program is also built against baselines that refuse a coroutine.
template <class Typed, class Mailbox = MailboxOptions>
result<Registration> receive_in_coroutine(Typed& typed, const std::string& path, bench::Tally& tally,
                                          bool replies) {
    if constexpr (requires(Mailbox options) { options.calls_max; }) {
        const auto echo = [](const Payment& payment) -> boost::asio::awaitable<Payment> {
            co_return payment;
        };
        if (replies) return typed.template receive<Payment>(path, echo);
        return typed.template receive<Payment>(path,
                                               [&tally](const Payment&) -> boost::asio::awaitable<void> {
                                                   tally.add();
                                                   co_return;
                                               });
    } else {
        return Error{Errc::invalid_argument, "coroutine", "this library has no coroutine handlers"};
    }
}

class CountingSink final : public RemoteMessageSink {
public:
    explicit CountingSink(bench::Tally& tally) : tally_(tally) {}
    void deliver(std::string_view, std::string_view, const Slice&, std::optional<std::string_view>) override {
        tally_.add();
    }
    void deliver_batch(std::span<const ReceivedTell> tells) override { tally_.add(tells.size()); }

private:
    bench::Tally& tally_;
};

/// Reads what an actor system needs to find the recipient, and to reply.
class ReadingSink final : public RemoteMessageSink {
public:
    ReadingSink(const Setup& setup, bench::Tally& tally) : setup_(setup), tally_(tally) {}
    void deliver(std::string_view, std::string_view, const Slice&, std::optional<std::string_view>) override {
        bench::fail(setup_.program, "a tell arrived outside a batch");
    }
    void deliver_batch(std::span<const ReceivedTell> tells) override {
        for (const ReceivedTell& tell : tells) {
            const Delivery delivery = Delivery::of(tell);
            if (!delivery.path().starts_with(account_prefix) ||
                (setup_.reads_sender && delivery.sender().is_nobody()))
                bench::fail(setup_.program, "a tell has a wrong recipient or no sender");
        }
        tally_.add(tells.size());
    }

private:
    const Setup& setup_;
    bench::Tally& tally_;
};

/// The receiving members, which share one loop.
class Receiver {
public:
    Receiver(const Setup& setup, Meter& meter)
        : setup_(setup), meter_(meter), runtime_(setup.checked(make_runtime(setup.backend))) {
        std::shared_ptr<RemoteMessageSink> sink;
        if (setup.api == "route") sink = std::make_shared<CountingSink>(meter.tallies[0]);
        if (setup.api == "sink") sink = std::make_shared<ReadingSink>(setup, meter.tallies[0]);
        for (std::size_t i = 0; i < setup.nodes; ++i) {
            auto config = Setup::config({}, setup.wiring);
            if (i != 0) config.daemon.cluster.seed_nodes = {nodes_.front().address()};
            config.daemon.workers = setup.workers;
            nodes_.push_back(setup.checked(ClusterRemoteAdapter::start(*runtime_, std::move(config), sink)));
            meter.ports[i] = *nodes_.back().address().port;
        }
        if (!sink) register_handlers();
    }

    void run() {
        nodes_.front().join(nodes_.front().address()); // bootstraps the cluster
        for (auto& node : nodes_) {
            node.on_member_up([this] {
                if (++nodes_up_ == nodes_.size()) meter_.port = meter_.ports[0].load();
            });
        }
        const auto guard = boost::asio::make_work_guard(executor_);
        if (setup_.on_executor) std::thread{[this] { executor_.run(); }}.detach();
        run_timed(*runtime_, meter_);
    }

private:
    Dispatcher::Handler handler(bench::Tally& tally) const {
        if (setup_.workload.asks != 0) return [](const Delivery& ask) { ask.reply("ok", ask.payload()); };
        if (setup_.workload.rate == 0 && setup_.work_seconds == 0)
            return [&tally](const Delivery&) { tally.add(); };
        return [this, &tally](const Delivery& tell) {
            if (setup_.workload.rate != 0) meter_.sample_latency(tell.payload());
            if (setup_.work_seconds > 0) bench::spin_for(setup_.work_seconds);
            tally.add();
        };
    }

    void register_handlers() {
        TypedNode typed = make_typed(nodes_.front(), setup_);
        const auto receive = [&](std::size_t actor, const std::string& path) {
            auto& node = nodes_[actor % nodes_.size()];
            bench::Tally& tally = meter_.tallies[setup_.thread_of(actor)];
            if (setup_.api == "typed")
                return typed.receive<Transfer>(path, [&tally](const Transfer&) { tally.add(); });
            if (setup_.has_coroutine_handlers)
                return receive_in_coroutine(typed, path, tally, setup_.workload.asks != 0);
            if (setup_.api == "struct")
                return typed.receive<Payment>(path, [&tally](const Payment&) { tally.add(); });
            if (setup_.workers != 0)
                return node.receive(path, handler(tally), on_worker(setup_.thread_of(actor)));
            if (setup_.on_executor)
                return node.receive(path, handler(tally), {.executor = executor_.get_executor()});
            return node.receive(path, handler(tally));
        };
        NumberedPath account{account_prefix};
        double slowest = 0;
        for (std::size_t i = 0; i < setup_.workload.actors; ++i) {
            const std::string path{account.of(i)};
            const double begin = bench::seconds_now();
            setup_.checked(receive(i, path)).detach();
            slowest = std::max(slowest, bench::seconds_now() - begin);
        }
        meter_.receive_seconds_max = slowest;
    }

    const Setup& setup_;
    Meter& meter_;
    boost::asio::io_context executor_{1};
    const std::unique_ptr<net::Runtime> runtime_;
    std::vector<ClusterRemoteAdapter> nodes_;
    std::size_t nodes_up_ = 0;
};

/// The sending member.
class Sender {
public:
    Sender(const Setup& setup, Meter& meter)
        : setup_(setup), meter_(meter), peer_(bench::loopback_node(meter.port)),
          runtime_(setup.checked(make_runtime(setup.backend))),
          node_(setup.checked(ClusterRemoteAdapter::start(*runtime_, Setup::config(peer_, setup.wiring)))),
          asks_(setup.workload, 0) {
        if (setup.traced) model_.trace_context = payload_of(traceparent);
        if (setup.api == "route" || setup.api == "sink") return;
        std::vector<Address> peers;
        for (std::size_t i = 0; i < setup.nodes; ++i) peers.push_back(bench::loopback_node(meter.ports[i]));
        accounts_ = setup.addresses(peers, account_prefix);
        clients_ = setup.addresses(std::array{node_.address()}, client_prefix);
    }

    [[noreturn]] void run() {
        runtime_->start_thread();
        node_.async_up(boost::asio::use_future).get().value();
        if (setup_.api == "sink") make_sink_addresses();
        if (setup_.awaits && setup_.workload.asks != 0)
            co_spawn(runtime_->executor(), await_asks(), boost::asio::use_future).get();
        if (setup_.awaits) await_tells();
        if (setup_.workload.asks != 0) {
            runtime_->post([this] {
                for (std::size_t i = 0; i < setup_.workload.asks; ++i) ask(i % setup_.nodes);
            });
        }
        std::vector<std::thread> threads;
        for (std::size_t i = 0; setup_.workload.asks == 0 && i < setup_.workload.threads; ++i)
            threads.emplace_back([this, i] { tell_forever(i); });
        for (;;) pause();
    }

private:
    /// Each reply starts the next ask to the same peer.
    void ask(std::size_t peer) {
        const Message message = asks_.next();
        Tell tell = model_;
        tell.payload = message.payload;
        const ActorAddress& to = accounts_[actor_near(message.recipient, peer)];
        node_.async_ask(to, tell, 20s, [this, peer](const result<Answer>& reply) {
            if (!reply) bench::fail(setup_.program, reply.error().message());
            meter_.tallies[0].add();
            ask(peer);
        });
    }

    /// The neighbour of `actor` that is on `peer`.
    std::size_t actor_near(std::size_t actor, std::size_t peer) const {
        if (setup_.nodes == 1) return actor;
        const std::size_t neighbour = actor - actor % setup_.nodes + peer;
        return neighbour < accounts_.size() ? neighbour : peer;
    }

    ActorAddress address_on(const UniqueAddress& node, std::string_view path) const {
        return setup_.checked(setup_.names_incarnation ? ActorAddress::of_incarnation(node, path)
                                                       : ActorAddress::of(node.address(), path));
    }

    /// After the join, which makes the peer's uid known.
    void make_sink_addresses() {
        const UniqueAddress peer = node_.snapshot().find(peer_)->unique_address();
        NumberedPath account{account_prefix};
        NumberedPath client{client_prefix};
        for (std::size_t i = 0; i < setup_.workload.actors; ++i)
            accounts_.push_back(address_on(peer, account.of(i)));
        for (std::size_t i = 0; i < sink_senders; ++i)
            clients_.push_back(address_on(node_.unique_address(), client.of(i)));
    }

    [[noreturn]] void tell_sink_forever(std::uint64_t seed) {
        const TellRoute route = node_.route(peer_);
        const UniqueAddress self = node_.unique_address();
        Tell tell = model_;
        std::array<char, 64> path{};
        char* const digits = fmt::format_to(path.data(), "{}{}/", client_prefix, seed);
        std::uint64_t spawned = 0;
        ActorAddress temporary;
        bench::tell_forever(setup_, meter_, seed, [&](const Message& message) {
            if (setup_.has_temporary_senders) {
                char* const end = std::to_chars(digits, path.data() + path.size(), ++spawned).ptr;
                temporary = address_on(self, {path.data(), end});
            }
            tell.target_path = accounts_[message.recipient].path();
            tell.sender_path =
                (setup_.has_temporary_senders ? temporary : clients_[message.sender % sink_senders]).text();
            tell.payload = message.payload;
            return route.tell(tell);
        });
    }

    void tell_forever(std::uint64_t seed) {
        if (setup_.api == "sink") tell_sink_forever(seed);
        Tell tell = model_;
        if (setup_.api == "route") {
            const TellRoute route = node_.route(peer_);
            NumberedPath account{account_prefix};
            NumberedPath client{node_.address().to_string() + std::string{client_prefix}};
            if (setup_.batch != 1) tell_batches_forever(route, account.of(0), client.of(0));
            bench::tell_forever(setup_, meter_, seed, [&](const Message& message) {
                tell.target_path = account.of(message.recipient);
                tell.sender_path = client.of(message.sender);
                tell.payload = message.payload;
                return route.tell(tell);
            });
        }
        if (setup_.api == "typed") tell_value_forever(Transfer{}, seed);
        if (setup_.api == "struct") tell_value_forever(Payment{}, seed);
        bench::tell_forever(setup_, meter_, seed, [&](const Message& message) {
            tell.sender_path = clients_[message.sender].text();
            tell.payload = message.payload;
            return node_.tell(accounts_[message.recipient], tell);
        });
    }

    template <class Value>
    [[noreturn]] void tell_value_forever(const Value& value, std::uint64_t seed) {
        const TypedNode typed = make_typed(node_, setup_);
        bench::tell_forever(setup_, meter_, seed, [&](const Message& message) {
            const auto told = typed.try_tell(accounts_[message.recipient], value, clients_[message.sender]);
            if (told) return TellResult::Queued;
            if (told.error() != Errc::limit_reached) bench::fail(setup_.program, told.error().message());
            return TellResult::Full;
        });
    }

    /// Never returns.
    boost::asio::awaitable<void> await_asks() {
        TypedNode typed = make_typed(node_, setup_);
        Payment payment;
        for (bench::Traffic traffic{setup_.workload, 0};; ++payment.id) {
            const ActorAddress& to = accounts_[traffic.next().recipient];
            const auto reply = co_await typed.async_ask<Payment>(to, payment, 2s, boost::asio::use_awaitable);
            if (!reply) bench::fail(setup_.program, reply.error().message());
            if (reply->id != payment.id) bench::fail(setup_.program, "a reply belongs to another ask");
            meter_.tallies[0].add();
        }
    }

    /// Never returns.
    void await_tells() {
        using boost::asio::use_awaitable;
        const TypedNode typed = make_typed(node_, setup_);
        const Payment payment;
        const auto buffer = std::make_shared<const std::vector<std::byte>>(
            std::max(setup_.workload.payload, bench::Traffic::mixed_bytes_max));
        const auto send_struct = [&](const Message& message) {
            return typed.async_tell(accounts_[message.recipient], payment, clients_[message.sender],
                                    use_awaitable);
        };
        const auto send_shared = [&](const Message& message) {
            Tell tell =
                zero_copy_tell(model_.manifest, buffer, std::span{*buffer}.first(message.payload.size()));
            tell.sender_path = clients_[message.sender].text();
            return node_.async_tell(accounts_[message.recipient], tell, use_awaitable);
        };
        Tell borrowing = model_;
        const auto send_borrowed = [&](const Message& message) {
            borrowing.sender_path = clients_[message.sender].text();
            borrowing.payload = message.payload;
            return node_.async_tell(accounts_[message.recipient], borrowing, use_awaitable);
        };
        auto sending = setup_.api == "struct" ? await_forever(send_struct)
                       : setup_.is_zero_copy  ? await_forever(send_shared)
                                              : await_forever(send_borrowed);
        co_spawn(runtime_->executor(), std::move(sending), boost::asio::use_future).get();
    }

    template <class Send>
    boost::asio::awaitable<void> await_forever(Send send) const {
        for (bench::Traffic traffic{setup_.workload, 0};;) {
            const Message message = traffic.next();
            const result<void> told = co_await send(message);
            if (!told) bench::fail(setup_.program, told.error().message());
        }
    }

    [[noreturn]] void tell_batches_forever(const TellRoute& route, std::string_view to,
                                           std::string_view from) {
        const std::vector<std::byte> payload(setup_.workload.payload);
        Tell tell = model_;
        tell.target_path = to;
        tell.sender_path = from;
        tell.payload = payload;
        const std::vector<Tell> batch(setup_.batch, tell);
        std::span<const Tell> rest;
        bench::tell_forever(setup_, meter_, 0, [&](const Message&) {
            if (rest.empty()) rest = batch;
            const TellBatchResult told = route.tell_batch(rest);
            rest = rest.subspan(told.queued);
            return rest.empty() ? TellResult::Queued : told.last;
        });
    }

    const Setup& setup_;
    Meter& meter_;
    const Address peer_;
    const std::unique_ptr<net::Runtime> runtime_;
    ClusterRemoteAdapter node_;
    bench::Traffic asks_;
    Tell model_{.manifest = "transfer"};
    std::vector<ActorAddress> accounts_;
    std::vector<ActorAddress> clients_;
};

} // namespace

int main(int argc, char** argv) {
    constexpr std::string_view program = "actor_workloads";
    const Setup setup{program, bench::Options{program, argc, argv}};
    bench::measure(
        program, setup.workload, [&](Meter& meter) { Receiver(setup, meter).run(); },
        [&](Meter& meter) { Sender(setup, meter).run(); });
}
