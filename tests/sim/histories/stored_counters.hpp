// SPDX-License-Identifier: Apache-2.0
#pragma once
/// StoredCounters is the application of a history with shards: one durable counter per shard, in a database
/// that no cut affects. It records second owners and lost writes in an Outcome. Each new owner of a shard
/// increments the counter once, so both sides of a split leave their fences in the database.
#include "journal.hpp"
#include "outcome.hpp"
#include <muster/sharding/memory_entity_store.hpp>

namespace muster::histories {

class StoredCounters {
public:
    StoredCounters(sim::World& world, Journal& journal, Outcome& outcome, std::size_t shard_count)
        : world_(world), journal_(journal), outcome_(outcome), hosts_(world.size()), shards_(shard_count) {}

    /// Call it when a node starts, and keep the result until that node ends.
    std::shared_ptr<void> host_on(sim::World::Node& node);
    /// `is_excused`: an operator's Downs may keep two sides apart, and each may run every shard.
    void sample(bool is_excused);
    /// As of the latest sample.
    bool has_one_owner_per_shard() const { return has_one_owner_per_shard_; }
    /// Runs the simulation until every counter has been incremented again. False if that exceeds `limit`.
    bool write_every_key(Duration limit);

private:
    struct Host;
    struct Shard {
        std::size_t begins = 0;        ///< on all hosts
        std::int64_t acknowledged = 0; ///< the highest value in a reply
    };

    bool sample_ownership(Host& host, std::size_t shard, bool is_excused);
    void increment(const Host& host, std::size_t shard);

    sim::World& world_;
    Journal& journal_;
    Outcome& outcome_;
    MemoryEntityStore database_;
    std::vector<std::weak_ptr<Host>> hosts_; ///< by machine
    std::vector<Shard> shards_;
    bool has_one_owner_per_shard_ = false;
    bool has_second_owner_ = false;
};

} // namespace muster::histories
