// SPDX-License-Identifier: Apache-2.0
// Actor traffic between two members over loopback TCP, through the installed API only. Prints one JSON line.
//
//     actor_workloads api=actor actors=1000 backend=uring
//
// api=actor: node.tell(ActorAddress) into handlers. api=typed: the same through a TypedNode.
// api=route: a TellRoute into a sink. trace=1 adds a trace context. Workload has the other options.
#include "actor_meter.hpp"

#include <boost/asio/use_future.hpp>
#include <boost/serialization/string.hpp>
#include <boost/serialization/vector.hpp>
#include <muster/muster.hpp>
#include <muster/node/typed.hpp>

namespace {

using namespace muster;
using namespace std::chrono_literals;
using bench::Message;
using bench::Meter;
using bench::NumberedPath;

constexpr std::string_view program = "actor_workloads";
constexpr std::string_view account_prefix = "/user/account/";
constexpr std::string_view client_prefix = "/user/client/";
constexpr std::string_view traceparent = "00-0123456789abcdef0123456789abcdef-0123456789abcdef-01";

struct Setup {
    explicit Setup(const bench::Options& options)
        : workload(program, options), api(options.text("api", "actor")),
          backend(parse_backend(options.text("backend", "auto"))), traced(options.number("trace", 0) != 0) {
        if (!backend) bench::fail(program, "backend: use auto, uring or epoll");
        if (api != "actor" && api != "typed" && api != "route")
            bench::fail(program, "api: use actor, typed or route");
        if (api != "actor" && (workload.asks != 0 || workload.rate != 0))
            bench::fail(program, "asks and rate need api=actor");
        if (api == "typed" && (traced || workload.mixed))
            bench::fail(program, "trace and mixed need api=actor or api=route");
    }
    bench::Workload workload;
    std::string api;
    std::optional<Backend> backend;
    bool traced;
};

template <class T>
T checked(result<T> outcome) {
    if (!outcome) bench::fail(program, outcome.error().message());
    return std::move(*outcome);
}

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

std::shared_ptr<wire::Codec> make_codec() {
    auto codec = std::make_shared<wire::Codec>();
    codec->add<Transfer>("transfer").value();
    return codec;
}

class CountingSink final : public RemoteMessageSink {
public:
    explicit CountingSink(Meter& meter) : meter_(meter) {}
    void deliver(std::string_view, std::string_view, const Slice&, std::optional<std::string_view>) override {
        count(meter_);
    }
    void deliver_batch(std::span<const ReceivedTell> tells) override { count(meter_, tells.size()); }

private:
    Meter& meter_;
};

ClusterRemoteAdapter start(net::Runtime& runtime, std::vector<Address> seeds,
                           std::shared_ptr<RemoteMessageSink> sink) {
    RemoteAdapterConfig config;
    config.transport.cluster_name = "bank";
    config.transport.same_host = SameHost::Off;
    config.daemon.cluster.seed_nodes = std::move(seeds);
    return checked(ClusterRemoteAdapter::start(runtime, std::move(config), std::move(sink)));
}

void register_handlers(const Setup& setup, ClusterRemoteAdapter& node, Meter& meter) {
    TypedNode typed{node, make_codec()};
    const auto receive = [&](const std::string& path) {
        if (setup.api == "typed")
            return typed.receive<Transfer>(path, [&meter](const Transfer&) { count(meter); });
        if (setup.workload.asks != 0)
            return node.receive(path, [](const Delivery& ask) { ask.reply("ok", ask.payload()); });
        if (setup.workload.rate == 0) return node.receive(path, [&meter](const Delivery&) { count(meter); });
        return node.receive(path, [&meter](const Delivery& tell) {
            meter.sample_latency(tell.payload());
            count(meter);
        });
    };
    NumberedPath account{account_prefix};
    double slowest = 0;
    for (std::size_t i = 0; i < setup.workload.actors; ++i) {
        const std::string path{account.of(i)};
        const double begin = bench::seconds_now();
        checked(receive(path)).detach();
        slowest = std::max(slowest, bench::seconds_now() - begin);
    }
    meter.receive_seconds_max = slowest;
}

void run_receiver(const Setup& setup, Meter& meter) {
    const auto runtime = checked(make_runtime(*setup.backend));
    const bool has_sink = setup.api == "route";
    auto node = start(*runtime, {}, has_sink ? std::make_shared<CountingSink>(meter) : nullptr);
    if (!has_sink) register_handlers(setup, node, meter);
    node.join(node.address()); // bootstraps the cluster
    node.on_member_up([&] { meter.port = *node.address().port; });
    runtime->run();
}

/// The sending member.
class Sender {
public:
    Sender(const Setup& setup, Meter& meter)
        : setup_(setup), meter_(meter), peer_(Address::remote("akka.tcp", "bank", "127.0.0.1", meter.port)),
          runtime_(checked(make_runtime(*setup.backend))), node_(start(*runtime_, {peer_}, nullptr)),
          asks_(setup.workload, 0) {
        if (setup.traced) model_.trace_context = payload_of(traceparent);
        if (setup.api == "route") return;
        accounts_ = addresses(peer_, account_prefix);
        clients_ = addresses(node_.address(), client_prefix);
    }

