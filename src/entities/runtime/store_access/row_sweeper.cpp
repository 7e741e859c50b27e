// SPDX-License-Identifier: Apache-2.0
#include "row_sweeper.hpp"

#include "entities/runtime/common/callback_asker.hpp"
#include "entities/runtime/common/sender_name.hpp"
#include "entities/store/call.hpp"
#include "row_pruner.hpp"
#include <algorithm>

namespace muster::sharding {
namespace {

// A round stops listing at either limit, and the next one goes on from there.
constexpr std::size_t round_rows_max = 100'000;
constexpr std::size_t round_key_bytes_max = std::size_t{16} << 20;
constexpr std::size_t offer_key_bytes_max = std::size_t{64} << 10;
constexpr std::chrono::seconds offer_timeout{10};
/// A database reads a row in about 2 microseconds, so a sweep takes far less than 1 % of its time.
constexpr std::chrono::milliseconds pause_per_scanned_row{1};
constexpr std::chrono::seconds pause_between_rounds{5};
/// After a round that has deleted so many rows, the next one makes no pause.
constexpr std::uint64_t backlog_rows_min = 1000;

/// A key of the shard that no entity has. The shard may move to a host of 0.14.0 while an offer is under way.
/// That host rejects the offer, but would crash if its key belonged to another shard.
std::string key_of_offers(Shard shard, std::size_t shard_count) {
    for (std::uint64_t number = 0;; ++number)
        if (std::string key = std::string{prune_manifest} + ' ' + std::to_string(number);
            shard_of_key(key, shard_count) == shard)
            return key;
}

} // namespace

template <class Page>
EntityStore::Done<Page> RowSweeper::then_take_page() {
    return [node = group_->node(), weak = weak_from_this()](result<Page> page) {
        node.post([weak, page = std::move(page)]() mutable {
            const auto self = weak.lock();
            if (!self) return;
            self->is_waiting_ = false;
            if (!page)
                report_failed_pruning(self->group_->node(), self->group_->options().name, page.error());
            if (!page || !self->note_progress(page->scan)) return self->abandon_round();
            self->take(*std::move(page));
        });
    };
}

void RowSweeper::on_pulse(const UniqueAddress& from, const Pulse& pulse) {
    if (!pulse.prunes || !pruning_hosts_.insert(id_of(from)).second) return;
    std::set<NodeId> current;
    for (const UniqueAddress& host : group_->core()->hosts())
        if (pruning_hosts_.contains(id_of(host))) current.insert(id_of(host));
    pruning_hosts_ = std::move(current);
}

/// A leaving host counts too, since it may still run entities.
bool RowSweeper::do_all_hosts_prune() {
    const NodeId self = id_of(group_->node().snapshot().self());
    return std::ranges::all_of(group_->core()->hosts(), [&](const UniqueAddress& host) {
        return id_of(host) == self || pruning_hosts_.contains(id_of(host));
    });
}

void RowSweeper::tick(Instant now, bool is_on_duty) {
    may_sweep_ = is_on_duty && do_all_hosts_prune();
    if (is_waiting_) return;
    if (!may_sweep_) return round_.reset();
    if (now >= next_page_at_) read_page();
}

// --- the scans

void RowSweeper::read_page() {
    const auto store = storage_->store();
    if (!store) return;
    if (!round_) round_ = Round{.from = next_round_from_};
    is_waiting_ = true;
    if (round_->stage == Round::Stage::ListsRows)
        store->list_unused_rows(storage_->scope(), round_->from, then_take_page<UnusedRowPage>());
    else
        store->list_waiting_senders(storage_->scope(), round_->from, then_take_page<WaitingSenderPage>());
}

/// A failover can bring back a send that the former server had seen consumed.
bool RowSweeper::note_progress(const ScanProgress& scan) {
    if (round_->server.value_or(scan.server) != scan.server) return false;
    round_->server = scan.server;
    round_->from = scan.next.value_or("");
    next_page_at_ = time_of(group_->node());
    if (!is_first_lap_ && !has_backlog_)
        next_page_at_ += pause_per_scanned_row * static_cast<std::int64_t>(scan.rows_read);
    return true;
}

void RowSweeper::take(UnusedRowPage page) {
    Round& round = *round_;
    for (UnusedRow& row : page.rows) {
        round.key_bytes += row.key.size();
        round.silent_senders.insert(sender_name(group_->options().name, row.key));
        round.rows[static_cast<Shard>(shard_of_key(row.key, group_->options().count))].push_back(
            std::move(row));
    }
    if (page.scan.next && round.silent_senders.size() < round_rows_max &&
        round.key_bytes < round_key_bytes_max)
        return;

    round.listed_to = std::move(page.scan.next);
    round.from.clear();
    round.stage = Round::Stage::ScansSends;
    if (round.rows.empty()) end_round();
}

void RowSweeper::take(const WaitingSenderPage& page) {
    for (const std::string& sender : page.senders) round_->silent_senders.erase(sender);
    if (page.scan.next) return;
    round_->stage = Round::Stage::Offers;
    offer_next();
}

// --- the offers

PruneRequest RowSweeper::take_request(std::vector<UnusedRow>& rows) {
    PruneRequest request{round_->server.value_or("")};
    for (std::size_t bytes = 0;
         !rows.empty() && request.rows.size() < store::pruned_rows_max && bytes < offer_key_bytes_max;
         rows.pop_back()) {
        UnusedRow& row = rows.back();
        if (round_->silent_senders.erase(sender_name(group_->options().name, row.key)) == 0) continue;
        bytes += row.key.size();
        request.rows.push_back(
            {std::move(row.key), row.fence.generation, row.fence.token, row.fence.activation, row.version});
    }
    return request;
}

/// The rows of an offer that fails are found again in the next lap.
void RowSweeper::offer_next() {
    if (!may_sweep_ || !group_->core() || !do_all_hosts_prune()) return abandon_round();
    const auto on_reply = [](RowSweeper& self, const result<Answer>& answer) {
        self.is_waiting_ = false;
        if (answer)
            if (const auto reply = decode_record<PruneReply>(answer->payload.text()))
                self.round_->deleted_rows += reply->deleted_rows;
        self.offer_next();
    };
    while (!round_->rows.empty()) {
        const auto first = round_->rows.begin();
        const Shard shard = first->first;
        const PruneRequest request = take_request(first->second);
        if (first->second.empty()) round_->rows.erase(first);
        if (request.rows.empty() || !group_->core()->owner(shard)) continue;

        is_waiting_ = true;
        const std::string payload = encode_record(request);
        return group_->router().ask(shard, key_of_offers(shard, group_->options().count),
                                    {.manifest = prune_manifest, .payload = payload_of(payload)},
                                    offer_timeout,
                                    node_loop_asker(group_->node(), weak_from_this(), on_reply));
    }
    end_round();
}

void RowSweeper::end_round() {
    is_first_lap_ = is_first_lap_ && round_->listed_to;
    has_backlog_ = round_->deleted_rows >= backlog_rows_min;
    next_round_from_ = round_->listed_to.value_or("");
    round_.reset();
    const Instant now = time_of(group_->node());
    next_page_at_ = has_backlog_ ? now : std::max<Instant>(next_page_at_, now + pause_between_rounds);
}

/// The next round begins where this one has.
void RowSweeper::abandon_round() {
    round_.reset();
    next_page_at_ = time_of(group_->node()) + pause_between_rounds;
}

} // namespace muster::sharding
