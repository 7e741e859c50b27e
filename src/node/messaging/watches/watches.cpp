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
    if (sweep_.is_reached(count_)) forget_ended();
    const auto [subject, is_new] = subjects_.try_emplace(watch->node);
    if (is_new && is_unreachable(state, watch->node)) subject->second.unreachable_since = now;
    add_deadline(subject->second, ++last_id_, *watch);
    subject->second.watches.emplace(last_id_, std::move(watch));
    ++count_;
}

void Watches::add_deadline(const Subject& subject, std::uint64_t id, const Watch& watch) {
    if (subject.unreachable_since && watch.patience)
        deadlines_.try_emplace({*subject.unreachable_since + *watch.patience, id}, watch.node);
}

void Watches::erase_deadline(const Subject& subject, std::uint64_t id, const Watch& watch) {
    if (subject.unreachable_since && watch.patience)
        deadlines_.erase({*subject.unreachable_since + *watch.patience, id});
}

void Watches::set_unreachable_since(Subject& subject, std::optional<Instant> since) {
    if (since == subject.unreachable_since) return;
    for (const auto& [id, watch] : subject.watches) erase_deadline(subject, id, *watch);
    subject.unreachable_since = since;
    for (const auto& [id, watch] : subject.watches) add_deadline(subject, id, *watch);
}

void Watches::forget_ended() {
    count_ = 0;
    for (auto at = subjects_.begin(); at != subjects_.end();) {
        std::erase_if(at->second.watches, [&](const auto& one) {
            const bool is_over = one.second->is_over();
            if (is_over) erase_deadline(at->second, one.first, *one.second);
            return is_over;
        });
        count_ += at->second.watches.size();
        at = at->second.watches.empty() ? subjects_.erase(at) : std::next(at);
    }
    sweep_.on_swept(count_);
}

void Watches::remove(std::map<UniqueAddress, Subject>::iterator subject, std::vector<Told>& out) {
    count_ -= subject->second.watches.size();
    set_unreachable_since(subject->second, std::nullopt);
    for (auto& [id, watch] : subject->second.watches) out.push_back({std::move(watch), NodeFate::Removed});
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
            set_unreachable_since(subject, std::nullopt);
        else if (!subject.unreachable_since)
            set_unreachable_since(subject, now);
    }
}

void Watches::on_time(Instant now, std::vector<Told>& out) {
    std::vector<std::pair<UniqueAddress, std::uint64_t>> due;
    for (auto at = deadlines_.begin(); at != deadlines_.end() && at->first.first <= now;
         at = deadlines_.erase(at))
        due.emplace_back(std::move(at->second), at->first.second);
    std::ranges::sort(due);
    for (const auto& [node, id] : due)
        out.push_back({std::move(subjects_.at(node).watches.extract(id).mapped()), NodeFate::Unreachable});
    count_ -= due.size();
}

void Watches::close(const UniqueAddress& self, std::vector<Told>& out) {
    if (const auto own = subjects_.find(self); own != subjects_.end()) remove(own, out);
    subjects_.clear();
    deadlines_.clear();
    count_ = 0;
}

std::optional<Instant> Watches::next() const {
    return deadlines_.empty() ? std::nullopt : std::optional{deadlines_.begin()->first.first};
}

} // namespace muster
