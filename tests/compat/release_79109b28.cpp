// SPDX-License-Identifier: Apache-2.0
// A program written against release 0.10.0, for what was new in it. Frozen: if it fails, fix the library.
//
//     release_79109b28                   uses the API
//     release_79109b28 write LOCATION    fills a store; 0.10.0 wrote the saved rows this way
//     release_79109b28 read LOCATION     checks such a store
#include "check.hpp"
#include <atomic>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/asio/use_future.hpp>
#include <cstdlib>
#include <ctime>
#include <future>
#include <muster/config/service.hpp>
#include <muster/muster.hpp>
#include <muster/node/discovery.hpp>
#include <muster/sharding/actors.hpp>
#include <muster/sim/faults.hpp>
#include <muster/sim/world/scenario.hpp>
#include <muster/store/open.hpp>
#include <sys/syscall.h>
#include <thread>
#include <unistd.h>

using namespace muster;
using namespace std::chrono_literals;
using boost::asio::use_future;

namespace {
std::atomic<std::time_t> wall_clock_shift{0};
} // namespace

/// Replaces the function of the C library, also for muster.
extern "C" int clock_gettime(clockid_t clock, timespec* time) noexcept {
    const auto status = static_cast<int>(::syscall(SYS_clock_gettime, clock, time));
    if (status == 0 && clock == CLOCK_REALTIME) time->tv_sec += wall_clock_shift;
    return status;
}

namespace {

config::Config config_of(std::vector<std::string> arguments) {
    return std::get<config::Config>(config::load(
        {}, std::move(arguments),
        {"MUSTER_LISTEN=127.0.0.1:0", "MUSTER_MANAGEMENT_LISTEN=off", "MUSTER_LOG_LEVEL=error"}));
}

/// tests/compat/run limits the time.
void until(const std::function<bool()>& holds) {
    while (!holds()) std::this_thread::sleep_for(10ms);
}

struct RunningNode {
    explicit RunningNode(config::Config config)
        : service(config::Service::start(std::move(config), {.handles_signals = false}).value()) {}
    ~RunningNode() { stop(); }
    void stop() {
        service.stop();
        exit_code.wait();
    }
    Node& up() const {
        service.node().async_up(use_future).get().value();
        return service.node();
    }

    config::Service service;
    std::shared_future<int> exit_code = std::async(std::launch::async, [this] { return service.run(); });
};

// --- stored rows

struct Add {
    static constexpr auto manifest = "add";
    long amount = 0;
};
struct Begin {
    static constexpr auto manifest = "begin";
    using Reply = long;
};
struct Read {
    static constexpr auto manifest = "read";
    using Reply = long;
};

struct Sum : DurableActor<Sum, Add, Begin, Read> {
    explicit Sum(bool blocked) : is_blocked(blocked) {}

    long on(Begin /*ask*/) {
        if (!is_blocked) return 0; // a reader must not make up for lost rows
        remind("later", Add{2}, 1s);
        send("b", Add{4});
        return ++state.total;
    }
    result<void> on(const Add& add) {
        if (is_blocked) return application_error(423, "blocked");
        state.total += add.amount;
        return {};
    }
    long on(Read /*ask*/) const { return state.total; }

