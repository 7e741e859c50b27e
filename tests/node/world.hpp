// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Whole nodes over the real transport in a simulated world: what a node test drives.
///
/// This is a sim::World, so running it throws sim::Violation when an invariant breaks. It differs in two
/// ways. A test gives each process its configuration. And a process outlives the stop of its node, so that
/// the test can inspect it, and can keep objects that belong to it.
#include "base/ensure.hpp"
#include <chrono>
#include <functional>
#include <gtest/gtest.h>
#include <memory>
#include <muster/node/remote_adapter.hpp>
#include <muster/sim/world.hpp>
#include <muster/transport/recording_sink.hpp>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace muster::test {

using namespace std::chrono_literals;

/// One process of the world. Its log, sink and events remain after its end.
class SimNode {
public:
    SimNode(sim::World& world, sim::World::Node& machine);
    ~SimNode();
    SimNode(const SimNode&) = delete;
    SimNode& operator=(const SimNode&) = delete;

    Address address() const { return node->address(); }
    UniqueAddress unique_address() const { return node->daemon().unique_address(); }
    ClusterDaemonHandle& daemon() { return node->daemon(); }
    DaemonSnapshot snapshot() const { return node->snapshot(); }
    /// Position of the first event of this kind about this node, or -1.
    template <class Event>
    std::ptrdiff_t position(const UniqueAddress& about) const {
        for (std::size_t i = 0; i < events.size(); ++i)
            if (const auto* e = std::get_if<Event>(&events[i]))
                if (e->member.unique_address() == about) return static_cast<std::ptrdiff_t>(i);
        return -1;
    }
    template <class Event>
    bool saw(const UniqueAddress& about) const {
        return position<Event>(about) >= 0;
    }
    /// Ends the process at once. Its machine and address stay.
    void kill();
    /// The same, but the others see no exit, so it stays a member until failover-after.
    void kill_behind_proxy();
    /// Destroys the adapter, and lets the Runtime run on. The checker then judges only limits and leaks.
    void destroy_adapter();
    /// Destroys the Runtime, and keeps the adapter.
    void destroy_runtime();

    sim::HostId host;
    std::shared_ptr<MemoryLogSink> log;
    std::shared_ptr<RecordingSink> sink; ///< null if the test has brought its own
    std::vector<ClusterEvent> events;
    sim::Runtime* runtime;      ///< null once destroyed
    ClusterRemoteAdapter* node; ///< null once destroyed
    std::optional<ShutdownReason> stopped;

private:
    friend class World;
    void check_turn();
    void report_end(sim::End how);
    void destroy();

    sim::World& world_;
    sim::World::Node& machine_; ///< holds a later process once `runtime` and `node` are null
    SubscriptionHandle subscription_;
    bool has_ended_ = false; ///< for the checker
};

class World {
    sim::World world_; ///< first, because the other members refer to it

public:
    static constexpr std::uint16_t port = 2551;

    explicit World(std::uint64_t seed = 1);

    /// Adds machine number `size()`, which has no process yet.
    sim::HostId add_host() {
        const auto host = world_.host(world_.add_node());
        hosts.push_back(host);
        return host;
    }
    Address address_of(std::size_t host) const { return world_[host].address; }
    /// The defaults, with machines 0 and 1 as the seeds (as far as they exist).
    RemoteAdapterConfig config(std::size_t host) const {
        RemoteAdapterConfig config;
        config.transport.cluster_name = "test";
        config.transport.listen_host = network.address(hosts.at(host), port).to_string();
        config.transport.listen_host.resize(config.transport.listen_host.rfind(':'));
        config.transport.listen_port = port;
        for (std::size_t seed = 0; seed < std::min<std::size_t>(2, hosts.size()); ++seed)
            config.daemon.cluster.seed_nodes.push_back(address_of(seed));
        return config;
    }
    /// A machine runs one process at a time: throws std::logic_error unless the previous one was killed.
    SimNode& start(std::size_t host) { return start(host, config(host)); }
    SimNode& start(std::size_t host, RemoteAdapterConfig config);
    /// With the test's own sink, which may be null.
    SimNode& start(std::size_t host, RemoteAdapterConfig config, std::shared_ptr<RemoteMessageSink> sink);
    /// `count` machines with a node each.
    void start_all(std::size_t count) {
        for (std::size_t i = 0; i < count; ++i) add_host();
        for (std::size_t i = 0; i < count; ++i) start(i);
    }
    bool run_until(const std::function<bool()>& done, Duration limit = 60s) {
        return world_.run_until(done, limit);
    }
    /// From now on nothing passes between the two sides, in either direction.
    void cut(const std::vector<sim::HostId>& left, const std::vector<sim::HostId>& right) {
        world_.links().cut(left, right);
    }
    /// Undoes all cuts. TCP retries when its timers expire.
    void heal() { world_.links().heal(); }
    /// Calls `observer` after each turn of a process. Network::on_turn() would disconnect the checker.
    void on_turn(std::function<void()> observer) { turn_observer_ = std::move(observer); }
    sim::Checker& checker() { return world_.checker(); }
    /// Whether each of these nodes sees exactly these members, all Up and reachable, and convergence.
    bool agree(const std::vector<SimNode*>& who) const {
        for (const auto* n : who) {
            const auto snapshot = n->snapshot();
            if (!snapshot.converged || snapshot.members().size() != who.size()) return false;
            if (!snapshot.state->latest().reachability().is_all_reachable()) return false;
            for (const auto* other : who) {
                const auto* member = snapshot.state->latest().find(other->unique_address());
                if (member == nullptr || member->status() != MemberStatus::Up) return false;
            }
        }
        return true;
    }
    std::vector<SimNode*> all() const {
        std::vector<SimNode*> result;
        for (const auto& n : nodes) result.push_back(n.get());
        return result;
    }
    std::vector<SimNode*> all_but(const SimNode& without) const {
        auto result = all();
        std::erase(result, &without);
        return result;
    }
    SimNode& operator[](std::size_t i) { return *nodes.at(i); }

    sim::Network& network = world_.network();
    std::vector<sim::HostId> hosts;
    std::vector<std::unique_ptr<SimNode>> nodes;

private:
    sim::WorldOptions options(std::uint64_t seed);
    void after_turn(const sim::Runtime& process);

    RemoteAdapterConfig starting_config_;
    std::shared_ptr<RemoteMessageSink> starting_sink_;
    std::function<void()> turn_observer_;
    Instant next_second_ = network.now() + 1s;
};

} // namespace muster::test
