// SPDX-License-Identifier: Apache-2.0
#include "send_queue.hpp"

#include "base/ensure.hpp"
#include "entities/store/row_names.hpp"
#include <algorithm>

namespace muster::sharding {
namespace {

/// Of one read. A database returns this many rows in some tens of milliseconds.
constexpr std::uint32_t page_rows_max = 8192;
constexpr std::uint32_t page_queues_max = 256;
/// The first page of a survey has all sends of most keys. Further pages are for many senders, and read little
/// of each.
constexpr std::uint32_t first_survey_rows_per_sender = page_rows_max / page_queues_max;
constexpr std::uint32_t later_survey_rows_per_sender = 2;
/// A queue that has used up its rows reads this many times more, so a long one gets full pages after three
/// reads.
constexpr std::uint32_t share_growth = 8;

std::size_t bytes_of(const SentMessage& send) noexcept {
    return send.payload.size() + send.trace_context.size() + send.sender_key.size() +
           (send.unreadable ? send.unreadable->size() : 0);
}

/// Removes the leading rows of this sender from `rows`, and returns them.
std::span<StoredReminder> take_front(std::span<StoredReminder>& rows, std::string_view sender) {
    const auto end = std::ranges::find_if(
        rows, [sender](const StoredReminder& row) { return store::sender_of(row.name) != sender; });
    const auto count = static_cast<std::size_t>(end - rows.begin());
    return std::exchange(rows, rows.subspan(count)).first(count);
}

} // namespace

void SendQueue::skip_through(std::string_view name) {
    std::string& skipped_to = skipped_to_[std::string{store::sender_of(name)}];
    if (name > skipped_to) skipped_to = name;
}

void SendQueue::block(std::string_view sender) {
    ++blocked_sends_; // the failing one, which is in no queue
    block_queue(sender);
}

void SendQueue::restrict_to(const SenderSet& senders) {
    is_surveyed_ = true;
    // Most of them fail again, so the first read of each is short.
    for (const std::string& sender : senders) queue_of(sender)->second.share = 0;
}

void SendQueue::block_queue(std::string_view sender) {
    blocked_.emplace(sender);
    const auto queue = queues_.find(sender);
    if (queue == queues_.end()) return;
    blocked_sends_ += queue->second.rows.size();
    for (const SentMessage& send : queue->second.rows) blocked_bytes_ += send.row_bytes;
    has_unread_blocked_sends_ = has_unread_blocked_sends_ || queue->second.has_more;
    remove(queue);
}

std::optional<std::size_t> SendQueue::blocked_sends() const noexcept {
    if (has_unread_blocked_sends_) return std::nullopt;
    return blocked_sends_;
}

// --- reading

bool SendQueue::needs_read() const noexcept {
    return !is_surveyed_ || (!order_.empty() && queues_.find(order_.begin()->second)->second.rows.empty());
}

/// All queues together are to fit the memory. But if the senders have sent in bursts, a queue reads a whole
/// burst.
std::uint32_t SendQueue::next_share(const SenderQueue& queue) const noexcept {
    const std::size_t room = std::min(rows_max, bytes_max / std::max<std::size_t>(queue.row_bytes, 1)) / 2;
    const std::size_t fair =
        std::min<std::size_t>(room / queues_.size(), std::size_t{queue.share} * share_growth);
    const std::size_t share = std::max(fair, std::min(2 * burst(), room));
    return static_cast<std::uint32_t>(std::clamp<std::size_t>(share, 1, page_rows_max / 2));
}

void SendQueue::add_to(WaitingRowQuery& query) {
    if (!is_surveyed_) {
        const std::uint32_t rows =
            surveyed_senders_ == 0 ? first_survey_rows_per_sender : later_survey_rows_per_sender;
        query.senders = {surveyed_to_, page_rows_max / rows, rows};
        return;
    }
    // The queues that are next will soon need rows too. Those in the first half of the memory are not shed.
    std::size_t page_rows = 0;
    std::size_t rows_ahead = 0;
    std::size_t bytes_ahead = 0;
    std::uint32_t queues = 0;
    for (const auto& [age, sender] : order_) {
        const SenderQueue& queue = queues_.find(sender)->second;
        std::size_t rows = queue.rows.size();
        if (queue.has_more && rows <= std::max<std::size_t>(queue.share / 2, burst())) {
            query.sends.push_back({rows == 0 ? queue.taken_to : queue.rows.back().name, next_share(queue)});
            page_rows += query.sends.back().rows_max;
            rows += query.sends.back().rows_max;
        }
        rows_ahead += rows;
        bytes_ahead += rows * queue.row_bytes;
        if (++queues == page_queues_max || page_rows >= page_rows_max || rows_ahead >= rows_max / 2 ||
            bytes_ahead >= bytes_max / 2)
            break;
    }
}

void SendQueue::take(const WaitingRowQuery& query, std::span<StoredReminder> rows, bool is_cut,
                     WallTime now) {
    if (query.senders.senders_max > 0) {
        std::uint32_t senders = 0;
        for (; !rows.empty(); ++senders) {
            surveyed_to_ = store::sender_of(rows.front().name);
            const auto own = take_front(rows, surveyed_to_);
            const bool is_full = own.size() >= query.senders.rows_per_sender || (is_cut && rows.empty());
            append(surveyed_to_, own, is_full, now);
        }
        surveyed_senders_ += senders;
        const bool has_seen_all = !is_cut && senders < query.senders.senders_max;
        if (has_seen_all) surveyed_to_.clear();
        is_surveyed_ = has_seen_all || surveyed_senders_ >= senders_max;
    }
    for (const WaitingRowQuery::Sends& part : query.sends) {
        if (is_cut && rows.empty()) break;
        const auto own = take_front(rows, store::sender_of(part.after));
        append(store::sender_of(part.after), own, own.size() >= part.rows_max || (is_cut && rows.empty()),
               now);
    }
    shed();
}

SendQueue::SenderQueues::iterator SendQueue::queue_of(std::string_view sender) {
    const auto [queue, is_new] = queues_.try_emplace(std::string{sender});
    if (!is_new) return queue;
    const auto skipped = skipped_to_.extract(queue->first);
    queue->second.taken_to = skipped ? skipped.mapped() : queue->first; // which sorts before all of its sends
    order_.emplace(queue->second.age, queue->first);
    return queue;
}

void SendQueue::append(std::string_view sender, std::span<StoredReminder> rows, bool has_more, WallTime now) {
    const auto at = queue_of(sender);
    SenderQueue& queue = at->second;
    queue.has_more = has_more;
    queue.share = static_cast<std::uint32_t>(std::clamp<std::size_t>(rows.size(), 1, page_rows_max));
    bool must_wait = blocked_.contains(sender);
    for (StoredReminder& row : rows) {
        if (row.name <= queue.taken_to) continue;
        queue.row_bytes = static_cast<std::uint32_t>(row.message.size());
        const SentMessage& send = queue.rows.emplace_back(std::get<SentMessage>(parse_row(std::move(row))));
        // Only a head has been attempted.
        must_wait = must_wait || (queue.rows.size() == 1 && send.attempts > 0 && send.next_attempt_at > now);
        ++rows_;
        bytes_ += bytes_of(send);
    }
    if (must_wait) return block_queue(at->first);
    if (!queue.rows.empty()) return reorder(at, queue.rows.front().sent_at);
    if (!has_more) remove(at);
}

void SendQueue::shed() {
    for (auto at = order_.rbegin();
         (rows_ > rows_max || bytes_ > bytes_max) && std::next(at) != order_.rend(); ++at) {
        SenderQueue& queue = queues_.find(at->second)->second;
        queue.has_more = queue.has_more || !queue.rows.empty();
        drop_rows(queue);
    }
}

// --- the order

const SentMessage* SendQueue::next() const noexcept {
    if (order_.empty() || needs_read()) return nullptr;
    return &queues_.find(order_.begin()->second)->second.rows.front();
}

const SentMessage* SendQueue::find_head(const MessageFilter& matches) const {
    for (const auto& [age, sender] : order_) {
        const std::list<SentMessage>& rows = queues_.find(sender)->second.rows;
        if (!rows.empty() && matches(rows.front())) return &rows.front();
    }
    return nullptr;
}

SentMessage SendQueue::pop() {
    MUSTER_ENSURE(next() != nullptr, "only a send that next() has returned leaves the queue");
    const auto at = queues_.find(order_.begin()->second);
    SenderQueue& queue = at->second;
    SentMessage send = std::move(queue.rows.front());
    queue.rows.pop_front();
    --rows_;
    bytes_ -= bytes_of(send);
    queue.taken_to = send.name;
    if (burst_sender_ != at->first) last_burst_ = std::exchange(burst_, 0);
    burst_sender_ = at->first;
    ++burst_;
    if (!queue.rows.empty())
        reorder(at, queue.rows.front().sent_at);
    else if (!queue.has_more)
        remove(at);
    return send;
}

void SendQueue::reorder(SenderQueues::iterator queue, WallTime age) {
    if (age == queue->second.age) return;
    auto entry = order_.extract({queue->second.age, queue->first});
    entry.value().first = queue->second.age = age;
    order_.insert(std::move(entry));
}

void SendQueue::remove(SenderQueues::iterator queue) {
    drop_rows(queue->second);
    order_.erase({queue->second.age, queue->first});
    queues_.erase(queue);
}

void SendQueue::drop_rows(SenderQueue& queue) noexcept {
    for (const SentMessage& send : queue.rows) bytes_ -= bytes_of(send);
    rows_ -= queue.rows.size();
    queue.rows.clear();
}

} // namespace muster::sharding
