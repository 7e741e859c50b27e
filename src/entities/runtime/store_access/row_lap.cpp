// SPDX-License-Identifier: Apache-2.0
#include "row_lap.hpp"

#include "entities/shards/activity/type_meter.hpp"
#include "row_pruner.hpp"
#include <algorithm>

namespace muster::sharding {
namespace {

constexpr std::chrono::seconds pause_between_laps{5};
/// So a lap speeds up while it deletes more than 1 % of the rows.
constexpr Duration credit_per_deleted_row = 100 * idle_pause_per_row;
constexpr Duration lap_credit_max = 1'000'000 * idle_pause_per_row;

} // namespace

bool RowLap::is_due(Instant now) const noexcept {
    return !is_waiting_ && now >= next_lap_at_ && now + credit_ >= next_page_at_;
}

void RowLap::note_deleted(std::uint64_t rows) noexcept {
    credit_ = std::min(credit_ + credit_per_deleted_row * static_cast<std::int64_t>(rows), lap_credit_max);
}

void RowLap::read_page(const std::shared_ptr<Storage>& storage, UniqueFunction<void(UnusedRowPage)> done) {
    const auto store = storage->store();
    if (!store) return;
    const Instant now = time_of(node_);
    if (now < next_page_at_) credit_ -= next_page_at_ - now;
    next_page_at_ = now;
    is_waiting_ = true;
    store->list_unused_rows(
        storage->scope(), positions_[storage->scope()->type].from,
        [node = node_, weak = weak_from_this(), weak_storage = std::weak_ptr{storage},
         done = std::move(done)](result<UnusedRowPage> page) mutable {
            node.post([weak, weak_storage, done = std::move(done), page = std::move(page)]() mutable {
                const auto self = weak.lock();
                if (!self) return;
                self->is_waiting_ = false;
                if (const auto alive = weak_storage.lock(); alive && self->note_page(alive, page))
                    done(*std::move(page));
            });
        });
}

bool RowLap::note_page(const std::shared_ptr<Storage>& storage, const result<UnusedRowPage>& page) {
    std::string& from = positions_[storage->scope()->type].from;
    if (!page) {
        report_failed_pruning(node_, storage->scope()->type, page.error());
        if (page.error() == Errc::invalid_argument) from.clear(); // another kind of store has written it
        next_lap_at_ = time_of(node_) + pause_between_laps;
        return false;
    }
    if (!page->scan.next) {
        next_lap_at_ = next_page_at_ + pause_between_laps;
        credit_ = {};
    }
    next_page_at_ += idle_pause_per_row * static_cast<std::int64_t>(page->scan.rows_read);
    const bool is_whole_table = from.empty() && !page->scan.next;
    from = page->scan.next.value_or("");
    if (!is_whole_table) share_position(storage);
    return true;
}

/// Adopts the stored position if another process has written it, and otherwise stores its own.
void RowLap::share_position(const std::shared_ptr<Storage>& storage) {
    const auto store = storage->store();
    if (!store) return;
    const StoreScope& scope = *storage->scope();
    const KeyClaim row{
        std::make_shared<const StoreScope>(StoreScope{scope.cluster, scope.data_center, "muster.laps"}),
        scope.type,
        {}};
    const auto on_row = [weak = weak_from_this(), weak_storage = std::weak_ptr{storage},
                         row](const result<StoredState>& stored) {
        const auto self = weak.lock();
        if (!self) return;
        self->is_waiting_ = false;
        const auto alive = weak_storage.lock();
        const auto open = alive ? alive->store() : nullptr;
        if (!open || !stored) return;
        Position& own = self->positions_[row.key];
        if (stored->version > own.version) {
            own = {stored->state.value_or(""), stored->version};
            return;
        }
        own.version = stored->version + 1;
        open->save(row, own.version, own.from, [](const result<void>&) {});
    };
    is_waiting_ = true;
    store->load(row, [node = node_, on_row](result<StoredState> stored) {
        node.post([on_row, stored = std::move(stored)] { on_row(stored); });
    });
}

} // namespace muster::sharding
