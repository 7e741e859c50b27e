// SPDX-License-Identifier: Apache-2.0
// The sides of muster: a node on each back end, and the peers that both serve in turn.
#include <muster/sharding/topics.hpp>

#include "../actor_node.hpp"
#include "../callgrind.hpp"
#include "../stepped_clock.hpp"
#include "sides.hpp"

namespace muster::bench::busy_peers {
namespace {

using namespace std::chrono_literals;

constexpr std::chrono::milliseconds timeout = 100s;

constinit SteppedClock stepped_clock;

std::unique_ptr<net::Runtime> make_loop(const std::string& backend) {
    net::RuntimeOptions options;
    options.idle.spin_max = {}; // polling would count as work
    auto made = make_runtime(parse_backend(backend).value(), options);
    if (!made) fail(program, made.error().message());
    return std::move(*made);
}

RemoteAdapterConfig config_for(const Load& load) {
    RemoteAdapterConfig config = NodeSetup::config({}, {.has_tls = load.has_tls});
    config.transport.handshake_timeout = config.transport.connect_timeout = 60s;
    // The usual heartbeats of all members would take much of the one CPU.
    auto& detector = config.daemon.cluster.failure_detector;
    detector.fast_heartbeat_interval = detector.heartbeat_interval;
    detector.monitored_by_nr_of_members = detector.fast_monitors = 1;
    detector.acceptable_heartbeat_pause = 60s;
    return config;
}

/// A node limits the connections from one address.
std::string host_of(std::size_t peer) { return fmt::format("127.1.{}.{}", peer / 200, 1 + peer % 200); }

void set_counting(bool is_on) {
    if (!RUNNING_ON_VALGRIND) return;
    if (is_on) {
        stepped_clock.start();
        CALLGRIND_START_INSTRUMENTATION;
    } else {
        CALLGRIND_DUMP_STATS;
        CALLGRIND_STOP_INSTRUMENTATION;
    }
}

/// Without `seed_port` it bootstraps the cluster.
void serve(const Load& load, const std::string& backend, std::uint16_t seed_port, ServerState& state) {
    const auto runtime = make_loop(backend);
    Node node = Node::start(*runtime, config_for(load)).value();
    node.join(seed_port == 0 ? node.address() : loopback_node(seed_port));
    auto topics = Topics::start(node).value();
    const std::string news(load.bytes, 'x');
    std::vector<ActorAddress> recipients;
    bool is_counting = false;

    const auto echo = [](const Delivery& ask) { ask.reply("echo", ask.payload()); };
    const auto add_recipient = [&](const Delivery& ask) {
        std::uint16_t port = 0;
        std::memcpy(&port, ask.payload().data(), sizeof port);
        const Address peer = Address::remote("akka.tcp", "bank", host_of(recipients.size()), port);
        recipients.push_back(ActorAddress::of(peer, "/user/news").value());
        echo(ask);
    };
    const auto publish = [&](const Delivery&) {
        if (load.mode == Mode::Topic) topics.publish("news", {.payload = payload_of(news)}).value();
        for (const ActorAddress& to : recipients) node.tell(to, {.payload = payload_of(news)});
    };
    const auto mark = [&](const Delivery& ask) {
        state.received_bytes = runtime->metrics().value("net.receive.bytes");
        state.copied_bytes = runtime->metrics().value("runtime.uring.receive.copied_bytes");
        is_counting = !is_counting;
        set_counting(is_counting);
        echo(ask);
    };
    node.receive("/user/echo", echo).value().detach();
    node.receive("/user/publish", publish).value().detach();
    node.receive("/user/add", add_recipient).value().detach();
    node.receive("/user/mark", mark).value().detach();
    node.async_up([&](const auto&) { state.port = *node.address().port; });
    runtime->run();
}

/// They share one loop, which runs on the calling thread while a call waits. Only for a topic do they join.
class Peers {
public:
    Peers(const Load& load, std::uint16_t seed_port) : load_(load), payload_(load.bytes, 'x') {
        for (std::size_t i = 0; i < load.peers; ++i) {
            RemoteAdapterConfig config = config_for(load);
            config.transport.listen_host = host_of(i);
            nodes_.push_back(Node::start(*runtime_, config).value());
            nodes_.back().receive("/user/news", [this](const Delivery&) { on_news(); }).value().detach();
        }
        if (load.mode == Mode::Topic) subscribe(seed_port);
    }

