// SPDX-License-Identifier: Apache-2.0
#include "quorum_watch.hpp"

#include "base/ensure.hpp"
#include "base/sorted_vector.hpp"
#include <algorithm>

namespace muster {

void QuorumWatch::add(std::shared_ptr<QuorumObserver> observer, const StableView& view) {
    MUSTER_ENSURE(observer != nullptr, "a quorum observer must not be null");
    // Without observers the quorum was not tracked, so the first observer starts from "kept".
    if (observers_.empty()) told_quorum_ = true;
    observers_.push_back(observer);
    if (!told_quorum_) observer->on_quorum_lost();
    tell(view.has_quorum());
}

void QuorumWatch::remove(const std::shared_ptr<QuorumObserver>& observer) {
    std::erase(observers_, observer);
}

void QuorumWatch::update(const StableView& view, Instant now, Effects& out) {
    // A verdict on every event would cost O(members).
    if (observers_.empty()) return;
    const bool is_lost = !view.has_quorum();
    const auto is_other_voter = [&](const UniqueAddress& node) {
        return node != view.self() && view.is_voter(node);
    };
    const bool is_news = is_lost && told_quorum_ && sorted_contains(view.model().seen_by(), view.self()) &&
                         std::ranges::none_of(view.model().seen_by(), is_other_voter);
    if (!is_news) {
        lost_at_.reset();
        return tell(!is_lost);
    }
    if (!lost_at_) {
        lost_at_ = now;
        out.emplace_back(effect::SetTimer{{CoreTimer::QuorumLoss, 0}, quorum_loss_min});
    } else if (now - *lost_at_ >= quorum_loss_min) {
        tell(false);
    }
}

void QuorumWatch::on_timer(TimerKey key, const StableView& view, Instant now, Effects& out) {
    if (key.timer == CoreTimer::QuorumLoss && !view.is_stopped()) update(view, now, out);
}

void QuorumWatch::tell(bool has_quorum) {
    if (has_quorum == told_quorum_) return;
    told_quorum_ = has_quorum;
    for (const std::shared_ptr<QuorumObserver>& observer : observers_)
        told_quorum_ ? observer->on_quorum_regained() : observer->on_quorum_lost();
}

} // namespace muster
