// SPDX-License-Identifier: Apache-2.0
#include "queue_waits.hpp"

#include <algorithm>

namespace muster::topics {

void QueueWaits::add(const UniqueAddress& node, const std::shared_ptr<Publication>& publication,
                     WaitTicket ticket) {
    std::unique_lock lock{mutex_};
    sweep_.sweep_if_reached(entries_, [](const Entry& entry) { return entry.publication.expired(); });
    if (!is_unreachable(node)) return entries_.push_back({node, publication, std::move(ticket)});
    lock.unlock();
    fail_if_waiting(ticket, TellResult::Unreachable);
}

void QueueWaits::on_reachability(const Reachability& reachability, std::vector<UniqueAddress> silent,
                                 const UniqueAddress& self) {
    std::vector<WaitTicket> failed;
    std::unique_lock lock{mutex_};
    reachability_ = reachability;
    silent_ = std::move(silent);
    self_ = self;
    for (Entry& entry : entries_)
        if (is_unreachable(entry.node)) failed.push_back(std::exchange(entry.ticket, {}));
    lock.unlock();
    for (const WaitTicket& ticket : failed) fail_if_waiting(ticket, TellResult::Unreachable);
}

bool QueueWaits::is_unreachable(const UniqueAddress& node) const {
    return node != self_ && (!reachability_.is_reachable(node) || std::ranges::binary_search(silent_, node));
}

} // namespace muster::topics
