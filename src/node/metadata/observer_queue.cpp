// SPDX-License-Identifier: Apache-2.0
#include "observer_queue.hpp"

namespace muster::metadata {

void ObserverQueue::push(std::span<const MetadataChanged> changes, Instant now) {
    for (const MetadataChanged& change : changes) {
        Places& places = by_member_[change.member];
        places.push_back(order_.insert(order_.end(), Waiting{change, now}));
        if (places.size() > changes_per_member_max || is_overdue(*places.front())) merge(places);
    }
}

MetadataChanged ObserverQueue::pop() {
    const auto member = by_member_.find(order_.front().change.member);
    if (is_overdue(order_.front())) merge(member->second);
    return take_oldest(member);
}

MetadataChanged ObserverQueue::take_newest(const UniqueAddress& member) {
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
    for (; places.size() > 1; places.pop_back()) order_.erase(places.back());
}

MetadataChanged ObserverQueue::take_oldest(ByMember::iterator member) {
    Places& places = member->second;
    MetadataChanged change = std::move(places.front()->change);
    order_.erase(places.front());
    places.erase(places.begin());
    if (places.empty()) by_member_.erase(member);
    return change;
}

} // namespace muster::metadata
