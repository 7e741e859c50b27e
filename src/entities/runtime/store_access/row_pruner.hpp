// SPDX-License-Identifier: Apache-2.0
#pragma once
/// RowPruner: the part that a shard's owner has in pruning (internals/actors.md, Pruning). It chooses the
/// rows that may go and the floor that replaces them, and remembers the floors that it has sent to the store.
#include "entities/runtime/common/actor_context.hpp"
#include <functional>
#include <map>
#include <muster/sharding/entity_store.hpp>
#include <optional>

namespace muster::sharding {

/// Logs why the store has refused a scan or a deletion. The poll reports a store that is only away or busy.
void report_failed_pruning(const NodeInternals& node, const std::string& type, const Error& why);

ListedRow listed_row(UnusedRow row);

/// For the shards of one loop, on its thread.
class RowPruner {
public:
    using KeyFilter = std::function<bool(std::string_view)>;

    explicit RowPruner(const ActorContext& context) noexcept : context_(context) {}

    /// Handles a PruneRequest. `next` is the fence of the shard's next activation, without its generation.
    /// No key that `is_in_use` is pruned.
    void prune(Shard shard, KeyFence next, const KeyFilter& is_in_use, const Delivery& request);
    /// The highest floor that this host has sent for the shard. Zero if it has sent none.
    KeyFence sent_floor(Shard shard) const;

private:
    const ActorContext& context_;
    std::optional<Instant> first_offer_at_;
    std::map<Shard, KeyFence> floors_; ///< they outlast a move, since a lent key may still be loading
};

} // namespace muster::sharding
