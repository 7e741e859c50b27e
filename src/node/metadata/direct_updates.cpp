// SPDX-License-Identifier: Apache-2.0
#include "direct_updates.hpp"

#include <algorithm>
#include <utility>

namespace muster::metadata {

void DirectUpdates::set_receivers(const std::vector<Listed>& receivers, std::size_t members) {
    pause_ = std::max(pause_min, pause_per_member * static_cast<std::int64_t>(members));
    auto before = std::exchange(receivers_, {});
    for (const Listed& listed : receivers) {
        Receiver& receiver = receivers_[listed.node] = before[listed.node];
        if (listed.takes_updates && !receiver.takes_updates) {
            receiver.retry_at = Instant::min();
            receiver.attempts = 0;
        }
        receiver.takes_updates = listed.takes_updates;
    }
}

void DirectUpdates::hurry() noexcept {
    for (auto& [node, receiver] : receivers_) {
        receiver.pause_ends = receiver.retry_at = Instant::min();
        receiver.attempts = 0;
    }
}

bool DirectUpdates::on_acknowledged(const UniqueAddress& from, Version version) {
    const auto found = receivers_.find(from);
    if (found == receivers_.end() || version > found->second.sent) return false;
    Receiver& receiver = found->second;
    receiver.acknowledged = std::max(receiver.acknowledged, version);
    if (receiver.acknowledged == receiver.sent) receiver.attempts = 0;
    return true;
}

Instant DirectUpdates::due(const Receiver& receiver) const noexcept {
    if (!receiver.takes_updates || receiver.acknowledged == version_) return Instant::max();
    if (receiver.acknowledged == receiver.sent) return receiver.pause_ends;
    return std::max(receiver.pause_ends, receiver.retry_at);
}

std::vector<UniqueAddress> DirectUpdates::take_due(Instant now) {
    std::vector<UniqueAddress> nodes;
    for (auto& [node, receiver] : receivers_) {
        if (due(receiver) > now) continue;
        receiver.sent = version_;
        receiver.pause_ends = now + pause_;
        receiver.retry_at = now + retry_back_off.after(receiver.attempts++);
        nodes.push_back(node);
    }
    return nodes;
}

Instant DirectUpdates::next_due() const noexcept {
    Instant next = Instant::max();
    for (const auto& [node, receiver] : receivers_) next = std::min(next, due(receiver));
    return next;
}

bool DirectUpdates::have_all_acknowledged(Version version) const noexcept {
    return std::ranges::all_of(receivers_, [version](const auto& item) {
        return !item.second.takes_updates || item.second.acknowledged >= version;
    });
}

} // namespace muster::metadata
