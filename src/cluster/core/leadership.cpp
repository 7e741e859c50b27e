// SPDX-License-Identifier: Apache-2.0
#include "leadership.hpp"

#include "base/ensure.hpp"
#include "base/sorted_vector.hpp"
#include "cluster/state/changes.hpp"
#include "emit.hpp"
#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

namespace muster {
namespace {

constexpr std::uint64_t stuck_log_first = 20;
constexpr std::uint64_t stuck_log_every = 60;

void log_actions(const LeaderActions& actions, Effects& out) {
    if (!actions.changed.empty()) count(out, "cluster.leader.moved", actions.changed.size());
    if (!actions.removed.empty()) count(out, "cluster.leader.removed", actions.removed.size());
    for (const Member& m : actions.changed)
        log(out, LogLevel::Info, "cluster.leader.moves", m.unique_address().to_string(),
            {{"to", std::string(to_string(m.status()))}});
    for (const UniqueAddress& n : actions.removed)
        log(out, LogLevel::Info, "cluster.leader.removes", n.to_string());
}

} // namespace

void Leadership::restore(std::vector<UniqueAddress> exiting_confirmed) {
    exiting_confirmed_ = std::move(exiting_confirmed);
    std::ranges::sort(exiting_confirmed_);
}

void Leadership::confirm_exit(const UniqueAddress& node) { sorted_insert(exiting_confirmed_, node); }

void Leadership::forget_strangers() {
    std::erase_if(exiting_confirmed_, [&](const UniqueAddress& n) { return !core_.gossip().has_member(n); });
}

std::vector<UniqueAddress> Leadership::excused(std::span<const UniqueAddress> departed) const {
    std::vector<UniqueAddress> all;
    std::ranges::set_union(exiting_confirmed_, departed, std::back_inserter(all));
    return all;
}

LeaderActionInputs Leadership::inputs(std::vector<UniqueAddress> expired) const {
    const ClusterSettings& settings = core_.settings();
    LeaderActionInputs inputs;
    inputs.exiting_confirmed = exiting_confirmed_;
    inputs.min_nr_of_members = settings.min_nr_of_members;
    inputs.role_min_nr_of_members = settings.role_min_nr_of_members;
    inputs.preparing_for_shutdown = core_.is_preparing_for_shutdown();
    inputs.expired_tombstones = std::move(expired);
    return inputs;
}

bool Leadership::may_act(std::span<const UniqueAddress> excused) const {
    const MembershipState& state = *core_.membership();
    return mandate_ ? may_act_under(*mandate_, state, excused) : state.convergence(excused);
}

std::optional<Leadership::Step> Leadership::act(std::vector<UniqueAddress> expired, WallTime now,
                                                Effects& out, std::span<const UniqueAddress> excused) {
    const LeaderActionInputs inputs = this->inputs(std::move(expired));
    LeaderActions actions = core_.membership()->leader_actions(inputs);
    std::erase_if(actions.removed, [this](const UniqueAddress& node) {
        return grace_ != nullptr && !sorted_contains(exiting_confirmed_, node) && grace_->spares(node);
    });
    if (mandate_) restrict_to(*mandate_, *core_.membership(), excused, actions);
    if (std::ranges::count(actions.changed, MemberStatus::Up, &Member::status) != 0) joiner_ticks_ = 0;
    Step step{apply_actions(actions, inputs.expired_tombstones, now, core_.gossip()), {}};
    if (step.next.version_id() == core_.gossip().version_id()) return std::nullopt;
    for (const Member& m : actions.changed)
        if (m.status() == MemberStatus::Exiting) step.exiting.push_back(m.unique_address());
    log_actions(actions, out);
    std::erase_if(exiting_confirmed_,
                  [&](const UniqueAddress& n) { return std::ranges::binary_search(actions.removed, n); });
    return step;
}

void Leadership::note_convergence(Effects& out) {
    if (not_converged_ticks_ >= stuck_log_first) log(out, LogLevel::Info, "cluster.leader.acts_again");
    not_converged_ticks_ = joiner_ticks_ = 0;
}

Leadership::Wait Leadership::wait(Effects& out) {
    const ClusterSettings& settings = core_.settings();
    Wait result;
    ++not_converged_ticks_;
    LeaderActions actions;
    actions.changed = core_.membership()->joining_to_weakly_up(inputs({}));
    joiner_ticks_ = actions.changed.empty() ? 0 : joiner_ticks_ + 1;
    // WeaklyUp passes /ready. If it came before the vote, a rollout would end electors faster than it adds
    // them.
    const std::uint64_t ticks = has_electorate() ? joiner_ticks_ : not_converged_ticks_;
    const auto waited = settings.leader_actions_interval * static_cast<std::int64_t>(ticks);
    if (settings.allow_weakly_up_members && waited >= *settings.allow_weakly_up_members &&
        !actions.changed.empty()) {
        log_actions(actions, out);
        result.weakly_up = core_.gossip().update(actions.changed);
    }
    result.is_stuck = not_converged_ticks_ == stuck_log_first || not_converged_ticks_ % stuck_log_every == 0;
    return result;
}

void Leadership::check() const {
    MUSTER_ENSURE(std::ranges::is_sorted(exiting_confirmed_), "the exit confirmations are sorted");
    MUSTER_ENSURE(std::ranges::adjacent_find(exiting_confirmed_) == exiting_confirmed_.end(),
                  "each exit confirmation is stored once");
}

} // namespace muster
