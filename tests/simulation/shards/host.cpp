// SPDX-License-Identifier: Apache-2.0
#include "host.hpp"

#include "../worker_sink.hpp"
#include "base/ensure.hpp"
#include <cstring>
#include <fmt/format.h>
#include <muster/sim/world/checker.hpp>

namespace muster::sim {
namespace {

Tell tell_of(const ShardHistory::Message& message) {
    return {.manifest = "numbered", .payload = std::as_bytes(std::span{&message, 1})};
}

} // namespace

class SimulatedHost::Counter final : public Entity {
public:
    Counter(SimulatedHost& host, const EntityStart& start) : host_(host), shard_(start.shard) {
        const std::size_t key = std::stoul(std::string{start.key});
        history().created(host.process_, shard_, key, start.origin);
        if (start.origin != StateOrigin::HandedOver) return;
        if (start.state.size() >= sizeof handled_)
            std::memcpy(&handled_, start.state.data(), sizeof handled_);
        if (start.state != state())
            host.world_.checker().report("shard-state",
                                         fmt::format("the state of entity {} is damaged", key));
    }

    void receive(const Delivery& delivery) override {
        ShardHistory::Message message;
        MUSTER_ENSURE(delivery.payload().size() == sizeof message, "a message keeps its size");
        std::memcpy(&message, delivery.payload().data(), sizeof message);
        if (!host_.loop_of(shard_).in_runtime_thread())
            host_.world_.checker().report("worker-tell",
                                          fmt::format("shard {} runs outside its loop", shard_));
        history().delivered(host_.process_, shard_, message, handled_++);
        if (delivery.is_question()) delivery.reply(text("ok"));
        host_.apply_backpressure(delivery);
    }

    std::optional<std::string> save() override { return state(); }

private:
    ShardHistory& history() { return host_.observer_.history_of(host_); }

    /// The count, and padding with a period that no chunk size shares.
    std::string state() const {
        std::string bytes(sizeof handled_ + host_.scenario_.entity_state_bytes, '\0');
        for (std::size_t i = 0; i < bytes.size(); i += 251) bytes[i] = static_cast<char>(handled_ + i);
        std::memcpy(bytes.data(), &handled_, sizeof handled_);
        return bytes;
    }

    SimulatedHost& host_;
    std::size_t shard_;
    std::uint64_t handled_ = 0;
};

SimulatedHost::SimulatedHost(Observer& observer, World& world, std::size_t node, const Scenario& scenario,
                             FencingToken floor)
    : observer_(observer), world_(world), scenario_(scenario), process_{node, world[node].lives},
      floor_(floor), random_(scenario.seed ^ (node << 40U) ^ (process_.life << 48U)),
      is_slow_consumer_(random_.chance(1, 2)) {
    EntityHost host;
    host.create = [this](const EntityStart& start) { return std::make_unique<Counter>(*this, start); };
    host.before_begin = [this](std::size_t shard, FencingToken token) { return begin(shard, token); };
    host.before_end = [this](std::size_t shard) { return end(shard); };
    host.on_workers = scenario.workers != 0;
    ShardGroupOptions options{.name = "counters", .count = scenario.shards, .token_floor = floor};
    if (scenario.sticky_shards) options.placement = ShardPlacement::Sticky;
    if (scenario.balanced_shards) {
        options.placement = ShardPlacement::Balanced;
        options.weight = 1 + random_.below(3);
    }
    ClusterDaemonHandle& daemon = world[node].daemon();
    auto started = is_proxy() ? Entities::start_proxy(daemon, options)
                              : Entities::start(daemon, options, std::move(host));
    entities_.emplace(std::move(started).value());
}

SimulatedHost::~SimulatedHost() { observer_.stops(*this); }

net::Runtime& SimulatedHost::loop_of(std::size_t shard) const {
    const auto workers = node().daemon().workers();
    return workers.empty() ? *node().runtime : *workers[shard % workers.size()];
}

Duration SimulatedHost::hook_time() { return Duration{random_.between(0, scenario_.shard_hooks.count())}; }

/// Without it no message is under way when a shard is released: the protocol's two hops take longer than the
/// message's one. A paused lane holds ordinary tells back while the protocol's priority tells pass.
void SimulatedHost::apply_backpressure(const Delivery& delivery) {
    constexpr Duration pause_max = std::chrono::milliseconds{300};
    // The backlog is handled in between. Otherwise a burst would outlast the timeouts of asks and drains.
    constexpr Duration pauses_apart = std::chrono::milliseconds{20};
    const auto* const gate = delivery.raw().gate;
    if (!is_slow_consumer_ || gate == nullptr || !*gate || world_.now() < next_pause_at_) return;
    const Duration time{random_.between(0, pause_max.count())};
    next_pause_at_ = world_.now() + time + pauses_apart;
    // Not a timer of the node, which would count as leaked if the node ends meanwhile.
    world_.after(time, [pause = (*gate)->hold()]() mutable { pause.reset(); });
}

// The host may be destroyed while a hook sleeps, so neither touches it afterwards.
net::Task<> SimulatedHost::begin(std::size_t shard, FencingToken token) {
    if (token <= floor_)
        world_.checker().report(
            "shard-token",
            fmt::format("node {} begins shard {} with a fencing token at or below its token floor",
                        process_.node, shard));
    observer_.begins(*this, shard, token);
    if (scenario_.failing_begins_permille != 0 && random_.chance(scenario_.failing_begins_permille, 1000))
        throw std::runtime_error{"the store is down"};
    if (const Duration time = hook_time(); time > Duration::zero()) co_await loop_of(shard).sleep_for(time);
}

net::Task<> SimulatedHost::end(std::size_t shard) {
    observer_.ends(*this, shard);
    if (const Duration time = hook_time(); time > Duration::zero()) co_await loop_of(shard).sleep_for(time);
}

// One worker sends all messages to a key, which keeps their order.
void SimulatedHost::tell(std::size_t key) {
    run_on_worker(node(), key, [this, key] {
        const ShardHistory::Message message = next_message(key);
        if (entities_->tell(std::to_string(key), tell_of(message)) == TellResult::Queued && is_voting())
            observer_.history_of(*this).accepted(message);
    });
}

void SimulatedHost::ask(std::size_t key, std::chrono::milliseconds timeout,
                        std::function<void(const result<Answer>&)> done) {
    run_on_worker(node(), key, [this, key, timeout, done = std::move(done)]() mutable {
        const ShardHistory::Message message = next_message(key);
        entities_->async_ask(std::to_string(key), tell_of(message), timeout, std::move(done));
    });
}

} // namespace muster::sim