    [[noreturn]] void run() {
        runtime_->start_thread();
        node_.async_up(boost::asio::use_future).get().value();
        if (setup_.workload.asks != 0) {
            runtime_->post([this] {
                for (std::size_t i = 0; i < setup_.workload.asks; ++i) ask();
            });
        }
        std::vector<std::thread> threads;
        for (std::size_t i = 0; setup_.workload.asks == 0 && i < setup_.workload.threads; ++i)
            threads.emplace_back([this, i] { tell_forever(i); });
        for (;;) pause();
    }

private:
    std::vector<ActorAddress> addresses(const Address& node, std::string_view prefix) const {
        NumberedPath path{prefix};
        std::vector<ActorAddress> all;
        all.reserve(setup_.workload.actors);
        for (std::size_t i = 0; i < setup_.workload.actors; ++i)
            all.push_back(checked(ActorAddress::of(node, path.of(i))));
        return all;
    }

    /// Each reply starts the next ask.
    void ask() {
        const Message message = asks_.next();
        Tell tell = model_;
        tell.payload = message.payload;
        node_.async_ask(accounts_[message.recipient], tell, 20s, [this](const result<Answer>& reply) {
            if (!reply) bench::fail(program, reply.error().message());
            count(meter_);
            ask();
        });
    }

    template <class TryTell>
    [[noreturn]] void repeat(std::uint64_t seed, TryTell try_tell) const {
        bench::send_forever(setup_.workload, seed, [&](const Message& message) {
            for (TellResult told; (told = try_tell(message)) != TellResult::Queued;) {
                if (told != TellResult::Full) bench::fail(program, to_string(told));
                std::this_thread::sleep_for(200us);
            }
        });
    }

    void tell_forever(std::uint64_t seed) {
        Tell tell = model_;
        if (setup_.api == "route") {
            const TellRoute route = node_.route(peer_);
            NumberedPath account{account_prefix};
            NumberedPath client{node_.address().to_string() + std::string{client_prefix}};
            repeat(seed, [&](const Message& message) {
                tell.target_path = account.of(message.recipient);
                tell.sender_path = client.of(message.sender);
                tell.payload = message.payload;
                return route.tell(tell);
            });
        }
        if (setup_.api == "typed") {
            const TypedNode typed{node_, make_codec()};
            const Transfer transfer;
            repeat(seed, [&](const Message& message) {
                return checked(typed.tell(accounts_[message.recipient], transfer, clients_[message.sender]));
            });
        }
        repeat(seed, [&](const Message& message) {
            tell.sender_path = clients_[message.sender].text();
            tell.payload = message.payload;
            return node_.tell(accounts_[message.recipient], tell);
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
    const Setup setup{bench::Options{program, argc, argv}};
    bench::measure(
        program, setup.workload, [&](Meter& meter) { run_receiver(setup, meter); },
        [&](Meter& meter) {
            Sender{setup, meter}.run();
        });
}
