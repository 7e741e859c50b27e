// SPDX-License-Identifier: Apache-2.0
#include "lone_decider.hpp"

#include <algorithm>
#include <utility>

namespace muster {
namespace {

std::vector<UniqueAddress> nodes_of(const SbrAction& action) {
    if (const auto* a = std::get_if<sbr_action::DownUnreachable>(&action)) return a->nodes;
    if (const auto* a = std::get_if<sbr_action::DownAll>(&action)) return a->nodes;
    if (const auto* a = std::get_if<sbr_action::DownSelf>(&action)) return a->nodes;
    return {};
}

bool is_reachable_lease_owner(const SbrModel& model, std::string_view owner) {
    return std::ranges::any_of(model.reachable_members({.possibly_up = true}), [&](const Member& m) {
        return lease_owner(m.address().host_port()) == owner;
    });
}

} // namespace

LoneDecider::LoneDecider(const DeciderSetup& setup)
    : view_(setup, StableView::Counting::Alone), lease_(setup.settings) {}

// --- inputs

void LoneDecider::on_events(std::span<const ClusterEvent> events, const Now& now, Effects& out) {
    for (; !events.empty() && lease_.is_waiting() && !view_.is_own_end(events.front());
         events = events.subspan(1))
        follow(lease_.stash(events.front(), out), now, out);

    const std::size_t unreachable_before = view_.model().unreachable().size();
    StableView::Applied applied = view_.apply(events, now.monotonic, out);
    if (applied.is_stopped) return lease_.stop(out);

    lease_.on_removed(std::move(applied.removed), now.monotonic);
    if (view_.model().unreachable().size() != unreachable_before)
        log_.report_unreachable(view_, view_.settings().stable_after, out);
    view_.warn_of_strategy(out);
    quorum_.update(view_, now.monotonic, out);
}

SbrAction LoneDecider::tick(const Now& now, Effects& out) {
    if (view_.is_stopped()) return sbr_action::None{};
    view_.renew_excuses();
    if (lease_.is_waiting()) return follow(lease_.tick(now.monotonic, out), now, out);

    SbrAction action;
    if (const std::optional<SbrTrigger> trigger = due_trigger(now.monotonic, out))
        action = decide(*trigger, now, out);
    lease_.release_when_due(now.monotonic, out);
    return action;
}

void LoneDecider::tick_without_verdict(const Now& now) {
    // The guard would otherwise count the whole wait as instability, and down all members at its end.
    if (!view_.has_ended()) view_.reset_changes(now.monotonic);
}

SbrAction LoneDecider::on_timer(TimerKey key, const Now& now, Effects& out) {
    quorum_.on_timer(key, view_, now.monotonic, out);
    lease_.on_timer(key, now.monotonic, out);
    return sbr_action::None{};
}

SbrAction LoneDecider::on_lease(std::uint64_t generation, const LeaseAnswer& answer, const Now& now,
                                Effects& out) {
    if (view_.is_stopped()) return sbr_action::None{};
    const bool is_owner_here =
        answer.watch &&
        (is_reachable_lease_owner(view_.model(), answer.watch->owner) || has_heard_from(answer.watch->owner));
    return follow(lease_.on_answer(generation, answer, is_owner_here, now.monotonic, out), now, out);
}

SbrAction LoneDecider::quarantined_by_remote(const UniqueAddress& remote, const Now& now, Effects& out) {
    // Every connection to every member repeats the news, but a node that is Down has nothing left to decide.
    if (view_.has_ended()) return sbr_action::None{};
    if (lease_.is_waiting()) return follow(lease_.stash(remote, out), now, out);
    std::optional<SbrDecisionRecord> decision = log_.on_quarantine(view_, remote, now, out);
    if (!decision) return sbr_action::None{};
    return carry_out(*std::move(decision), now.monotonic, out);
}

void LoneDecider::overslept(const Now& now) {
    note_stall(now.monotonic);
    if (view_.use_excuse()) listens_since_ = now.monotonic;
}

void LoneDecider::note_stall(Instant now) noexcept {
    guard_.on_stall(now);
    lease_.on_stall(now);
}

// --- decisions

bool LoneDecider::is_deciding() const noexcept {
    return view_.is_responsible() || (lease_.is_held() && !lease_.is_releasing());
}

std::optional<SbrTrigger> LoneDecider::due_trigger(Instant now, Effects& out) {
    const bool is_unstable = guard_.is_due(view_, now);
    const bool may_decide = is_deciding() && !view_.model().unreachable().empty();
    if (!has_evidence({is_unstable, may_decide}, now, out)) return std::nullopt;
    if (is_unstable) return SbrTrigger::Unstable;
    if (may_decide && view_.overdue(now) > Duration::zero() && !is_view_in_doubt(now))
        return SbrTrigger::Stable;
    return std::nullopt;
}

bool LoneDecider::is_view_in_doubt(Instant now) const {
    if (listens_since_ &&
        now - *listens_since_ < std::min(StableView::listen_min, view_.settings().stable_after))
        return true;
    // A member that has not seen the gossip may be on the other side, and not yet be missed.
    return view_.blames() && view_.overdue(now) <= view_.detection_max() &&
           !view_.model().are_reachable_informed();
}

SbrAction LoneDecider::decide(SbrTrigger trigger, const Now& now, Effects& out) {
    const bool is_unstable = trigger == SbrTrigger::Unstable;
    DowningVerdict verdict = is_unstable ? DownAllGuard::verdict(view_, now.monotonic) : view_.verdict();
    if (verdict.decision == DowningDecision::Stay || is_left_to_leader(verdict, now.monotonic))
        return sbr_action::None{};

    if (is_unstable)
        log_.report_unstable(view_, now.monotonic - view_.changes().first,
                             DownAllGuard::deadline(view_, now.monotonic).value_or(Duration{}), out);
    if (needs_lease(verdict.decision) && !view_.settings().dry_run) {
        lease_.begin(std::move(verdict), log_.about_decision(), now.monotonic, out);
        return sbr_action::None{};
    }
    return carry_out(make_record(view_, verdict, trigger, now), now.monotonic, out);
}

SbrAction LoneDecider::carry_out(SbrDecisionRecord decision, Instant now, Effects& out) {
    const auto record = log_.publish(std::move(decision), out);
    if (!record) return sbr_action::None{};
    view_.reset_changes(now);
    view_.restart_stable(now);
    if (record->dry_run) return sbr_action::None{};

    out.emplace_back(effect::Down{record->down});
    out.emplace_back(effect::Count{sbr_code::downed, record->down.size()});
    return action_of(*record);
}

SbrAction LoneDecider::follow(LeaseGate::Outcome outcome, const Now& now, Effects& out) {
    if (std::holds_alternative<LeaseGate::Pending>(outcome)) return sbr_action::None{};

    SbrAction action;
    if (auto* const passed = std::get_if<LeaseGate::Passed>(&outcome)) {
        SbrDecisionRecord decision = make_record(view_, passed->verdict, passed->trigger, now);
        decision.lease = std::move(passed->denial);
        action = carry_out(std::move(decision), now.monotonic, out);
        if (passed->trigger != SbrTrigger::LeaseDenied)
            lease_.hold_until_removed(nodes_of(action), now.monotonic);
    } else if (is_reachable_lease_owner(view_.model(), std::get<LeaseGate::LeftToOwner>(outcome).owner)) {
        view_.restart_stable(now.monotonic);
    } else {
        discard_evidence(); // no event would show that an accused owner has been cut off
    }

    for (const LeaseGate::Stashed& item : lease_.take_stash()) {
        if (const auto* const event = std::get_if<ClusterEvent>(&item)) {
            on_events(std::span(event, 1), now, out);
            continue;
        }
        SbrAction quarantine = quarantined_by_remote(std::get<UniqueAddress>(item), now, out);
        if (!std::holds_alternative<sbr_action::None>(quarantine)) action = std::move(quarantine);
    }
    return action;
}

// --- reports

SbrDecisionRecord LoneDecider::explain(const Now& now) const {
    DowningVerdict verdict;
    if (view_.model().unreachable().empty())
        verdict.rule = "all members are reachable";
    else
        verdict = view_.verdict();
    SbrDecisionRecord record = make_record(view_, verdict, SbrTrigger::Asked, now);
    record.dry_run = true;
    return record;
}

std::string LoneDecider::decision_wait(const Now& now) const {
    if (lease_.is_waiting()) return lease_.describe_wait(now.monotonic);
    if (view_.is_stopped() || view_.model().unreachable().empty()) return {};
    return describe_stable_wait(who_decides(is_deciding()), seconds_until_stable(view_, now.monotonic),
                                dry_run_note(view_));
}

} // namespace muster
