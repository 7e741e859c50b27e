// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The database of a scenario with Actors: a MemoryEntityStore with delays and faults in virtual time.
#include "../scenario.hpp"
#include <muster/sharding/memory_entity_store.hpp>
#include <muster/sim/world.hpp>

namespace muster::sim {

/// It must outlive the World.
class SlowStore {
public:
    SlowStore(World& world, const Scenario::ActorSettings& settings, std::uint64_t seed)
        : world_(world), settings_(settings), random_(seed ^ 0x73746f7265ULL) {}

    /// For the process that runs on `node` now.
    std::shared_ptr<EntityStore> connect(std::size_t node);
    /// No call fails from now on.
    void heal() noexcept { is_healed_ = true; }
    MemoryEntityStore& database() noexcept { return database_; }

private:
    MemoryEntityStore::Fault draw_fault();
    void arrive(std::size_t node, std::uint64_t life, UniqueFunction<void()> effect);

    World& world_;
    const Scenario::ActorSettings settings_;
    Random random_;
    MemoryEntityStore database_;
    std::uint64_t broken_connections_ = 0;
    bool is_healed_ = false;
};

} // namespace muster::sim
