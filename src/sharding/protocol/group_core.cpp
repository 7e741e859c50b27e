// SPDX-License-Identifier: Apache-2.0
#include "group_core.hpp"

#include <algorithm>
#include <type_traits>

namespace muster::sharding {
namespace {

constexpr std::chrono::seconds ping_interval{5};
/// The last host waits this long for a member that may be about to start the group.
constexpr std::chrono::seconds successor_wait{3};

template <class T, class... Types>
constexpr bool is_any_of = (std::is_same_v<T, Types> || ...);

} // namespace

GroupCore::GroupCore(GroupSettings settings, std::string role, const UniqueAddress& self, Port& port)
    : settings_(std::move(settings)), role_(std::move(role)), port_(port), roster_(settings_, self, port),
      coordinator_(settings_, roster_, port), host_(settings_, roster_, port),
      outages_(settings_, roster_, port) {}

void GroupCore::on_members(std::span<const Member> members, Instant now) {
    if (roster_.on_members(members, now)) coordinator_.on_removal();
    const auto own = roster_.entries().find(roster_.self());
    const MemberStatus status =
        own == roster_.entries().end() ? MemberStatus::Removed : own->second.member.status();
    if (status == MemberStatus::Leaving || status == MemberStatus::Exiting) leave();
    if (status == MemberStatus::Down || (status == MemberStatus::Removed && was_member_)) halt();
    was_member_ = was_member_ || status != MemberStatus::Removed;
}

void GroupCore::leave() {
    if (std::exchange(is_leaving_, true)) return;
    host_.leave();
    outages_.silence();
    if (may_get_shards_) roster_.send(followed_, Leaving{});
}

void GroupCore::halt() {
    if (std::exchange(is_halted_, true)) return;
    was_cut_short_ = remaining_ != Remaining::Nobody || has_bystander(false);
    coordinator_.resign();
    host_.halt();
    outages_.silence();
}

Instant GroupCore::tend(Instant now) {
    const std::vector<UniqueAddress> dismissed = roster_.take_dismissed();
    if (has_ended()) return Instant::max();
    for (const UniqueAddress& participant : dismissed) outages_.on_dismissed(participant, now);
    do { // messages to this node itself are handled at once
        while (auto next = roster_.take_message())
            if (!is_halted_) dispatch(next->from, next->message, now);
        if (!is_halted_) coordinator_.tend(now);
        host_.tend(now);
    } while (roster_.has_messages());
    ping(now);
    roster_.flush(now);
    if (is_halted_ && host_.is_empty()) roster_.say_goodbye();
    if (has_ended()) return Instant::max();

    Instant due = std::min({roster_.next_due(), host_.next_due(), ping_at_});
    if (!is_halted_) due = std::min(due, coordinator_.next_due());
    if (successor_deadline_ > now) due = std::min(due, *successor_deadline_);
    return due;
}

void GroupCore::ping(Instant now) {
    if (now < ping_at_) return;
    ping_at_ = now + ping_interval;
    outages_.inspect(now);
    if (!coordinator_.is_active()) return roster_.ping(roster_.oldest_host());
    for (const auto& [id, entry] : roster_.entries()) roster_.ping(id);
}

void GroupCore::dispatch(NodeId from, Message& message, Instant now) {
    const auto handle = [&]<class T>(T& m) {
        if constexpr (is_any_of<T, Plan, Release, Begin, Routes>) {
            if (from != followed_ || m.epoch != epoch_) return;
        }
        if constexpr (std::is_same_v<T, Claim>)
            on_claim(from, m);
        else if constexpr (std::is_same_v<T, Plan>)
            on_plan(m, now);
        else if constexpr (std::is_same_v<T, Release>)
            host_.on(m, now);
        else if constexpr (std::is_same_v<T, Begin>)
            host_.on(m);
        else if constexpr (std::is_same_v<T, Routes>)
            on_routes(m, now);
        else if constexpr (std::is_same_v<T, Chunk>)
            host_.on(from, std::move(m));
        else if constexpr (std::is_same_v<T, Accepted>)
            host_.on(from, m, now);
        else if constexpr (std::is_same_v<T, Nudge>)
            port_.send_marker(from);
        else if constexpr (is_any_of<T, Reject, Report, Paused, Progress, Leaving>)
            coordinator_.on(from, m);
    };
    std::visit(handle, message);
}

void GroupCore::on_claim(NodeId from, const Claim& claim) {
    if (claim.epoch <= roster_.promised()) return roster_.send(from, Reject{roster_.promised()});
    // The new coordinator may fail before its claim has reached the previous one.
    if (from != followed_) roster_.send(followed_, Reject{claim.epoch});
    roster_.promise(claim.epoch);
    followed_ = from;
    epoch_ = claim.epoch;
    remaining_.reset();
    may_get_shards_ = settings_.is_host && !is_leaving_;
    roster_.send(from, Report{epoch_, is_leaving_, roster_.has_existed(), host_.follow(from, epoch_)});
}

void GroupCore::on_plan(const Plan& plan, Instant now) {
    if (plan.has_existed) roster_.note_existence();
    if (plan.remaining == Remaining::Hosts)
        successor_deadline_.reset();
    else if (is_leaving_ && !successor_deadline_)
        successor_deadline_ = now + successor_wait;
    remaining_ = plan.remaining;
    planned_ = plan.owners;
    host_.on(plan);
    outages_.on_plan(plan, now);
    for (Shard shard = 0; shard < settings_.count; ++shard)
        port_.route(shard, plan.routes[shard] == 0 ? NodeId::None : plan.owners[plan.routes[shard] - 1]);
    Paused paused{epoch_};
    for (const NodeId source : plan.sources)
        if (const std::uint64_t sequence = port_.last_sent(source))
            paused.marks.push_back({source, sequence});
    roster_.send(followed_, std::move(paused));
}

void GroupCore::on_routes(const Routes& routes, Instant now) {
    for (const ShardAt& running : routes.running) port_.route(running.shard, running.node);
    outages_.on_routes(routes, now);
}

bool GroupCore::has_bystander(bool could_host) const {
    static constexpr StatusSet staying =
        status_set(MemberStatus::Joining, MemberStatus::WeaklyUp, MemberStatus::Up);
    return std::ranges::any_of(roster_.entries(), [&](const auto& one) {
        const Roster::Entry& entry = one.second;
        return !entry.profile && entry.ended_instance == 0 && staying.contains(entry.member.status()) &&
               (!could_host || role_.empty() || entry.member.has_role(role_));
    });
}

bool GroupCore::may_have_successor() const {
    if (!remaining_ || remaining_ == Remaining::Hosts) return true;
    // A host that the plan does not know starts another round.
    return std::ranges::any_of(roster_.entries(), [&](const auto& one) {
        const std::optional<Profile>& profile = one.second.profile;
        return profile && profile->is_host && !std::ranges::binary_search(planned_, one.first);
    });
}

bool GroupCore::has_handed_over(Instant now) const {
    if (!is_leaving_ || may_get_shards_) return false;
    if (host_.is_empty()) return true;
    if (may_have_successor()) return false;
    return !has_bystander(true) || now >= successor_deadline_.value_or(now);
}

bool GroupCore::has_remaining_host() const {
    return may_have_successor() && roster_.oldest_host() != NodeId::None;
}

std::optional<Error> GroupCore::leave_failure() const {
    if (!is_leaving_ || host_.loss()) return host_.loss();
    // A shard that is still here is in a call that has not returned.
    if ((!host_.has_dropped_state() && host_.is_empty()) || !was_cut_short_) return std::nullopt;
    const bool had_successor = !remaining_ || remaining_ == Remaining::Hosts;
    return Error{had_successor ? Errc::timed_out : Errc::not_found, "shard group " + settings_.name,
                 had_successor ? "the node stopped before the hand-over had finished, so states are lost"
                               : "no remaining member hosts it, so the states are lost"};
}

} // namespace muster::sharding
