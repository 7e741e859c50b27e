// SPDX-License-Identifier: Apache-2.0
// Actor traffic between two members over loopback TCP, through the installed API only. Prints one JSON line.
//
//     actor_workloads api=actor actors=1000 backend=uring
//
// api=actor: node.tell(ActorAddress) into handlers. workers=N gives each handler a mailbox on one of N
// workers. nodes=N spreads the actors over N members on the receiver's loop.
// api=struct: a TypedNode with a struct that has a manifest. There, coroutine=1 makes handlers coroutines,
// and suspend=1 makes each call of them suspend once.
// await=1: a coroutine on the sender's loop awaits each async_tell. With api=actor, zero_copy=1 then sends a
// zero_copy_tell. With api=struct, asks=N makes N coroutines await one async_ask at a time instead, and each
// handler returns its reply.
// members=N: tell_members to N processes, each time when all have the previous tell. A message is one copy,
// and the receiver's figures are those of the first process. Workload, Wiring and NodeSetup have the other
// options.
#include "actor_node.hpp"
#include "steps.hpp"

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/use_future.hpp>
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

struct Setup : bench::NodeSetup {
    Setup(std::string_view name, const bench::Options& options)
        : NodeSetup(name, options), api(options.text("api", "actor")),
          nodes(bench::BoundedNumber{name, options}("nodes", 1, 1, Meter::nodes_max)),
          members(bench::BoundedNumber{name, options}("members", 0, 0, Meter::threads_max)),
          awaits(options.number("await", 0) != 0), is_zero_copy(options.number("zero_copy", 0) != 0),
          has_coroutine_handlers(options.number("coroutine", 0) != 0),
          suspends(options.number("suspend", 0) != 0) {
        if (api != "actor" && api != "struct") bench::fail(program, "api: use actor or struct");
        if (api == "struct" && (!awaits || workers != 0 || work_seconds > 0 || nodes != 1))
            bench::fail(program, "use api=struct with await=1, and without workers, work_ns and nodes");
        if (api == "struct" && (workload.mixed || workload.payload != bench::Workload::payload_default))
            bench::fail(program, "mixed and payload need api=actor");
        if (workload.actors < nodes) bench::fail(program, "use at least as many actors as nodes");
        if (awaits && (workload.rate != 0 || workload.threads != 1 || in_flight_max != 0))
            bench::fail(program, "use await without rate, threads and in_flight");
        if (awaits && workload.asks != 0 && api != "struct")
            bench::fail(program, "await with asks needs api=struct");
        if (members != 0 && (awaits || workload.asks != 0 || workload.actors != 1 || workers != 0))
            bench::fail(program, "use members without await, asks, actors and workers");
        if (is_zero_copy && (!awaits || api != "actor"))
            bench::fail(program, "zero_copy needs await=1 and api=actor");
        if (has_coroutine_handlers && api != "struct") bench::fail(program, "coroutine needs api=struct");
        if (suspends && (!has_coroutine_handlers || workload.asks != 0))
            bench::fail(program, "use suspend with coroutine=1, and without asks");
    }

    std::string api;
    std::size_t nodes; ///< actor i is on node i % nodes
    std::size_t members;
    bool awaits;
    bool is_zero_copy;
    bool has_coroutine_handlers;
    bool suspends;
};

template <class Typed = TypedNode>
Typed make_typed(ClusterDaemonHandle& node) {
    if constexpr (needs_codec) {
        auto codec = std::make_shared<wire::Codec>();
        codec->add<Payment>(Payment::manifest).value();
        return Typed{node, codec};
    } else {
        return Typed{node};
    }
}

/// A handler that replies leaves the counting to the asker.
result<Registration> receive_in_coroutine(const Setup& setup, TypedNode& typed, const std::string& path,
                                          bench::Tally& tally) {
    using boost::asio::awaitable;
    const auto echo = [](const Payment& payment) -> awaitable<Payment> { co_return payment; };
    const auto count = [&tally](const Payment&) -> awaitable<void> {
        tally.add();
        co_return;
    };
    const auto suspend_and_count = [&tally](const Payment&) -> awaitable<void> {
        const auto executor = co_await boost::asio::this_coro::executor;
        co_await boost::asio::post(executor, boost::asio::use_awaitable);
        tally.add();
    };
    if (setup.workload.asks != 0) return typed.receive<Payment>(path, echo);
    if (setup.suspends) return typed.receive<Payment>(path, suspend_and_count);
    return typed.receive<Payment>(path, count);
}

/// The receiving members, which share one loop.
class Receiver {
public:
    Receiver(const Setup& setup, Meter& meter)
        : setup_(setup), meter_(meter), runtime_(setup.checked(make_runtime(setup.backend))) {
        for (std::size_t i = 0; i < setup.nodes; ++i) {
            auto config = Setup::config({}, setup.wiring);
            if (i != 0) config.daemon.cluster.seed_nodes = {nodes_.front().address()};
            config.daemon.workers = setup.workers;
            nodes_.push_back(setup.checked(ClusterRemoteAdapter::start(*runtime_, std::move(config))));
            meter.ports[i] = *nodes_.back().address().port;
        }
        register_handlers();
    }

