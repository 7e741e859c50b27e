// SPDX-License-Identifier: Apache-2.0
#include "removal_margin.hpp"

#include "base/crash_role.hpp"
#include "base/ensure.hpp"
#include "cluster/protocol/electorate.hpp"
#include <algorithm>
#include <vector>

namespace muster::removal {
namespace {

bool announces_crash_after(const Member& member) {
    return detail::crash_after_in(member.borrowed_roles()).has_value();
}

/// A member that was seen Exiting has handed over. For any other this node may have missed the Down, which
/// travels with the removal when the two are close.
bool may_still_work(const MemberRemoved& removed) {
    return removed.previous != MemberStatus::Exiting && removed.member.is_voting();
}

} // namespace

void RemovalMargin::on_removed(std::span<ClusterEvent> events, const UniqueAddress& self,
                               const Extension& extension, Instant now) {
    std::vector<MemberRemoved*> downed;
    std::chrono::milliseconds margin{0};
    for (ClusterEvent& event : events) {
        auto* const removed = std::get_if<MemberRemoved>(&event);
        if (removed == nullptr || removed->member.unique_address() == self || !may_still_work(*removed))
            continue;
        downed.push_back(removed);
        margin = std::max(margin, configured_ + extension(removed->member));
    }
    if (margin.count() == 0) return;

    // They may be one side, which decides when the last of them has been cut off for stable-after.
    for (MemberRemoved* const removed : downed) {
        removed->removal_margin = margin;
        if (announces_crash_after(removed->member))
            crash_margin_ends_ = std::max<Instant>(crash_margin_ends_, now + margin);
    }
    extend_to(now + margin);
}

/// A member that was removed after crash-after may run on for long after a newcomer has joined. Only joiners
/// are told: between members, each message would prolong the margin by its time in transit.
void RemovalMargin::add_to(ClusterMessage& message, const SbrModel& model, Instant now) const {
    const auto add = [&](auto& vote) {
        if (!vote.electorate || crash_margin_ends_ <= now) return;
        const Member* const receiver = model.find(vote.to);
        if (receiver != nullptr && receiver->up_number() != Member::never_up) return;

        auto info = std::make_shared<SbrElectorateInfo>(*vote.electorate);
        info->margin_left_ms = std::chrono::ceil<std::chrono::milliseconds>(crash_margin_ends_ - now).count();
        vote.electorate = std::move(info);
    };
    if (auto* const request = std::get_if<VoteRequest>(&message)) add(*request);
    if (auto* const reply = std::get_if<VoteReply>(&message)) add(*reply);
}

void RemovalMargin::adopt(std::uint64_t left_ms, Instant now) {
    if (left_ms == 0) return;
    const std::chrono::milliseconds left(std::min<std::uint64_t>(left_ms, longest_.count()));
    crash_margin_ends_ = std::max<Instant>(crash_margin_ends_, now + left);
    extend_to(crash_margin_ends_);
}

/// A tombstone does not say why its node went, so the joiner waits for what is left of the longest margin.
void RemovalMargin::estimate_from(const Gossip& gossip, const Now& now) {
    if (gossip.tombstones().empty() || std::ranges::none_of(gossip.members(), announces_crash_after)) return;
    const WallTime latest =
        std::ranges::max_element(gossip.tombstones(), {}, &Tombstone::removed_at)->removed_at;
    const std::chrono::milliseconds passed{now.wall.ms -
                                           std::clamp(latest, now.wall - longest_, now.wall).ms};
    if (passed < longest_) extend_to(now.monotonic + longest_ - passed);
}

void RemovalMargin::extend_to(Instant until) {
    const std::optional<Instant> before = settled_at_;
    settled_at_ = std::max(before.value_or(until), until);
    check(before);
}

void RemovalMargin::check(std::optional<Instant> settled_before) const {
    MUSTER_ENSURE(settled_at_ >= settled_before, "the end of the margins never moves back");
    MUSTER_ENSURE(settled_at_ >= crash_margin_ends_, "a node observes the margin that it tells joiners");
}

} // namespace muster::removal
