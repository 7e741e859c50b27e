// SPDX-License-Identifier: Apache-2.0
#include "send_queue.hpp"

#include "entity_store/row_names.hpp"
#include <algorithm>
#include <muster/ensure.hpp>

namespace muster::sharding {
namespace {

/// Of one read. A database returns this many rows in some tens of milliseconds.
constexpr std::uint32_t page_rows_max = 8192;
constexpr std::uint32_t page_lanes_max = 256;
/// The first page of a survey has all sends of most keys. Further pages are for many senders, and read little
/// of each.
constexpr std::uint32_t first_survey_rows_per_sender = page_rows_max / page_lanes_max;
constexpr std::uint32_t later_survey_rows_per_sender = 2;
/// A lane that has used up its rows reads this many times more, so a long one gets full pages after three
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
    ++blocked_sends_; // the failing one, which is in no lane
    block_lane(sender);
}

void SendQueue::restrict_to(const SenderSet& senders) {
    is_surveyed_ = true;
    // Most of them fail again, so the first read of each is short.
    for (const std::string& sender : senders) lane_of(sender)->second.share = 0;
}

void SendQueue::block_lane(std::string_view sender) {
    blocked_.emplace(sender);
    const auto lane = lanes_.find(sender);
    if (lane == lanes_.end()) return;
    blocked_sends_ += lane->second.rows.size();
    for (const SentMessage& send : lane->second.rows) blocked_bytes_ += send.row_bytes;
    has_unread_blocked_sends_ = has_unread_blocked_sends_ || lane->second.has_more;
    remove(lane);
}

std::optional<std::size_t> SendQueue::blocked_sends() const noexcept {
    if (has_unread_blocked_sends_) return std::nullopt;
    return blocked_sends_;
}

// --- reading

bool SendQueue::needs_read() const noexcept {
    return !is_surveyed_ || (!order_.empty() && lanes_.find(order_.begin()->second)->second.rows.empty());
}

/// All lanes together are to fit the memory. But if the senders have sent in bursts, a lane reads a whole
/// burst.
std::uint32_t SendQueue::next_share(const Lane& lane) const noexcept {
    const std::size_t room = std::min(rows_max, bytes_max / std::max<std::size_t>(lane.row_bytes, 1)) / 2;
    const std::size_t fair =
        std::min<std::size_t>(room / lanes_.size(), std::size_t{lane.share} * share_growth);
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
    // The lanes that are next will soon need rows too. Those in the first half of the memory are not shed.
    std::size_t page_rows = 0;
    std::size_t rows_ahead = 0;
    std::size_t bytes_ahead = 0;
    std::uint32_t lanes = 0;
    for (const auto& [age, sender] : order_) {
        const Lane& lane = lanes_.find(sender)->second;
        std::size_t rows = lane.rows.size();
        if (lane.has_more && rows <= std::max<std::size_t>(lane.share / 2, burst())) {
            query.sends.push_back({rows == 0 ? lane.taken_to : lane.rows.back().name, next_share(lane)});
            page_rows += query.sends.back().rows_max;
            rows += query.sends.back().rows_max;
        }
        rows_ahead += rows;
        bytes_ahead += rows * lane.row_bytes;
        if (++lanes == page_lanes_max || page_rows >= page_rows_max || rows_ahead >= rows_max / 2 ||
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
            append(surveyed_to_, own, is_full && !reads_all_, now);
        }
        surveyed_senders_ += senders;
        const bool has_seen_all = reads_all_ || (!is_cut && senders < query.senders.senders_max);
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

SendQueue::Lanes::iterator SendQueue::lane_of(std::string_view sender) {
    const auto [lane, is_new] = lanes_.try_emplace(std::string{sender});
    if (!is_new) return lane;
    const auto skipped = skipped_to_.extract(lane->first);
    lane->second.taken_to = skipped ? skipped.mapped() : lane->first; // which sorts before all of its sends
    order_.emplace(lane->second.age, lane->first);
    return lane;
}

void SendQueue::append(std::string_view sender, std::span<StoredReminder> rows, bool has_more, WallTime now) {
    const auto at = lane_of(sender);
    Lane& lane = at->second;
    lane.has_more = has_more;
    lane.share = static_cast<std::uint32_t>(std::clamp<std::size_t>(rows.size(), 1, page_rows_max));
    bool must_wait = blocked_.contains(sender);
    for (StoredReminder& row : rows) {
        if (row.name <= lane.taken_to) continue;
        lane.row_bytes = static_cast<std::uint32_t>(row.message.size());
        const SentMessage& send = lane.rows.emplace_back(std::get<SentMessage>(parse_row(std::move(row))));
        // Only a head has been attempted.
        must_wait = must_wait || (lane.rows.size() == 1 && send.attempts > 0 && send.next_attempt_at > now);
        ++rows_;
        bytes_ += bytes_of(send);
    }
    if (must_wait) return block_lane(at->first);
    if (!lane.rows.empty()) return reorder(at, lane.rows.front().sent_at);
    if (!has_more) remove(at);
}

void SendQueue::shed() {
    if (reads_all_) return;
    for (auto at = order_.rbegin();
         (rows_ > rows_max || bytes_ > bytes_max) && std::next(at) != order_.rend(); ++at) {
        Lane& lane = lanes_.find(at->second)->second;
        lane.has_more = lane.has_more || !lane.rows.empty();
        drop_rows(lane);
    }
}

// --- the order

const SentMessage* SendQueue::next() const noexcept {
    if (order_.empty() || needs_read()) return nullptr;
    return &lanes_.find(order_.begin()->second)->second.rows.front();
}

SentMessage SendQueue::pop() {
    MUSTER_ENSURE(next() != nullptr, "only a send that next() has returned leaves the queue");
    const auto at = lanes_.find(order_.begin()->second);
    Lane& lane = at->second;
    SentMessage send = std::move(lane.rows.front());
    lane.rows.pop_front();
    --rows_;
    bytes_ -= bytes_of(send);
    lane.taken_to = send.name;
    if (burst_sender_ != at->first) last_burst_ = std::exchange(burst_, 0);
    burst_sender_ = at->first;
    ++burst_;
    if (!lane.rows.empty())
        reorder(at, lane.rows.front().sent_at);
    else if (!lane.has_more)
        remove(at);
    return send;
}

void SendQueue::reorder(Lanes::iterator lane, WallTime age) {
    if (age == lane->second.age) return;
    auto entry = order_.extract({lane->second.age, lane->first});
    entry.value().first = lane->second.age = age;
    order_.insert(std::move(entry));
}

void SendQueue::remove(Lanes::iterator lane) {
    drop_rows(lane->second);
    order_.erase({lane->second.age, lane->first});
    lanes_.erase(lane);
}

void SendQueue::drop_rows(Lane& lane) noexcept {
    for (const SentMessage& send : lane.rows) bytes_ -= bytes_of(send);
    rows_ -= lane.rows.size();
    lane.rows.clear();
}

} // namespace muster::sharding
