// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The application of one simulated process in a scenario with shards.
#include "../scenario.hpp"
#include "history.hpp"
#include <muster/sharding/entities.hpp>
#include <muster/sim/world.hpp>
#include <vector>

namespace muster::sim {

/// Hosts entities that count their messages, and sends numbered messages to them.
class SimulatedHost {
public:
    /// Learns what happens on a host. It outlives the host.
    class Observer {
    public:
        virtual ~Observer() = default;
        virtual ShardHistory& history_of(const SimulatedHost& host) = 0;
        virtual void begins(const SimulatedHost& host, std::size_t shard, FencingToken token) = 0;
        virtual void ends(const SimulatedHost& host, std::size_t shard) = 0;
        virtual void stops(const SimulatedHost& host) = 0;
    };

    SimulatedHost(Observer& observer, World& world, std::size_t node, const Scenario& scenario,
                  FencingToken floor);
    ~SimulatedHost();
    SimulatedHost(const SimulatedHost&) = delete;
    SimulatedHost& operator=(const SimulatedHost&) = delete;

    void tell(std::size_t key);
    void ask(std::size_t key, std::chrono::milliseconds timeout,
             std::function<void(const result<Answer>&)> done);

    ShardHistory::Process process() const noexcept { return process_; }
    /// A non-voting node starts the entities like a host, and may lose its own messages.
    bool is_voting() const noexcept { return scenario_.is_voting(process_.node); }
    bool is_proxy() const noexcept { return process_.node >= 1 && process_.node <= scenario_.shard_proxies; }
    World::Node& node() const { return world_[process_.node]; }
    const ShardGroup& group() const { return entities_->group(); }

private:
    class Counter;

    net::Task<> begin(std::size_t shard, FencingToken token);
    net::Task<> end(std::size_t shard);
    net::Runtime& loop_of(std::size_t shard) const;
    Duration hook_time();
    void apply_backpressure(const Delivery& delivery);
    ShardHistory::Message next_message(std::size_t key) { return {process_, key, sent_[key]++}; }

    Observer& observer_;
    World& world_;
    const Scenario& scenario_;
    const ShardHistory::Process process_;
    const FencingToken floor_;
    Random random_;
    const bool is_slow_consumer_; ///< it pauses the lanes of its senders at times
    Instant next_pause_at_{};
    std::map<std::size_t, std::uint64_t> sent_; ///< by key
    std::optional<Entities> entities_;
};

} // namespace muster::sim
