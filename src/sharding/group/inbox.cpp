// SPDX-License-Identifier: Apache-2.0
#include "inbox.hpp"

#include <algorithm>

namespace muster::sharding {

bool Inbox::put(const ReceivedTell& tell, Handled handled) {
    Item item{{tell, std::string{Slice{tell.payload}.text()}},
              tell.from ? std::optional{*tell.from} : std::nullopt,
              tell.gate ? *tell.gate : nullptr,
              std::move(handled)};
    const std::scoped_lock lock{mutex_};
    if (bytes_ >= bytes_max) return false;
    bytes_ += item.message.bytes();
    const auto is_paused = [&](const Pause& pause) { return pause.first == item.gate; };
    if (bytes_ >= pause_bytes && may_pause() && item.gate && std::ranges::none_of(pauses_, is_paused)) {
        pauses_.emplace_back(item.gate, item.gate->hold());
        has_pauses_ = true;
    }
    items_.push_back(std::move(item));
    return true;
}

const Inbox::Item* Inbox::front() {
    const std::scoped_lock lock{mutex_};
    return items_.empty() ? nullptr : &items_.front();
}

void Inbox::pop() {
    std::vector<Pause> ended; // without the lock
    const std::scoped_lock lock{mutex_};
    bytes_ -= items_.front().message.bytes();
    items_.pop_front();
    paused_for_ = {};
    if (pauses_.empty() || bytes_ > pause_bytes / 2) return;
    ended.swap(pauses_);
    has_pauses_ = false;
}

void Inbox::age_pauses(Duration elapsed) {
    std::vector<Pause> ended; // without the lock
    const std::scoped_lock lock{mutex_};
    if (pauses_.empty()) return;
    paused_for_ += elapsed;
    if (may_pause()) return;
    ended.swap(pauses_);
    has_pauses_ = false;
}

} // namespace muster::sharding
