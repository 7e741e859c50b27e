// SPDX-License-Identifier: Apache-2.0
#include "slow_store.hpp"

namespace muster::sim {
namespace {

/// Longer than a takeover in most scenarios.
constexpr Duration late_effect_max = std::chrono::seconds{20};
/// After such a failover, which loses nothing, all entities verify their rows.
constexpr std::uint64_t broken_connections_per_failover = 16;

} // namespace

std::shared_ptr<EntityStore> SlowStore::connect(std::size_t node) {
    using Step = MemoryEntityStore::Step;
    MemoryEntityStore::Hooks hooks;
    hooks.fault = [this](const MemoryEntityStore::Call&) { return draw_fault(); };
    hooks.schedule = [this, node, life = world_[node].lives](const MemoryEntityStore::Call&, Step step,
                                                             UniqueFunction<void()> work) {
        const Duration delay{random_.between(0, settings_.store_delay_max.count())};
        if (step == Step::Completion) return world_.after(delay, std::move(work));
        world_.after(delay, [this, node, life, work = std::move(work)]() mutable {
            arrive(node, life, std::move(work));
        });
    };
    auto client = database_.another_client();
    client->set_hooks(std::move(hooks));
    return client;
}

MemoryEntityStore::Fault SlowStore::draw_fault() {
    using enum MemoryEntityStore::Fault;
    if (is_healed_ || !random_.chance(settings_.store_failed_permille, 1000)) return None;
    if (random_.chance(1, 2)) return TimedOut;
    if (!random_.chance(1, 2)) return DiskFull;
    if (++broken_connections_ % broken_connections_per_failover == 0) database_.reconnect_clients();
    return Unreachable;
}

/// The call of a process that has died or frozen meanwhile may arrive after its key has a new owner.
void SlowStore::arrive(std::size_t node, std::uint64_t life, UniqueFunction<void()> effect) {
    const World::Node& caller = world_[node];
    if (!caller.running() || caller.lives != life)
        return world_.after(Duration{random_.between(0, late_effect_max.count())}, std::move(effect));
    if (caller.runtime->paused()) return world_.after(caller.paused_until - world_.now(), std::move(effect));
    effect();
}

} // namespace muster::sim
