// SPDX-License-Identifier: Apache-2.0
#include "unmonitored_members.hpp"

#include "base/ensure.hpp"
#include "cluster/state/credibility.hpp"
#include "cross_dc_heartbeats.hpp"
#include <algorithm>
#include <utility>

namespace muster {
namespace {

std::vector<UniqueAddress> unmonitored_in_unreachable_data_centers(const MembershipState& state) {
    if (state.is_all_own_dc() || state.latest().reachability().is_all_reachable()) return {};
    const auto is_unreachable = [&state](const Member& member) {
        return member.status() == MemberStatus::Down || is_credibly_accused(state, member.unique_address());
    };
    std::vector<UniqueAddress> nodes;
    for (const auto& [name, monitored] : monitored_across(state.members(), state.cross_dc_connections)) {
        if (name == state.self_data_center || !std::ranges::all_of(monitored, is_unreachable)) continue;
        for (const Member& member : state.latest().members())
            if (member.data_center() == name &&
                std::ranges::count(monitored, member.unique_address(), &Member::unique_address) == 0)
                nodes.push_back(member.unique_address());
    }
    return nodes;
}

} // namespace

bool UnmonitoredMembers::on_published(const MembershipState& state) {
    auto former = std::exchange(subjects_, {});
    for (const UniqueAddress& node : unmonitored_in_unreachable_data_centers(state)) {
        const auto known = former.extract(node);
        subjects_.emplace(node, known ? known.mapped() : Subject{});
    }
    MUSTER_ENSURE(!subjects_.contains(state.self), "a node never finds itself silent");
    return std::ranges::any_of(former, [](const auto& one) { return one.second.is_silent; });
}

bool UnmonitoredMembers::on_reply(const UniqueAddress& from) {
    const auto found = subjects_.find(from);
    if (found == subjects_.end()) return false;
    found->second.unanswered_since.reset();
    found->second.has_replied = true;
    return std::exchange(found->second.is_silent, false);
}

/// Its data center has had the acceptable pause already. A member that has replied since gets its own.
Duration UnmonitoredMembers::timeout_of(const Subject& subject) const {
    const Duration first = settings_.heartbeat_interval + settings_.expected_response_after;
    return subject.has_replied ? first + settings_.acceptable_heartbeat_pause : first;
}

bool UnmonitoredMembers::tick(const Address& self, Duration interval, unsigned patience, Effects& out) {
    elapsed_ += interval;
    bool has_changed = false;
    for (auto& [node, subject] : subjects_)
        if (!subject.is_silent && subject.unanswered_since &&
            elapsed_ - *subject.unanswered_since >= patience * timeout_of(subject))
            has_changed = subject.is_silent = true;
    send_due(self, out);
    return has_changed;
}

void UnmonitoredMembers::send_due(const Address& self, Effects& out) {
    std::vector<std::pair<Duration, UniqueAddress>> due;
    for (const auto& [node, subject] : subjects_)
        if (subject.next_heartbeat <= elapsed_) due.emplace_back(subject.next_heartbeat, node);
    std::ranges::sort(due);
    due.resize(std::min(due.size(), heartbeats_max));

    for (const auto& [since, node] : due) {
        Subject& subject = subjects_.at(node);
        subject.next_heartbeat = elapsed_ + settings_.heartbeat_interval;
        if (!subject.unanswered_since) subject.unanswered_since = elapsed_;
        out.emplace_back(effect::Send{Destination{node}, Heartbeat{self, sequence_nr}});
    }
}

std::vector<UniqueAddress> UnmonitoredMembers::silent() const {
    std::vector<UniqueAddress> nodes;
    for (const auto& [node, subject] : subjects_)
        if (subject.is_silent) nodes.push_back(node);
    return nodes;
}

} // namespace muster
