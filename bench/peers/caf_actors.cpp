// SPDX-License-Identifier: Apache-2.0
// The traffic of actor_workloads between the event-based actors of two CAF 0.17 systems. Prints one JSON
// line.
//
//     peer_caf_actors actors=1000 network=caf schedulers=1 workers=0 sharing=1
//
// network=muster replaces CAF's own network layer by muster, through src/examples/caf. The actors are the
// same. The last three replace CAF's defaults: scheduler threads, deserialising threads, and work sharing.
// CAF's own layer has no backpressure. On both networks the senders limit their lead by reading the
// receiver's count from shared memory, which costs CAF no messages.
#include <boost/asio/use_future.hpp>
#include <caf/all.hpp>
#include <caf/io/all.hpp>

#include "../actor_node.hpp"
#include "bridge.hpp"

namespace {

using namespace muster::bench;
using Actors = std::vector<caf::actor>;

constexpr std::string_view program = "caf_actors";
constexpr std::uint64_t in_flight_max = 4'000;

struct Config : caf::actor_system_config {
    explicit Config(const Options& options) {
        set("logger.verbosity", caf::atom("quiet"));
        if (const long count = options.number("schedulers", -1); count >= 0)
            set("scheduler.max-threads", count);
        if (const long count = options.number("workers", -1); count >= 0) set("middleman.workers", count);
        if (options.number("sharing", 0) != 0) set("scheduler.policy", caf::atom("sharing"));
    }
};

/// An actor system on the network that the options name.
class Network {
public:
    /// `peer_port` is 0 for the first process.
    Network(const Options& options, std::uint16_t peer_port) : config_(options), peer_port_(peer_port) {
        const std::string network = options.text("network", "caf");
        if (network == "caf")
            config_.load<caf::io::middleman>();
        else if (network == "muster")
            join();
        else
            fail(program, "network: use caf or muster");
        system_.emplace(config_);
    }
    caf::actor_system& system() { return *system_; }
    /// Returns the port.
    std::uint16_t publish(const caf::actor& actor) {
        if (!node_) return checked(system_->middleman().publish(actor, 0, "127.0.0.1"));
        if (const auto error = bridge_->publish("directory", actor)) fail(program, system_->render(error));
        return *node_->address().port;
    }
    caf::actor lookup() {
        return checked(node_ ? bridge_->lookup(loopback_node(peer_port_), "directory")
                             : system_->middleman().remote_actor("127.0.0.1", peer_port_));
    }

private:
    void join() {
        runtime_ = muster::make_runtime().value();
        node_.emplace(muster::ClusterRemoteAdapter::start(*runtime_, NodeSetup::config(), bridge_).value());
        runtime_->start_thread();
        node_->join(peer_port_ == 0 ? node_->address() : loopback_node(peer_port_));
        node_->async_up(boost::asio::use_future).get().value();
        bridge_->install(config_, *node_).value();
    }
    template <class T>
    T checked(caf::expected<T> outcome) const {
        if (!outcome) fail(program, system_->render(outcome.error()));
        return std::move(*outcome);
    }

    std::unique_ptr<muster::net::Runtime> runtime_;
    const std::shared_ptr<caf_bridge::Bridge> bridge_ = std::make_shared<caf_bridge::Bridge>();
    std::optional<muster::Node> node_;
    Config config_;
    const std::uint16_t peer_port_;
    std::optional<caf::actor_system> system_;
};

std::string text_of(const Message& message) {
    return {reinterpret_cast<const char*>(message.payload.data()), message.payload.size()};
}

caf::behavior account(caf::event_based_actor*, const Workload* workload, Meter* meter) {
    if (workload->asks != 0) return {[](std::string& text) { return std::move(text); }};
    return {[workload, meter](const std::string& text) {
        if (workload->rate != 0) meter->sample_latency(std::as_bytes(std::span{text}));
        meter->tallies[0].value.fetch_add(1, std::memory_order_relaxed);
    }};
}

caf::behavior client() {
    return {[](const std::string&) {}};
}

void run_receiver(const Options& options, const Workload& workload, Meter& meter) {
    Network network{options, 0};
    caf::actor_system& system = network.system();
    Actors accounts;
    for (std::size_t i = 0; i < workload.actors; ++i)
        accounts.push_back(system.spawn<caf::lazy_init>(account, &workload, &meter));
    const caf::actor directory =
        system.spawn([&]() -> caf::behavior { return {[&](caf::get_atom) { return accounts; }}; });
    meter.port = network.publish(directory);
    for (;;) pause();
}

Actors fetch_accounts(caf::actor_system& system, const caf::actor& directory) {
    Actors accounts;
    const caf::scoped_actor self{system};
    self->request(directory, caf::infinite, caf::get_atom::value)
        .receive([&](Actors& all) { accounts = std::move(all); },
                 [&](const caf::error& error) { fail(program, system.render(error)); });
    return accounts;
}

/// Each reply starts the next ask.
void ask(caf::event_based_actor* self, const Actors& accounts, Traffic& traffic, Meter& meter) {
    const Message message = traffic.next();
    self->request(accounts[message.recipient], std::chrono::seconds(20), text_of(message))
        .then(
            [self, &accounts, &traffic, &meter](const std::string&) {
                meter.tallies[0].value.fetch_add(1, std::memory_order_relaxed);
                ask(self, accounts, traffic, meter);
            },
            [self](const caf::error& error) { fail(program, self->system().render(error)); });
}

void run_sender(const Options& options, const Workload& workload, Meter& meter) {
    Network network{options, meter.port};
    caf::actor_system& system = network.system();
    const Actors accounts = fetch_accounts(system, network.lookup());
    if (workload.asks != 0) {
        // An actor for each ask in flight: CAF searches an actor's pending requests on every reply.
        std::vector<Traffic> traffic;
        traffic.reserve(workload.asks);
        for (std::size_t i = 0; i < workload.asks; ++i) {
            Traffic& own = traffic.emplace_back(workload, i);
            system.spawn([&](caf::event_based_actor* self) { ask(self, accounts, own, meter); });
        }
        for (;;) pause();
    }
    Actors clients;
    for (std::size_t i = 0; i < workload.actors; ++i) clients.push_back(system.spawn<caf::lazy_init>(client));
    std::atomic<std::uint64_t> sent{0};
    const auto tell = [&](const Message& message) {
        const std::uint64_t number = sent.fetch_add(1, std::memory_order_relaxed);
        while (number >= meter.tallies[0].value.load(std::memory_order_relaxed) + in_flight_max) usleep(1000);
        caf::send_as(clients[message.sender], accounts[message.recipient], text_of(message));
    };
    std::vector<std::thread> threads;
    for (std::size_t i = 0; i < workload.threads; ++i)
        threads.emplace_back([&, i] { send_forever(workload, i, tell); });
    for (;;) pause();
}

} // namespace

int main(int argc, char** argv) {
    const Options options{program, argc, argv};
    const Workload workload{program, options};
    measure(
        program, workload, [&](Meter& meter) { run_receiver(options, workload, meter); },
        [&](Meter& meter) { run_sender(options, workload, meter); });
}