    void run(std::uint16_t port, std::size_t count) {
        target_ =
            ActorAddress::of(loopback_node(port), load_.mode != Mode::Asks ? "/user/publish" : "/user/echo")
                .value();
        if (load_.mode != Mode::Asks)
            nodes_.front().tell(*target_, {});
        else
            for (Node& node : nodes_) ask(node, count);
        wait_for(count * nodes_.size());
    }

    void mark(std::uint16_t port) { call(nodes_.front(), port, "/user/mark"); }

    void become_recipients(std::uint16_t port) {
        for (Node& node : nodes_) call(node, port, "/user/add");
    }

private:
    /// The ask has the port of `from`.
    void call(Node& from, std::uint16_t port, const char* path) {
        const std::uint16_t own = *from.address().port;
        const std::string bytes(reinterpret_cast<const char*>(&own), sizeof own);
        from.async_ask(ActorAddress::of(loopback_node(port), path).value(), {.payload = payload_of(bytes)},
                       timeout, [this](const auto& reply) { finish_one(reply); });
        wait_for(1);
    }

    void on_news() {
        finish_one(result<void>{});
        if (left_ != 0 && left_ % nodes_.size() == 0) nodes_.front().tell(*target_, {});
    }

    void subscribe(std::uint16_t seed_port) {
        const auto finish = [this](const auto& outcome) { finish_one(outcome); };
        for (Node& node : nodes_) {
            node.join(loopback_node(seed_port));
            node.async_up(finish);
        }
        wait_for(nodes_.size());

        for (Node& node : nodes_) {
            topics_.push_back(Topics::start(node).value());
            topics_.back().subscribe("news", [this](const Delivery&) { on_news(); }).value().detach();
        }
        for (Topics& topics : topics_) topics.async_subscribed("news", timeout, finish);
        wait_for(nodes_.size());
    }

    void ask(Node& node, std::size_t count) {
        const std::uint64_t serial = ++serial_;
        std::memcpy(payload_.data(), &serial, sizeof serial);
        const auto on_reply = [this, &node, count, serial](const auto& reply) {
            finish_one(reply);
            if (reply->payload.size() != payload_.size() ||
                std::memcmp(reply->payload.data(), &serial, sizeof serial) != 0)
                fail(program, "a reply differs from its ask");
            if (count > 1) ask(node, count - 1);
        };
        node.async_ask(*target_, {.manifest = "echo", .payload = payload_of(payload_)}, timeout, on_reply);
    }

    template <class T>
    void finish_one(const result<T>& outcome) {
        if (!outcome) fail(program, outcome.error().message());
        if (--left_ == 0) runtime_->stop();
    }

    void wait_for(std::size_t operations) {
        left_ = operations;
        runtime_->run();
    }

    const Load load_;
    const std::unique_ptr<net::Runtime> runtime_ = make_loop("epoll");
    std::string payload_;
    std::optional<ActorAddress> target_;
    std::uint64_t serial_ = 0;
    std::size_t left_ = 0;
    std::vector<Node> nodes_;
    std::vector<Topics> topics_;
};

} // namespace

std::vector<Side> node_sides(Processes& processes, const Load& load,
                             const std::vector<std::string>& backends) {
    std::vector<Side> sides;
    std::uint16_t seed_port = 0;
    for (const std::string& backend : backends) {
        ServerState& server =
            fork_server(processes, [&](ServerState& state) { serve(load, backend, seed_port, state); });
        processes.wait_for([&] { return server.port != 0; });
        if (load.mode == Mode::Topic && seed_port == 0) seed_port = server.port;
        sides.push_back({backend, &server, {}, {}});
    }

    const auto peers = std::make_shared<Peers>(load, seed_port);
    for (Side& side : sides) {
        const std::uint16_t port = side.server->port;
        if (load.mode == Mode::Tells) peers->become_recipients(port);
        side.run = [peers, port](std::size_t count) { peers->run(port, count); };
        side.mark = [peers, port] { peers->mark(port); };
    }
    return sides;
}

} // namespace muster::bench::busy_peers

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): those of libc are reserved
extern "C" int clock_gettime(clockid_t clock, timespec* time) noexcept {
    return muster::bench::busy_peers::stepped_clock.read(clock, time);
}
