// SPDX-License-Identifier: Apache-2.0
#include "watches.hpp"

#include "cluster/state/credibility.hpp"
#include <algorithm>
#include <utility>
#include <variant>

namespace muster {

void Watches::add(std::shared_ptr<Watch> watch, const MembershipState& state, Instant now,
                  std::vector<Told>& out) {
    if (!state.latest().has_member(watch->node)) {
        out.push_back({std::move(watch), NodeFate::Removed});
        return;
    }
    if (count_ >= look_at_) forget_ended();
    const auto [subject, is_new] = subjects_.try_emplace(watch->node);
    if (is_new && is_unreachable(state, watch->node)) subject->second.unreachable_since = now;
    subject->second.watches.push_back(std::move(watch));
    ++count_;
}

void Watches::forget_ended() {
    count_ = 0;
    for (auto at = subjects_.begin(); at != subjects_.end();) {
        std::erase_if(at->second.watches, [](const auto& watch) { return watch->is_over(); });
        count_ += at->second.watches.size();
        at = at->second.watches.empty() ? subjects_.erase(at) : std::next(at);
    }
    look_at_ = std::max<std::size_t>(64, 2 * count_);
}

void Watches::remove(std::map<UniqueAddress, Subject>::iterator subject, std::vector<Told>& out) {
    count_ -= subject->second.watches.size();
    for (auto& watch : subject->second.watches) out.push_back({std::move(watch), NodeFate::Removed});
    subjects_.erase(subject);
}

void Watches::on_published(const MembershipState& state, std::span<const ClusterEvent> events, Instant now,
                           std::vector<Told>& out) {
    bool may_differ = false; // who is unreachable
    for (const ClusterEvent& event : events) {
        // The rows of a Down observer count no more, and those of a joiner count once it is Up.
        may_differ = may_differ || std::holds_alternative<ReachabilityChanged>(event) ||
                     std::holds_alternative<MemberDowned>(event) || std::holds_alternative<MemberUp>(event);
        const auto* const removed = std::get_if<MemberRemoved>(&event);
        if (!removed) continue;
        const auto subject = subjects_.find(removed->member.unique_address());
        if (subject != subjects_.end()) remove(subject, out);
    }
    if (may_differ) look_who_is_unreachable(state, now);
}

void Watches::set_silent(std::vector<UniqueAddress> members, const MembershipState& state, Instant now) {
    silent_ = std::move(members);
    look_who_is_unreachable(state, now);
}

bool Watches::is_unreachable(const MembershipState& state, const UniqueAddress& node) const {
    return is_credibly_accused_excluding_downed(state, node) || std::ranges::binary_search(silent_, node);
}

/// UnreachableMember tells of the own data center only (protocol.md §14.1), so the state is asked.
void Watches::look_who_is_unreachable(const MembershipState& state, Instant now) {
    for (auto& [node, subject] : subjects_) {
        if (!is_unreachable(state, node))
            subject.unreachable_since.reset();
        else if (!subject.unreachable_since)
            subject.unreachable_since = now;
    }
}

void Watches::on_time(Instant now, std::vector<Told>& out) {
    for (auto& [node, subject] : subjects_) {
        if (!subject.unreachable_since) continue;
        const auto is_due = [&](const std::shared_ptr<Watch>& watch) {
            return watch->patience && now - *subject.unreachable_since >= *watch->patience;
        };
        for (const auto& watch : subject.watches)
            if (is_due(watch)) out.push_back({watch, NodeFate::Unreachable});
        count_ -= std::erase_if(subject.watches, is_due);
    }
}

void Watches::close(const UniqueAddress& self, std::vector<Told>& out) {
    if (const auto own = subjects_.find(self); own != subjects_.end()) remove(own, out);
    subjects_.clear();
    count_ = 0;
}

std::optional<Instant> Watches::next() const {
    std::optional<Instant> first;
    for (const auto& [node, subject] : subjects_) {
        if (!subject.unreachable_since) continue;
        for (const auto& watch : subject.watches) {
            if (!watch->patience || watch->is_over()) continue;
            const Instant due = *subject.unreachable_since + *watch->patience;
            if (!first || due < *first) first = due;
        }
    }
    return first;
}

} // namespace muster
