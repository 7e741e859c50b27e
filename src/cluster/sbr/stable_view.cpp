// SPDX-License-Identifier: Apache-2.0
#include "stable_view.hpp"

#include "base/ensure.hpp"
#include "base/mutants.hpp"
#include "base/sorted_vector.hpp"
#include "credible_model.hpp"
#include "electorate.hpp"
#include <algorithm>
#include <muster/cluster/sbr/runtime.hpp>
#include <utility>

namespace muster {
namespace {

/// The size of SbrModel::members(), which would copy every elector.
std::size_t count_members(const SbrModel& model) {
    if (!model.electorate()) return model.members().size();
    return static_cast<std::size_t>(
        std::ranges::count(model.electorate()->entries, ElectorStatus::Voting, &ElectorateEntry::status));
}

effect::Log became_responsible() {
    return {LogLevel::Info, sbr_code::responsible, {}, {{"responsible", "true"}}};
}

} // namespace

StableView::StableView(const DeciderSetup& setup, Counting counting)
    : settings_(setup.settings), strategy_(setup.strategy), detection_max_(setup.detection_max),
      indirect_(setup.indirect), counting_(counting), model_(setup.self, setup.data_center) {
    MUSTER_ENSURE(strategy_ != nullptr, "a resolver needs a strategy");
    if (counting_ == Counting::ForVote) model_.count_downed();
}

// --- events

bool StableView::is_own_end(const ClusterEvent& event) const noexcept {
    const auto* const gone = std::get_if<MemberRemoved>(&event);
    return std::holds_alternative<ClusterShuttingDown>(event) ||
           (gone != nullptr && gone->member.unique_address() == self());
}

StableView::Applied StableView::apply(std::span<const ClusterEvent> events, Instant now, Effects& out) {
    Applied applied;
    const std::uint64_t restarts_before = restarts_;
    const std::vector<UniqueAddress> spared_before = accused_by_joiners_only(model_);
    if (model_.reachability().is_all_reachable()) establish_newcomers(now);
    std::size_t arrivals_end = 0;
    for (std::size_t i = 0; i < events.size();) {
        stopped_ = stopped_ || is_own_end(events[i]);
        if (stopped_) return {.is_stopped = true, .has_restarted = restarts_ != restarts_before};
        if (std::holds_alternative<MemberRemoved>(events[i])) {
            i += removed(events.subspan(i), applied);
            continue;
        }
        if (i >= arrivals_end) arrivals_end = i + arrived(events.subspan(i));
        apply_one(events[i], now, applied, out);
        ++i;
    }

    // No event announces the failure of a member that a joiner has accused already.
    if (const auto spared = accused_by_joiners_only(model_); spared != spared_before) {
        for (auto& [node, absence] : absent_)
            if (sorted_contains(spared_before, node) && !sorted_contains(spared, node)) absence = {now};
        restart_stable(now);
        model_.note_informed();
    }
    // Work on the whole model is done once for all events that were published together.
    if (converged_) model_.settle_removals();
    if (std::exchange(may_have_settled_, false) && changes_.count > 0 &&
        model_.all_unreachable_down_or_exiting())
        reset_changes(now);
    applied.has_restarted = restarts_ != restarts_before;
    return applied;
}

void StableView::apply_one(const ClusterEvent& event, Instant now, Applied& applied, Effects& out) {
    track_foreign(event);
    if (const auto* e = std::get_if<MemberJoined>(&event)) return joining(e->member, false, out);
    if (const auto* e = std::get_if<MemberWeaklyUp>(&event)) return joining(e->member, true, out);
    if (const auto* e = std::get_if<MemberUp>(&event)) return up(e->member, now, applied, out);
    if (const auto* e = std::get_if<MemberDowned>(&event)) return unreachable(e->member, now);
    if (const auto* e = std::get_if<UnreachableMember>(&event)) return unreachable(e->member, now);
    if (const auto* e = std::get_if<ReachableMember>(&event)) return reachable(e->member, now);
    if (const auto* e = std::get_if<ReachabilityChanged>(&event))
        return set_reachability(e->reachability, now);
    if (const auto* e = std::get_if<SeenChanged>(&event)) return seen(*e);
    if (const auto* e = std::get_if<LeaderChanged>(&event)) return leader_changed(e->to, out);
    if (const auto* e = std::get_if<MemberExited>(&event)) {
        if (!model_.add(e->member)) return;
        if (!model_.electorate()) restart_stable(now);
        may_have_settled_ = true;
        return;
    }
    if (const auto* e = std::get_if<UnreachableDataCenter>(&event))
        out.emplace_back(effect::Log{LogLevel::Warning,
                                     sbr_code::data_center,
                                     {},
                                     {{"data_center", e->data_center},
                                      {"state", "unreachable"},
                                      {"advice", "the resolver acts inside its own data center only"}}});
    else if (const auto* back = std::get_if<ReachableDataCenter>(&event))
        out.emplace_back(effect::Log{LogLevel::Info,
                                     sbr_code::data_center,
                                     {},
                                     {{"data_center", back->data_center}, {"state", "reachable"}}});
    else if (const Member* member = member_of(event)) // Leaving and the preparing ones: counted as before
        model_.add(*member);
}

std::size_t StableView::arrived(std::span<const ClusterEvent> events) {
    std::vector<Member> members;
    for (const ClusterEvent& event : events) {
        const bool is_arrival = std::holds_alternative<MemberJoined>(event) ||
                                std::holds_alternative<MemberWeaklyUp>(event) ||
                                std::holds_alternative<MemberUp>(event);
        if (!is_arrival) break;
        members.push_back(*member_of(event));
    }
    // apply_one() handles each event, and finds its member in the model.
    if (members.size() > 1) model_.add_new(members);
    return members.size();
}

std::size_t StableView::removed(std::span<const ClusterEvent> events, Applied& applied) {
    std::vector<Member> gone;
    for (const ClusterEvent& event : events) {
        const auto* const removal = std::get_if<MemberRemoved>(&event);
        if (removal == nullptr || is_own_end(event)) break;
        track_foreign(event);
        gone.push_back(removal->member);
    }
    if (model_.remove(gone) == 0) return gone.size();

    may_have_settled_ = true;
    for (const Member& member : gone) {
        absent_.erase(member.unique_address());
        up_since_.erase(member.unique_address());
        applied.removed.push_back(member.unique_address());
    }
    return gone.size();
}

void StableView::joining(const Member& member, bool weakly_up, Effects& out) {
    if (!model_.add(member) || !weakly_up || member.unique_address() != self() || self_was_up_) return;
    self_was_up_ = true;
    if (is_responsible()) out.emplace_back(became_responsible());
}

void StableView::up(const Member& member, Instant now, Applied& applied, Effects& out) {
    if (!model_.add(member)) return;
    const bool was = is_responsible();
    if (member.unique_address() == self()) self_was_up_ = true;
    if (is_responsible() && !was) out.emplace_back(became_responsible());
    // The count does not rest on statuses then, and a stream of joins must not put off the decision.
    if (model_.electorate()) return applied.up_with_electorate.push_back(member.unique_address());
    restart_stable(now);
    members_came_up_ = true;
    up_since_.try_emplace(member.unique_address(), now);
}

/// A link that never worked has shown by then, also if a mass join has delayed its detection.
void StableView::establish_newcomers(Instant now) {
    const Duration proof_time = std::max(detection_max_, settings_.stable_after / 2);
    std::erase_if(up_since_, [&](const auto& item) { return now - item.second > proof_time; });
}

void StableView::unreachable(const Member& member, Instant now) {
    if (member.unique_address() == self() && member.status() == MemberStatus::Down) is_self_down_ = true;
    if (member.unique_address() == self() || !model_.add_unreachable(member)) return;
    absent_.try_emplace(member.unique_address(), Absence{now});
    if (!MUSTER_MUTANT(stable_timer_not_restarted)) restart_stable(now);
    // A member that announced its stop may become unreachable or Down: that is no instability.
    if (!model_.is_departed(member.unique_address())) count_change(now);
    may_have_settled_ = true;
}

void StableView::reachable(const Member& member, Instant now) {
    if (member.unique_address() == self() || !model_.add_reachable(member)) return;
    absent_.erase(member.unique_address());
    restart_stable(now);
    count_change(now);
    may_have_settled_ = true;
}

void StableView::seen(const SeenChanged& event) {
    converged_ = event.convergence;
    model_.set_seen_by(event.seen_by);
    if (blames()) model_.note_informed();
    for (auto& [node, absence] : absent_)
        absence.is_heard = absence.is_heard || sorted_contains(model_.seen_by(), node);
}

void StableView::set_reachability(const Reachability& reachability, Instant now) {
    const Reachability before = model_.reachability();
    model_.set_reachability(reachability);
    if (blames()) withdrawn_.note(before, model_.reachability(), now);
}

void StableView::leader_changed(const std::optional<UniqueAddress>& leader, Effects& out) {
    const bool was = is_responsible();
    is_leader_ = leader == self();
    if (is_responsible() == was) return;
    out.emplace_back(effect::Log{LogLevel::Info,
                                 sbr_code::responsible,
                                 {},
                                 {{"responsible", is_responsible() ? "true" : "false"},
                                  {"unreachable", std::to_string(model_.unreachable().size())}}});
}

void StableView::track_foreign(const ClusterEvent& event) {
    const Member* member = member_of(event);
    if (member == nullptr || !member->is_voting() || member->data_center() == model_.self_data_center())
        return;
    if (std::holds_alternative<MemberRemoved>(event))
        foreign_.erase(member->unique_address());
    else
        foreign_.insert(member->unique_address());
}

// --- other inputs

void StableView::set_departed(std::vector<UniqueAddress> departed) {
    model_.set_departed(std::move(departed));
    may_have_settled_ = true;
}

void StableView::set_electorate(const SbrElectoratePtr& electorate) {
    const std::size_t counted = count_members(model_);
    model_.set_electorate(electorate);
    members_came_up_ = count_members(model_) > counted;
}

void StableView::set_degradation(double degradation) noexcept {
    degradation_ = std::clamp(degradation, 0.0, 1.0);
}

void StableView::warn_of_strategy(Effects& out) {
    if (!std::exchange(members_came_up_, false)) return;
    if (std::string warning = strategy_->warning(model_); !warning.empty())
        out.emplace_back(effect::Log{LogLevel::Warning,
                                     sbr_code::strategy_warning,
                                     {},
                                     {{"strategy", strategy_->describe()}, {"warning", std::move(warning)}}});
}

// --- the timers

void StableView::restart_stable(Instant now) {
    stable_since_ = now;
    ++restarts_;
    model_.forget_informed();
}

void StableView::count_change(Instant now) {
    if (changes_.count == 0) changes_.first = now;
    changes_.latest = now;
    ++changes_.count;
}

void StableView::forget_old_changes(Instant now) noexcept {
    if (changes_.count > 0 && now - changes_.latest > 2 * settings_.stable_after) reset_changes(now);
}

bool StableView::use_excuse() noexcept {
    if (excuses_ == oversleeps_excused) return false;
    ++excuses_;
    return true;
}

void StableView::renew_excuses() noexcept {
    if (model_.unreachable().empty()) excuses_ = 0;
}

// --- queries

bool StableView::is_voter(const UniqueAddress& node) const {
    return model_.find(node) != nullptr || foreign_.contains(node);
}

std::vector<UniqueAddress> StableView::newcomers() const {
    if (up_since_.contains(self())) return {};
    std::vector<UniqueAddress> nodes;
    nodes.reserve(up_since_.size());
    for (const auto& [node, since] : up_since_) nodes.push_back(node);
    return nodes;
}

Duration StableView::patience() const {
    // At most a quarter more: a degraded loser must stop before the survivors' removal margin ends.
    const Duration stable = settings_.stable_after;
    return stable + std::chrono::duration_cast<Duration>(stable * (degradation_ / 4));
}

std::chrono::milliseconds StableView::stable_time_left_of(const Member& member, Instant now) const {
    const auto absence = absent_.find(member.unique_address());
    // This runs for each member of a removed rack. The list has no Down member, and is expensive.
    const Member* const known = model_.find(member.unique_address());
    const bool is_down = known != nullptr && known->status() == MemberStatus::Down;
    const bool was_absent = absence != absent_.end() &&
                            (is_down || !sorted_contains(accused_by_joiners_only(model_), absence->first));
    const Duration waited = was_absent ? now - absence->second.since : Duration{};
    return std::chrono::ceil<std::chrono::milliseconds>(
        std::max<Duration>(settings_.stable_after - waited, {}));
}

DowningVerdict StableView::verdict_on_model(const SbrModel& model) const {
    const SbrJoiners joiners = counting_ == Counting::ForVote ? SbrJoiners::Neutral : SbrJoiners::Against;
    return verdict_of(*strategy_, model, indirect_, withdrawn_.since(changes_.first),
                      withdrawn_.since(Instant::min()), joiners, newcomers());
}

bool StableView::has_quorum() const {
    const std::optional<SbrModel> credible = credible_model(model_);
    const SbrModel& model = credible ? *credible : model_;
    if (model.unreachable().empty()) return true;
    if (counting_ == Counting::ForVote && model.all_unreachable_down_or_exiting()) return true;
    // A node that serves /ready asks this after every event.
    if (blames() && is_in_clear_majority(*strategy_, model)) return true;

    const DowningVerdict found = verdict_on_model(model);
    if (found.decision == DowningDecision::DownReachable || found.decision == DowningDecision::DownAll ||
        found.acquire_delay.count() > 0)
        return false;
    return !sorted_contains(nodes_to_down(*strategy_, model, found).nodes, self());
}

} // namespace muster
