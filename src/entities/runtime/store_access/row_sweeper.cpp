// SPDX-License-Identifier: Apache-2.0
#include "row_sweeper.hpp"

#include "entities/runtime/common/callback_asker.hpp"
#include "entities/runtime/common/sender_name.hpp"
#include "entities/shards/activity/type_meter.hpp"
#include "entities/store/call.hpp"
#include "row_pruner.hpp"
#include <algorithm>
#include <fmt/format.h>

namespace muster::sharding {
namespace {

// At either limit the lap waits for the next round, and erased rows are left to a later lap.
constexpr std::size_t round_rows_max = 100'000;
constexpr std::size_t round_key_bytes_max = std::size_t{16} << 20;
constexpr std::size_t offer_key_bytes_max = std::size_t{64} << 10;
constexpr std::chrono::seconds offer_timeout{10};
/// A database reads a row in about 2 microseconds, so the scan takes far less than 1 % of its time.
constexpr std::chrono::milliseconds pause_per_scanned_send{1};
constexpr std::chrono::seconds pause_between_rounds{5};
/// After a round that has deleted so many rows, the next one makes no pause.
constexpr std::uint64_t backlog_rows_min = 1000;

/// A key of the shard that no entity has.
std::string key_of_offers(Shard shard, std::size_t shard_count) {
    for (std::uint64_t number = 0;; ++number)
        if (std::string key = std::string{prune_manifest} + ' ' + std::to_string(number);
            shard_of_key(key, shard_count) == shard)
            return key;
}

} // namespace

std::shared_ptr<RowSweeper> RowSweeper::of(const NodeInternals& node, const EntityStore* store) {
    return node.shared<RowSweeper>(fmt::format("row sweeper {}", fmt::ptr(store)),
                                   [&node] { return std::make_shared<RowSweeper>(node); });
}

void RowSweeper::tick(const std::shared_ptr<const SweptType>& type, bool is_on_duty) {
    const std::string& name = type->storage->scope()->type;
    if (is_on_duty)
        types_[name] = type;
    else
        types_.erase(name);
    advance();
}

std::shared_ptr<const SweptType> RowSweeper::find(const std::string& type) const {
    const auto found = types_.find(type);
    auto alive = found == types_.end() ? nullptr : found->second.lock();
    return alive && alive->storage->store() && alive->group->core() ? alive : nullptr;
}

std::shared_ptr<const SweptType> RowSweeper::find_from(const std::string& name) const {
    for (auto at = types_.lower_bound(name); at != types_.end(); ++at)
        if (auto type = find(at->first)) return type;
    return name.empty() ? nullptr : find_from({});
}

void RowSweeper::advance() {
    const auto type = find_from(lap_type_);
    if (!type) {
        next_round_ = {};
        if (!is_waiting_) round_.reset();
        return;
    }
    const Instant now = time_of(node_);
    if (lap_->is_due(now) && !is_full())
        lap_->read_page(type->storage,
                        [weak = weak_from_this(), name = type->storage->scope()->type](UnusedRowPage page) {
                            if (const auto self = weak.lock()) self->take(name, std::move(page));
                        });

    if (is_waiting_ || now < next_step_at_) return;
    if (!round_ && !next_round_.rows.empty() && (next_round_.has_erased_rows || now >= next_idle_round_at_))
        round_ = std::exchange(next_round_, {});
    if (round_) scan_sends(*type->storage);
}

// --- the rows of the next round

bool RowSweeper::is_full() const noexcept {
    return next_round_.silent_senders.size() >= round_rows_max ||
           next_round_.key_bytes >= round_key_bytes_max;
}

void RowSweeper::add(const std::string& type, ListedRow row, bool is_from_lap) {
    const auto swept = find(type);
    if (!swept || swept->earlier_clusters->may_run(row.generation)) return;
    if (next_round_.silent_senders.insert(sender_name(type, row.key)).second)
        next_round_.key_bytes += row.key.size();
    next_round_.has_erased_rows = next_round_.has_erased_rows || !is_from_lap;
    const auto shard = static_cast<Shard>(shard_of_key(row.key, swept->group->options().count));
    ListedRow& place = next_round_.rows[{type, shard, is_from_lap}][row.key];
    place = std::move(row);
}

void RowSweeper::add_erased(const std::string& type, std::vector<ListedRow> rows) {
    for (ListedRow& row : rows)
        if (!is_full()) add(type, std::move(row), false);
}

void RowSweeper::take(const std::string& type, UnusedRowPage page) {
    // The types take turns if the store lists only one at a time.
    lap_type_ = page.other_types ? std::string{} : type + '\0';
    // A version that a former server has shown may have been lost, and then be committed anew.
    if (next_round_.server.value_or(page.scan.server) != page.scan.server) next_round_ = {};
    auto by_type = std::move(page.other_types).value_or(UnusedRowPage::RowsByType{});
    by_type[type] = std::move(page.rows);
    for (auto& [name, rows] : by_type)
        for (UnusedRow& row : rows) add(name, listed_row(std::move(row)), true);
    if (!next_round_.rows.empty()) next_round_.server = std::move(page.scan.server);
    advance();
}

// --- the scan of the sends

void RowSweeper::scan_sends(const Storage& storage) {
    const auto store = storage.store();
    if (!store) return;
    is_waiting_ = true;
    store->list_waiting_senders(
        storage.scope(), round_->sends_from,
        [node = node_, weak = weak_from_this(), scope = storage.scope()](result<WaitingSenderPage> page) {
            node.post([weak, scope, page = std::move(page)] {
                const auto self = weak.lock();
                if (!self) return;
                self->is_waiting_ = false;
                if (page) return self->take(*page);
                report_failed_pruning(self->node_, scope->type, page.error());
                self->end_round();
            });
        });
}

void RowSweeper::take(const WaitingSenderPage& page) {
    // A failover can bring back a send that the former server had seen consumed.
    if (round_->server.value_or(page.scan.server) != page.scan.server) return end_round();
    round_->server = page.scan.server;
    round_->scanned_sends += page.scan.rows_read;
    for (const std::string& sender : page.senders) round_->silent_senders.erase(sender);
    next_step_at_ = time_of(node_);
    if (!has_backlog_)
        next_step_at_ += pause_per_scanned_send * static_cast<std::int64_t>(page.scan.rows_read);
    if (!page.scan.next) return offer_next();
    round_->sends_from = *page.scan.next;
}

// --- the offers

PruneRequest RowSweeper::take_request(const SweptType& type, std::map<std::string, ListedRow>& rows) const {
    PruneRequest request{round_->server.value_or("")};
    for (std::size_t bytes = 0;
         !rows.empty() && request.rows.size() < store::pruned_rows_max && bytes < offer_key_bytes_max;
         rows.erase(rows.begin())) {
        ListedRow& row = rows.begin()->second;
        if (!round_->silent_senders.contains(sender_name(type.storage->scope()->type, row.key)) ||
            type.earlier_clusters->may_run(row.generation))
            continue;
        bytes += row.key.size();
        request.rows.push_back(std::move(row));
    }
    return request;
}

void RowSweeper::offer_next() {
    while (!round_->rows.empty()) {
        const auto first = round_->rows.begin();
        const Batch batch = first->first;
        const auto type = find(batch.type);
        const PruneRequest request = type ? take_request(*type, first->second) : PruneRequest{};
        if (!type || first->second.empty()) round_->rows.erase(first);
        if (request.rows.empty() || !type->group->core()->owner(batch.shard)) continue;

        const auto on_reply = [is_from_lap = batch.is_from_lap, offered = request.rows.size()](
                                  RowSweeper& self, const result<Answer>& answer) {
            self.is_waiting_ = false;
            if (answer)
                if (const auto reply = decode_record<PruneReply>(answer->payload.text())) {
                    const auto deleted = std::min<std::uint64_t>(reply->deleted_rows, offered);
                    self.round_->deleted_rows += deleted;
                    if (is_from_lap) self.lap_->note_deleted(deleted);
                }
            self.offer_next();
        };
        is_waiting_ = true;
        const std::string payload = encode_record(request);
        return type->group->router().ask(batch.shard,
                                         key_of_offers(batch.shard, type->group->options().count),
                                         {.manifest = prune_manifest, .payload = payload_of(payload)},
                                         offer_timeout, node_loop_asker(node_, weak_from_this(), on_reply));
    }
    end_round();
}

/// Each lap finds the rows that must stay again, so a round that has deleted nothing is paced as a lap is.
void RowSweeper::end_round() {
    const Instant now = time_of(node_);
    has_backlog_ = round_->deleted_rows >= backlog_rows_min;
    next_step_at_ = has_backlog_ ? now : std::max<Instant>(next_step_at_, now + pause_between_rounds);
    next_idle_round_at_ = now;
    if (round_->deleted_rows == 0)
        next_idle_round_at_ += idle_pause_per_row * static_cast<std::int64_t>(round_->scanned_sends);
    round_.reset();
}

} // namespace muster::sharding
