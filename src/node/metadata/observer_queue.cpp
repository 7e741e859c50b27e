// SPDX-License-Identifier: Apache-2.0
#include "observer_queue.hpp"

namespace muster::metadata {
namespace {

std::size_t memory_of(const MemberState& change) noexcept {
    constexpr std::size_t change_overhead_bytes = 256;
    return change_overhead_bytes + change.state.size();
}

} // namespace

void ObserverQueue::push(std::span<const MemberState> changes, Instant now) {
    for (const MemberState& change : changes) {
        Places& places = by_member_[change.member];
        places.push_back(order_.insert(order_.end(), Waiting{change, now, memory_of(change)}));
        bytes_ += places.back()->bytes;
        if (bytes_ > bytes_max || is_overdue(*places.front())) merge(places);
    }
}

MemberState ObserverQueue::pop() {
    const auto member = by_member_.find(order_.front().change.member);
    if (is_overdue(order_.front())) merge(member->second);
    return take_oldest(member);
}

MemberState ObserverQueue::take_newest(const UniqueAddress& member) {
    const auto found = by_member_.find(member);
    merge(found->second);
    return take_oldest(found);
}

std::vector<UniqueAddress> ObserverQueue::members() const {
    std::vector<UniqueAddress> all;
    all.reserve(by_member_.size());
    for (const auto& [member, places] : by_member_) all.push_back(member);
    return all;
}

void ObserverQueue::merge(Places& places) {
    if (places.size() == 1) return;
    skipped_ += places.size() - 1;
    places.front()->change = std::move(places.back()->change);
    std::swap(places.front()->bytes, places.back()->bytes);
    for (; places.size() > 1; places.pop_back()) {
        bytes_ -= places.back()->bytes;
        order_.erase(places.back());
    }
}

MemberState ObserverQueue::take_oldest(ByMember::iterator member) {
    Places& places = member->second;
    MemberState change = std::move(places.front()->change);
    bytes_ -= places.front()->bytes;
    order_.erase(places.front());
    places.pop_front();
    if (places.empty()) by_member_.erase(member);
    return change;
}

} // namespace muster::metadata
