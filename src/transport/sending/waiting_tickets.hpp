// SPDX-License-Identifier: Apache-2.0
#pragma once
/// WaitingTickets: numbers the calls that wait for paused recipients, and finds those that a change of the
/// pause rules may resume without visiting the others.
#include "wire/rule_changes.hpp"
#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace muster::transport {

class WaitingTickets {
public:
    /// Rises in the order in which the calls began to wait.
    using Ticket = std::uint64_t;

    Ticket add(std::string_view target) {
        by_path_.emplace(wire::PathPattern{std::string{wire::handler_path_of(target)}}, next_);
        return next_++;
    }

    /// Removes the tickets that `changed` covers, unless `is_paused(path)`. Returns them in ascending order.
    template <class IsPaused>
    std::vector<Ticket> take_resumed(const wire::ChangedPatterns& changed, const IsPaused& is_paused) {
        std::vector<Ticket> resumed;
        changed.for_each_in(by_path_, [&](auto entry) {
            if (is_paused(entry->first.path)) return;
            resumed.push_back(entry->second);
            by_path_.erase(entry);
        });
        std::ranges::sort(resumed); // several paths may lead to one mailbox
        return resumed;
    }

    template <class IsDropped>
    void drop_if(const IsDropped& is_dropped) {
        std::erase_if(by_path_, [&](const auto& entry) { return is_dropped(entry.second); });
    }

private:
    std::multimap<wire::PathPattern, Ticket, wire::PatternOrder> by_path_; ///< the path of the handler
    Ticket next_ = 0;
};

} // namespace muster::transport