    bool is_blocked;
    struct State {
        long total = 0;
    } state;
};

/// The writer ends as in a crash, with a state, a kept reply, a reminder and a waiting send.
void use_store(const std::string& location, bool writes) {
    constexpr std::time_t reading_time = 1'798'866'000; // half an hour after the rows were written
    if (!writes) wall_clock_shift = reading_time - std::time(nullptr);
    RunningNode running{config_of({})};
    const auto sums =
        Actors<Sum>::start(running.up(),
                           {.name = "sums", .count = 4, .store = open_entity_store(location).value()}, writes)
            .value();
    const long first =
        sums.with_idempotency_key("first").async_ask("a", Begin{}, 60s, use_future).get().value();
    if (writes) std::_Exit(0);

    check("a retry gets the kept reply", first == 1);
    const auto total = [&](std::string_view key) {
        return sums.async_ask(key, Read{}, 60s, use_future).get().value();
    };
    until([&] { return total("a") > 1 && total("b") > 0; });
    check("the reminder adds to the saved state", total("a") == 3);
    check("the waiting send takes effect", total("b") == 4);
    running.stop();
}

// --- the bootstrap

/// Lists the caller and two nodes that do not run, of which the second has never started.
struct Inventory final : Discovery {
    std::string name() const override { return "inventory"; }
    DiscoveryCoverage node_coverage() const noexcept override {
        return DiscoveryCoverage::CompleteAndCurrent;
    }
    net::Task<Nodes> lookup(net::Runtime& /*runtime*/, Address self, Instant /*deadline*/) override {
        std::vector<DiscoveredNode> nodes{{*self.host, *self.port}, {*self.host, 1}, {*self.host, 2}};
        nodes.back().has_never_started = true;
        co_return nodes;
    }
    std::string advice_on_awaited_nodes(const std::vector<BootstrapHold>& /*nodes*/) const override {
        return "correct the inventory";
    }
};

void bootstrap_with_own_discovery() {
    config::Config config = config_of({});
    config.node.daemon.discovery = std::make_shared<Inventory>();
    config.node.daemon.cluster.bootstrap_expect_all = true;
    std::promise<result<ForcedBootstrap>> outcome;
    const RunningNode running{std::move(config)};
    Node& node = running.service.node();
    JoinWait wait;
    until([&] {
        wait = node.join_wait().value_or(JoinWait{});
        return !wait.nodes.empty() && wait.nodes[0].is_silent;
    });
    check("no bootstrap waits for a node that has never started",
          wait.nodes.size() == 1 && wait.nodes[0].node.port == 1);
    check("a discovery source gives the advice", wait.advice == "correct the inventory");

    auto forced = outcome.get_future();
    node.force_bootstrap_with({.confirmed_off = {wait.nodes[0].node}, .closed_is_off = true},
                              [&](result<ForcedBootstrap> done) { outcome.set_value(std::move(done)); });
    check("a bootstrap is forced with options", forced.get().value().is_formed);
}

// --- settings and scenarios

constexpr int stream_length = 200;

boost::asio::awaitable<void> send_stream(Node& node, ActorAddress to) {
    for (int number = 0; number < stream_length; ++number) {
        const Tell part = text(std::to_string(number) + std::string(10'000, ' '));
        const auto sent = co_await node.async_tell(to, part, boost::asio::use_awaitable);
        sent.value();
    }
}

void paced_stream_and_exit_code() {
    std::atomic<int> received{0};
    std::atomic<bool> is_in_order{true};
    const RunningNode seed{config_of({})};
    const auto on_part = [&](const Delivery& part) {
        if (std::stoi(std::string{part.text()}) != received) is_in_order = false;
        ++received;
    };
    const auto inbox = seed.up().receive("/user/stream", on_part).value();
    const Address address = seed.up().address();
    const RunningNode sender{
        config_of({"--seed", address.host_port(), "--pace-bursts", "--down-exit-code=10"})};
    boost::asio::co_spawn(sender.service.runtime().executor(),
                          send_stream(sender.up(), ActorAddress::of(address, "/user/stream").value()),
                          use_future)
        .get();
    until([&] { return received == stream_length; });
    check("a paced stream arrives in order", is_in_order);

    seed.up().down(sender.up().address());
    check("a node that an operator downs has its own exit code", sender.exit_code.get() == 10);
}

void saved_settings_and_scenario() {
    const config::Config config = config_of({"--config", "node.toml"});
    check("the new settings have fields",
          config.systemd_notify && config.down_exit_code == 10 && config.node.transport.pace_bursts);
    check("a link can have a bounded queue and a competing flow",
          sim::LinkFaults{.queue_max = 50ms, .competing_flow = true} != sim::LinkFaults{});

    const sim::Scenario saved = sim::Scenario::from_json(read_file("scenario.json")).value();
    check("the saved scenario has its settings", saved.forced_bootstrap && saved.pace_bursts);
    check("the saved scenario has its competing flow",
          saved.faults.at(0).kind == sim::Fault::Kind::CompetingFlow &&
              Duration{saved.faults.at(0).amount} == 50ms);
}

} // namespace

int main(int argc, char** argv) {
    try {
        if (argc > 2) {
            use_store(argv[2], std::string_view{argv[1]} == "write");
            return 0;
        }
        bootstrap_with_own_discovery();
        paced_stream_and_exit_code();
        saved_settings_and_scenario();
    } catch (const std::exception& error) {
        std::cerr << error.what() << '\n';
        return 1;
    }
}
