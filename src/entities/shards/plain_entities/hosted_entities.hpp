// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The entities of one type on one node: their creation, passivation and hand-over.
#include "entity_table.hpp"
#include "net/time_budget.hpp"
#include "node/node_internals.hpp"
#include <atomic>

namespace muster::sharding {

/// Shard s belongs to part s % parts. Each part gets one call at a time, as a ShardGroup calls its host.
/// size() is for any thread.
class HostedEntities {
public:
    /// An entity is idle once this many whole sweep periods have passed without a message.
    static constexpr std::uint32_t sweeps_per_timeout = 4;

    /// `entities` must outlive this object.
    HostedEntities(NodeInternals node, const Entities& entities, const ShardGroupOptions& options,
                   const EntityHost& host);

    /// Throws ErrorException for a malformed state.
    void begin(ShardStart start);
    bool has_begun(std::size_t shard) const noexcept { return shards_[shard].table != nullptr; }
    void note_end_timed_out(std::size_t shard) const;
    /// Saves and destroys entities. Returns the shard's state once none is left.
    std::optional<std::string> unload_some(std::size_t shard, net::TimeBudget& budget);
    /// Destroys the shard's entities without saving them.
    void discard(std::size_t shard) noexcept;
    void discard_all() noexcept;
    /// Throws what the entity or its creation throws.
    void receive(std::size_t shard, std::string_view key, const Delivery& message);
    const EntityTable* table(std::size_t shard) const noexcept { return shards_[shard].table.get(); }
    /// Passivates idle entities of one part, within the time budget. True when its whole sweep is over.
    bool sweep_some(const ShardGroup& group, std::size_t part, net::TimeBudget budget);
    std::size_t parts() const noexcept { return sweeps_.size(); }

    std::size_t size() const noexcept { return size_.load(std::memory_order_relaxed); }

private:
    struct alignas(64) Sweep {
        std::uint32_t count = 0; ///< how many have started; wraps
        bool is_under_way = false;
        std::size_t shard = 0;
        std::size_t slot = 0;
    };
    struct Shard {
        std::unique_ptr<EntityTable> table; ///< null unless the shard has begun
        const Sweep* sweep = nullptr;       ///< of its part
        FencingToken token;
        std::uint32_t begun_at = 0; ///< in sweeps; the last use of its dormant states
    };

    std::unique_ptr<Entity> create(std::size_t shard, std::string_view key, const EntityTable::Slot* dormant);
    void passivate(EntityTable& table, EntityTable::Slot& slot);
    /// True if it has erased the slot.
    bool passivate_if_idle(const ShardGroup& group, std::size_t shard, EntityTable::Slot& slot);
    void note_thrown(std::string_view call, std::string_view key, const std::string& why) const;
    void add(Counter* counter) const;
    void add_to_size(std::int64_t keys) noexcept;

    const NodeInternals node_;
    const Entities& entities_;
    const std::string name_;
    const decltype(EntityHost::create) create_;
    const std::size_t entities_max_;
    std::uint64_t seed_ = 0;
    // Valid inside NodeInternals::with_runtime.
    Counter* started_ = nullptr;
    Counter* passivated_ = nullptr;
    Gauge* held_ = nullptr;

    std::vector<Shard> shards_;
    std::vector<Sweep> sweeps_; ///< by part
    alignas(64) std::atomic<std::size_t> size_{0};
};

} // namespace muster::sharding
