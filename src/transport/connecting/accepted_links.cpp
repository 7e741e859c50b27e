// SPDX-License-Identifier: Apache-2.0
#include "accepted_links.hpp"

#include "live_link.hpp"
#include <algorithm>
#include <new>

namespace muster::transport {

void AcceptedLinks::add(const std::shared_ptr<LiveLink>& link) {
    all_.push_back(link);
    try {
        unindexed_.push_back(link);
    } catch (const std::bad_alloc&) {
        all_.pop_back();
        throw;
    }
}

void AcceptedLinks::remove(const LiveLink& link) {
    const auto is_it = [&link](const auto& other) { return other.get() == &link; };
    if (const auto found = by_address_.find(link.peer().address()); found != by_address_.end()) {
        std::erase_if(found->second, is_it);
        if (found->second.empty()) by_address_.erase(found);
    }
    std::erase_if(unindexed_, is_it);
    std::erase_if(all_, is_it);
}

const AcceptedLinks::List& AcceptedLinks::greeting() const {
    for (auto link = unindexed_.begin(); link != unindexed_.end();) {
        if ((*link)->link().phase() == Link::Phase::Greeting) {
            ++link;
            continue;
        }
        by_address_[(*link)->peer().address()].push_back(*link);
        link = unindexed_.erase(link);
    }
    return unindexed_;
}

AcceptedLinks::List AcceptedLinks::from(const Address& address) const {
    List links;
    for (const auto& link : greeting())
        if (link->peer().address() == address) links.push_back(link);
    if (const auto found = by_address_.find(address); found != by_address_.end())
        links.insert(links.end(), found->second.begin(), found->second.end());
    // Few addresses have two links, and this search compares only pointers.
    std::ranges::sort(links, {}, [this](const auto& link) { return std::ranges::find(all_, link); });
    return links;
}

} // namespace muster::transport
