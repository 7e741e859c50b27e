// SPDX-License-Identifier: Apache-2.0
#include "storage.hpp"

#include "entities/shards/activity/type_meter.hpp"
#include <iterator>

namespace muster::sharding {
namespace {

/// The poller takes them twice a second.
constexpr std::size_t erased_rows_max = 10'000;
constexpr std::size_t erased_bytes_per_tell = std::size_t{64} << 10;

std::shared_ptr<const StoreScope> scope_of(const NodeInternals& node, std::string type) {
    const auto state = node.snapshot().state;
    return std::make_shared<const StoreScope>(
        StoreScope{state->self.address().system, state->self_data_center, std::move(type)});
}

} // namespace

Storage::Storage(NodeInternals node, std::string type, std::shared_ptr<EntityStore> store)
    : node_(std::move(node)), scope_(scope_of(node_, std::move(type))),
      reconnects_(store ? store->database_reconnects() : nullptr), store_(std::move(store)) {
    const auto* const own = dynamic_cast<const muster::store::Metered*>(store_.get());
    if (!own)
        meter_ = std::make_shared<muster::store::StoreMeter>(
            "store of " + scope_->type, [services = node_] { return time_of(services); });
    TypeMeter::of(node_, scope_->type)->set_store(own ? own->meter : meter_);
}

std::shared_ptr<EntityStore> Storage::store() const {
    const std::scoped_lock lock{mutex_};
    return store_;
}

TimeBounds Storage::time_bounds(Now now) const {
    const auto open = store();
    const std::optional<WallTime> of_database = open ? open->database_clock() : std::nullopt;
    return bounds_of(now.wall, of_database ? of_database : hosts_clock_.read(now.monotonic));
}

void Storage::note_erased(UnusedRow row) {
    const std::scoped_lock lock{mutex_};
    if (erased_.size() < erased_rows_max) erased_.push_back(std::move(row));
}

std::vector<UnusedRow> Storage::take_erased() {
    const std::scoped_lock lock{mutex_};
    auto end = erased_.begin();
    for (std::size_t bytes = 0; end != erased_.end() && bytes < erased_bytes_per_tell; ++end)
        bytes += sizeof(KeyFence) + end->key.size();
    std::vector<UnusedRow> rows{std::make_move_iterator(erased_.begin()), std::make_move_iterator(end)};
    erased_.erase(erased_.begin(), end);
    return rows;
}

void Storage::stop() {
    std::unique_lock lock{mutex_};
    const auto store = std::move(store_);
    lock.unlock();
}

} // namespace muster::sharding
