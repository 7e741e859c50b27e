// SPDX-License-Identifier: Apache-2.0
#include "greeting_queue.hpp"

#include "base/ensure.hpp"
#include <algorithm>

namespace muster::sharding {
namespace {

/// Longer than a handshake and a reply take within a data center. After it a greeting gives up its slot, so
/// that dead members do not keep the living ones waiting.
constexpr std::chrono::milliseconds greeting_slot_time{250};
/// A slower reply counts as this, so that one member that was paused does not look like an overload.
constexpr Duration reply_time_max = std::chrono::seconds{2};
constexpr int replies_smoothed = 8;
constexpr Duration reply_time_lasts = std::chrono::seconds{10};

} // namespace

void GreetingQueue::schedule(NodeId member, bool is_voting, Instant due) {
    MUSTER_ENSURE(member != self_, "a node does not greet itself");
    cancel(member);
    const auto distance = static_cast<std::uint64_t>(member) - static_cast<std::uint64_t>(self_); // wraps
    const Place place{due, !is_voting, distance, member};
    waiting_.insert(place);
    places_.emplace(member, place);
}

void GreetingQueue::cancel(NodeId member) {
    if (const auto place = places_.extract(member)) waiting_.erase(place.mapped());
}

std::optional<NodeId> GreetingQueue::take(unsigned patience, Instant now) {
    if (waiting_.empty() || now < waiting_.begin()->due) return std::nullopt;
    std::erase_if(busy_until_, [now](const auto& slot) { return slot.second <= now; });
    if (busy_until_.size() >= slots) return std::nullopt;

    const NodeId member = waiting_.begin()->member;
    cancel(member);
    busy_until_[member] = now + patience * greeting_slot_time + extra_wait(now);
    return member;
}

void GreetingQueue::on_reply(Instant sent_at, Instant now) noexcept {
    if (now - replied_at_ > reply_time_lasts) reply_time_ = {};
    reply_time_ += (std::min(now - sent_at, reply_time_max) - reply_time_) / replies_smoothed;
    replied_at_ = now;
}

Duration GreetingQueue::extra_wait(Instant now) const noexcept {
    return reply_time_ > greeting_slot_time && now - replied_at_ <= reply_time_lasts ? 2 * reply_time_
                                                                                     : Duration{};
}

Instant GreetingQueue::next_due() const {
    if (waiting_.empty()) return Instant::max();
    const Instant due = waiting_.begin()->due;
    if (busy_until_.size() < slots) return due;
    const auto until = [](const auto& slot) { return slot.second; };
    return std::max(due, std::ranges::min_element(busy_until_, {}, until)->second);
}

} // namespace muster::sharding
