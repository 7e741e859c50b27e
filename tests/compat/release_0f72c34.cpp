// SPDX-License-Identifier: Apache-2.0
// A program written against release 0f72c34. Frozen: if it fails, fix the library.
#include <muster/muster.hpp>

// muster.hpp alone declares these.
static_assert(std::is_class_v<muster::wire::Codec> && std::is_class_v<muster::ClusterCore> &&
              std::is_class_v<muster::FileLease> && std::is_class_v<muster::InMemoryLease>);

#include "check.hpp"
#include <boost/asio/io_context.hpp>
#include <muster/cluster/gossip_targets.hpp>
#include <muster/cluster/heartbeat.hpp>
#include <muster/cluster/lease.hpp>
#include <muster/cluster/membership.hpp>
#include <muster/cluster/sbr_blame.hpp>
#include <muster/net/loop_context.hpp>
#include <muster/net/resolver.hpp>
#include <muster/net/task_group.hpp>
#include <muster/net/timer_heap.hpp>
#include <muster/net/waiter.hpp>
#include <muster/sim/runtime.hpp>
#include <muster/sim/world/scenario.hpp>
#include <muster/uring/runtime.hpp>
#include <muster/wire/frame.hpp>

using namespace muster;
using namespace std::chrono_literals;

struct OwnRuntime : net::Runtime {
    net::Task<result<std::vector<net::Endpoint>>> resolve(std::string host, std::uint16_t port,
                                                          Instant deadline) override = 0;
};

static_assert(std::is_constructible_v<net::Signal, net::Runtime&>);
static_assert(
    std::is_same_v<decltype(std::declval<sim::Runtime>().ledger()), std::shared_ptr<const sim::Ledger>>);
static_assert(std::is_same_v<decltype(sim::TraceEvent::parcel), sim::Parcel>);
static_assert(CoreTimer::LeaseRelease != CoreTimer::LeaseDelay);
static_assert(wire::frame_kind_count >= 23 && wire::wire_version_min <= wire::wire_version_max);

