// SPDX-License-Identifier: Apache-2.0
#include "queue_waits.hpp"

#include <algorithm>

namespace muster::topics {

void QueueWaits::add(const UniqueAddress& node, const std::shared_ptr<Wait>& wait) {
    const std::scoped_lock lock{mutex_};
    sweep_.sweep_if_reached(entries_, [](const Entry& entry) { return entry.wait.expired(); });
    entries_.push_back({node, wait});
    fail_if_unreachable(entries_.back());
}

void QueueWaits::on_reachability(const Reachability& reachability, std::vector<UniqueAddress> silent,
                                 const UniqueAddress& self) {
    const std::scoped_lock lock{mutex_};
    reachability_ = reachability;
    silent_ = std::move(silent);
    self_ = self;
    for (const Entry& entry : entries_) fail_if_unreachable(entry);
}

void QueueWaits::fail_if_unreachable(const Entry& entry) const {
    if (entry.node == self_) return;
    if (reachability_.is_reachable(entry.node) && !std::ranges::binary_search(silent_, entry.node)) return;
    if (const std::shared_ptr<Wait> wait = entry.wait.lock())
        wait->settle(Error{Errc::unreachable, entry.node.address().to_string(),
                           "the subscribing node is unreachable, and the queue of tells to it is full"});
}

} // namespace muster::topics