    void run() {
        nodes_.front().join(nodes_.front().address()); // bootstraps the cluster
        for (auto& node : nodes_) {
            node.on_member_up([this] {
                if (++nodes_up_ == nodes_.size()) meter_.port = meter_.ports[0].load();
            });
        }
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
        TypedNode typed = make_typed(nodes_.front());
        const auto receive = [&](std::size_t actor, const std::string& path) {
            auto& node = nodes_[actor % nodes_.size()];
            bench::Tally& tally = meter_.tallies[setup_.thread_of(actor)];
            if (setup_.has_coroutine_handlers) return receive_in_coroutine(setup_, typed, path, tally);
            if (setup_.api == "struct" && setup_.workload.asks != 0)
                return typed.receive<Payment>(path, [](const Payment& payment) { return payment; });
            if (setup_.api == "struct")
                return typed.receive<Payment>(path, [&tally](const Payment&) { tally.add(); });
            if (setup_.workers != 0)
                return node.receive(path, handler(tally), on_worker(setup_.thread_of(actor)));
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
    const std::unique_ptr<net::Runtime> runtime_;
    std::vector<ClusterRemoteAdapter> nodes_;
    std::size_t nodes_up_ = 0;
};

constexpr const char* member_path = "/user/news";

/// Runs the first receiver of tell_members, and forks the others.
void run_members(const Setup& setup, Meter& meter, bench::Countdown& arrivals) {
    const auto run = [&](std::size_t index) {
        while (index != 0 && meter.port == 0) usleep(1000);
        const auto runtime = setup.checked(make_runtime(setup.backend));
        auto node = setup.checked(ClusterRemoteAdapter::start(*runtime, Setup::config({}, setup.wiring)));
        const auto count = [&](const Delivery&) {
            meter.tallies[index].add();
            arrivals.finish_one();
        };
        setup.checked(node.receive(member_path, count)).detach();
        node.join(index == 0 ? node.address() : bench::loopback_node(meter.port));
        if (index == 0) node.on_member_up([&] { meter.port = meter.ports[0] = *node.address().port; });
        runtime->run();
    };
    bench::Processes others{setup.program};
    for (std::size_t index = 1; index < setup.members; ++index)
        others.fork_one([&] {
            prctl(PR_SET_PDEATHSIG, SIGKILL);
            run(index);
        });
    run(0);
}

/// The sending member.
class Sender {
public:
    Sender(const Setup& setup, Meter& meter)
        : setup_(setup), meter_(meter), peer_(bench::loopback_node(meter.port)),
          runtime_(setup.checked(make_runtime(setup.backend))),
          node_(setup.checked(ClusterRemoteAdapter::start(*runtime_, Setup::config(peer_, setup.wiring)))),
          asks_(setup.workload, 0) {
        std::vector<Address> peers;
        for (std::size_t i = 0; i < setup.nodes; ++i) peers.push_back(bench::loopback_node(meter.ports[i]));
        accounts_ = setup.addresses(peers, account_prefix);
        clients_ = setup.addresses(std::array{node_.address()}, client_prefix);
    }

    [[noreturn]] void run(bench::Countdown& arrivals) {
        runtime_->start_thread();
        node_.async_up(boost::asio::use_future).get().value();
        if (setup_.members != 0) tell_members_forever(arrivals);
        if (setup_.awaits && setup_.workload.asks != 0) {
            std::vector<std::future<void>> askers;
            for (std::size_t i = 0; i < setup_.workload.asks; ++i)
                askers.push_back(co_spawn(runtime_->executor(), await_asks(), boost::asio::use_future));
            askers.front().get();
        }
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

    [[noreturn]] void tell_forever(std::uint64_t seed) {
        Tell tell = model_;
        bench::tell_forever(setup_, meter_, seed, [&](const Message& message) {
            tell.sender_path = clients_[message.sender].text();
            tell.payload = message.payload;
            return node_.tell(accounts_[message.recipient], tell);
        });
    }

    [[noreturn]] void tell_members_forever(bench::Countdown& arrivals) {
        setup_.checked(node_.receive(member_path, [](const Delivery&) {})).detach(); // it tells itself, too
        while (node_.snapshot().available_members().size() <= setup_.members) usleep(1000);
        runtime_->post([this] { meter_.traced_thread = gettid(); });
        model_.payload = asks_.next().payload;
        const auto tell_all = [this] {
            if (node_.tell_members(member_path, model_) != setup_.members + 1)
                bench::fail(setup_.program, "a tell to a member was refused");
        };
        for (;;) {
            arrivals.add(setup_.members - 1);
            arrivals.run(1, [&](std::uint64_t) { runtime_->post(tell_all); });
        }
    }

    /// Never returns.
    boost::asio::awaitable<void> await_asks() {
        TypedNode typed = make_typed(node_);
        for (Payment payment;;) {
            payment.id = ++asked_;
            const ActorAddress& to = accounts_[asks_.next().recipient];
            const auto reply = co_await typed.async_ask<Payment>(to, payment, 2s, boost::asio::use_awaitable);
            if (!reply) bench::fail(setup_.program, reply.error().message());
            if (reply->id != payment.id) bench::fail(setup_.program, "a reply belongs to another ask");
            meter_.tallies[0].add();
        }
    }

    /// Never returns.
    void await_tells() {
        using boost::asio::use_awaitable;
        const TypedNode typed = make_typed(node_);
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

    const Setup& setup_;
    Meter& meter_;
    const Address peer_;
    const std::unique_ptr<net::Runtime> runtime_;
    ClusterRemoteAdapter node_;
    bench::Traffic asks_;
    std::uint64_t asked_ = 0;
    Tell model_{.manifest = "transfer"};
    std::vector<ActorAddress> accounts_;
    std::vector<ActorAddress> clients_;
};

} // namespace

int main(int argc, char** argv) {
    constexpr std::string_view program = "actor_workloads";
    const Setup setup{program, bench::Options{program, argc, argv}};
    auto& arrivals = bench::shared_by_all<bench::Countdown>(program);
    const auto receive = [&](Meter& meter) {
        if (setup.members != 0) return run_members(setup, meter, arrivals);
        Receiver(setup, meter).run();
    };
    bench::measure(program, setup.workload, receive,
                   [&](Meter& meter) { Sender(setup, meter).run(arrivals); });
}