namespace {

UniqueAddress node(std::uint16_t port) {
    return {Address::remote("akka.tcp", "shop", "127.0.0.1", port), Uid{port}};
}

void membership() {
    MembershipState state;
    state.self = node(1);
    check("state.join", state.join(node(1), {"web"}) && !state.join(node(1)));
    state.apply_leader_actions(WallTime{0});
    check("state.apply_leader_actions", state.self_status() == MemberStatus::Up);
    state.add_or_update(Member{node(2), MemberStatus::Up});
    check("random_unseen_targets",
          random_unseen_targets(state, 3, [] { return 0U; }) == std::vector{node(2)});
    check("state.leave", state.leave(node(2).address()).size() == 1);
    check("state.down", state.down(node(2).address()).size() == 1);
    state.remove(node(2), WallTime{0});
    state.install(state.latest());
    state.apply_leader_actions(WallTime{2000});
    check("a young tombstone stays", state.latest().is_tombstoned(node(2)));
    LeaderActionInputs inputs;
    inputs.prune_tombstones_after = 1s;
    state.apply_leader_actions(WallTime{2000}, inputs);
    check("an old tombstone is pruned", state.latest().tombstones().empty());
}

void failure_handling() {
    MembershipState state;
    state.self = node(1);
    for (std::uint16_t port = 1; port <= 5; ++port) state.add_or_update(Member{node(port), MemberStatus::Up});
    HeartbeatMonitor monitor(node(1), ClusterSettings::classic());
    monitor.on_published(state, diff_events(nullptr, &state), Now{});
    Effects effects;
    monitor.tick(Now{}, effects);
    const std::vector<HeartbeatMonitor::PeerHealth> peers = monitor.peers(Instant{});
    check("HeartbeatMonitor::sender",
          peers.size() == 4 && monitor.sender().ticks_per_peer().at(node(2)) == 1);

    SbrModel model(node(1), "default");
    for (const Member& member : state.members()) model.add(member);
    const std::vector<Suspicion> suspicions{{node(1), node(5)}, {node(2), node(5)}, {node(5), node(3)}};
    check("blamed", blamed(model, suspicions) == std::vector{node(5)} && !blamed(model, {}));
    WithdrawnSuspicions withdrawn;
    withdrawn.note(Reachability{}.unreachable(node(1), node(2)), {}, Instant{});
    withdrawn.clear();
    check("WithdrawnSuspicions::clear", withdrawn.size() == 0);
    check("ShutdownReason::InternalError", to_string(ShutdownReason::InternalError) == "internal error");
}

void leases() {
    WallTime now{1'700'000'000'000};
    InMemoryLeaseStore store([&] { return now; });
    check("an in-memory lease is exclusive", store.acquire("l", "a", 1s) && !store.acquire("l", "b", 1s));
    now = now + 1s;
    check("an in-memory lease expires by the wall clock", store.acquire("l", "b", 1s));

    FileLease owner("lease.txt", "127.0.0.1:2551", [&] { return now; });
    FileLease other("lease.txt", "127.0.0.1:2552", [&] { return now; });
    const auto acquires = [](Lease& lease) {
        bool held = false;
        lease.acquire([&](LeaseOutcome outcome) { held = outcome == LeaseOutcome::Held; });
        return held;
    };
    check("lease file 1 excludes another node", !acquires(other) && !other.last_error());
    check("lease file 1 keeps its owner", acquires(owner) && !acquires(other));
    now = now + 121s;
    check("a file lease expires by the wall clock", acquires(other));
}

struct Order {
    std::uint32_t id = 0;
    std::string customer;
    std::vector<std::int32_t> amounts;
    std::optional<double> discount;
    std::map<std::string, bool> options;
    bool operator==(const Order&) const = default;
    template <class Archive>
    void serialize(Archive& archive, unsigned /*version*/) {
        archive& id& customer& amounts& discount& options;
    }
};

void encoding() {
    std::vector<std::byte> saved;
    std::ifstream file("archive.hex");
    for (unsigned byte = 0; file >> std::hex >> byte;) saved.push_back(static_cast<std::byte>(byte));
    const Order order{65536, "ada", {1, -126}, -2.0, {{"gift", true}}};
    check("archive bytes decode", wire::decode<Order>(saved).value() == order);
    check("archive bytes are unchanged", wire::encode(order).value() == Slice{saved});

    const wire::TellView tell{"/user/a", "order", saved, std::nullopt};
    check("wire::TellView", wire::check_tell(tell).has_value());
    wire::Hello hello;
    check("wire::common_version", wire::common_version(hello) == wire::wire_version_max);
    hello.version_min = hello.version_max = 999;
    check("wire::common_version without overlap", !wire::common_version(hello));
}

void simulation() {
    const sim::Misfortune crash{1s, sim::Misfortune::Kind::Crash, {1}, {}, {}, 0};
    check("sim::Misfortune", sim::parse_misfortune_kind("crash") == crash.kind);
}

void running_node() {
    boost::asio::io_context context;
    const auto runtime = make_runtime(context);
    const net::Resolver resolver(*runtime, 1, [](const std::string&, std::uint16_t port) {
        return net::Resolver::Addresses{std::vector{net::Endpoint::parse("127.0.0.1", port).value()}};
    });
    RemoteAdapterConfig config;
    config.transport.cluster_name = "shop";
    config.transport.listen_host = "127.0.0.1";
    config.transport.listen_port = 0;
    config.transport.lanes = 1;
    config.daemon.cluster.failure_detector.heartbeat_interval = 100ms;
    config.daemon.cluster.failure_detector.acceptable_heartbeat_pause = 5s;
    config.daemon.cluster.failure_detector.monitored_by_nr_of_members = 2;
    auto adapter = ClusterRemoteAdapter::start(*runtime, config).value();
    adapter.daemon().join(adapter.address());
    while (adapter.snapshot().self_status() != MemberStatus::Up) context.run_one();
    adapter.daemon().leave();
    while (!adapter.snapshot().stopped) context.run_one();
    check("a node joins and leaves", adapter.snapshot().shutdown_reason == ShutdownReason::Leaving);

    uring::Options options;
    options.idle_spin = 20us;
    check("uring::Options::idle_spin",
          uring::make_runtime(options).has_value() == uring::make_runtime().has_value());
}

} // namespace

int main() {
    membership();
    failure_handling();
    leases();
    encoding();
    simulation();
    running_node();
}
