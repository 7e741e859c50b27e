// SPDX-License-Identifier: Apache-2.0
#include "earlier_clusters.hpp"

#include <algorithm>

namespace muster::sharding {
namespace {

/// About 40 s, which is longer than the silence after which an outranked cluster takes over.
constexpr std::uint64_t unechoed_beats_min = 8;

} // namespace

EarlierClusters::EarlierClusters(NodeInternals node, std::shared_ptr<Storage> storage,
                                 std::shared_ptr<const Generation> generation)
    : node_(std::move(node)), storage_(std::move(storage)), generation_(std::move(generation)),
      row_{std::make_shared<const StoreScope>(
               StoreScope{storage_->scope()->cluster, storage_->scope()->data_center, "muster.echoes"}),
           storage_->scope()->type,
           {}} {}

void EarlierClusters::tick(bool beats) {
    const auto store = storage_->store();
    if (!store || beat_ == generation_->last_beat()) return;
    beat_ = generation_->last_beat();
    if (newest_generation_ != generation_->newest()) {
        newest_generation_ = generation_->newest();
        first_beat_ = beat_;
        read_at_ = 0;
    }
    if (generation_->is_outranked())
        write_echo(*store);
    else if (beats)
        read_echo(*store);
}

/// Each host echoes, so that a failover leaves no gap. Only the first write of a version takes effect.
void EarlierClusters::write_echo(EntityStore& store) {
    const auto save = [weak = weak_from_this()] {
        const auto self = weak.lock();
        if (const auto open = self ? self->storage_->store() : nullptr)
            open->save(self->row_, self->beat_, {}, [](const result<void>&) {});
    };
    store.load(row_, [node = node_, save](const result<StoredState>& row) {
        if (row) node.post(save);
    });
}

void EarlierClusters::read_echo(EntityStore& store) {
    store.load_unclaimed(
        row_, [node = node_, weak = weak_from_this(), beat = beat_](const result<StoredState>& row) {
            if (!row) return;
            node.post([weak, beat, echo = row->version] {
                const auto self = weak.lock();
                if (!self || beat != self->beat_) return;
                self->read_at_ = beat;
                self->echo_ = echo;
            });
        });
}

bool EarlierClusters::may_run(std::uint64_t generation) const noexcept {
    const std::uint64_t own = generation_->last_known();
    if (generation == own && own != 0) return false;
    // The read for the last beat may be under way.
    return own != newest_generation_ || read_at_ + 1 < generation_->last_beat() ||
           read_at_ < std::max(first_beat_, echo_) + unechoed_beats_min;
}

} // namespace muster::sharding
