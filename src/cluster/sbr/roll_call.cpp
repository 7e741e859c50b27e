// SPDX-License-Identifier: Apache-2.0
#include "roll_call.hpp"

#include "base/sorted_vector.hpp"
#include "electorate.hpp"
#include "electorate_sync.hpp"
#include "poll_kind.hpp"
#include <algorithm>
#include <muster/cluster/sbr/runtime.hpp>
#include <utility>

namespace muster {
namespace {

/// A node that wakes from a stall has asked nobody yet. It gives up only after this many rounds to all.
constexpr unsigned rounds_to_all_min = 2;

/// Convergence waits for these members, so they know of a Down before the removal.
bool may_vouch(const Member* member) noexcept {
    return member != nullptr && member->up_number() != Member::never_up &&
           member->status() != MemberStatus::Down && member->status() != MemberStatus::Exiting;
}

bool is_self_accused(const SbrModel& model) {
    return std::ranges::any_of(model.reachability().records(), [&](const Reachability::Record& record) {
        const Member* const observer = record.subject == model.self() ? model.find(record.observer) : nullptr;
        return observer != nullptr && observer->status() != MemberStatus::Down;
    });
}

std::vector<UniqueAddress> deputies_of(const SbrModel& model, std::size_t count) {
    std::vector<UniqueAddress> nodes;
    for (const Member& member : model.all_members()) {
        if (nodes.size() == count) break;
        if (may_vouch(&member) && !model.is_unreachable(member.unique_address()))
            nodes.push_back(member.unique_address());
    }
    return nodes;
}

} // namespace

void RollCall::observe(const SbrModel& model, bool has_converged, Instant now) {
    if (!model.all_unreachable_down_or_exiting() || is_self_accused(model)) {
        unrest_since_ = unrest_since_.value_or(now);
        calm_since_.reset();
        return;
    }
    // This node's own calm does not end the unrest: the leader may not share it, and go on counting failures.
    calm_since_ = calm_since_.value_or(now);
    if (!has_converged) return;
    unrest_since_.reset();
    call_.reset();
}

void RollCall::restart(Instant now) {
    if (unrest_since_) unrest_since_ = now;
    call_.reset();
}

bool RollCall::tick(const DowningStrategy& strategy, const SbrModel& model, const Limits& limits, Instant now,
                    bool is_listening, Effects& out) {
    expire_vouching(now);
    if (calm_since_ && now - *calm_since_ > limits.calm) unrest_since_.reset();
    if (!unrest_since_ || now - *unrest_since_ < limits.unrest - limits.silence - limits.tick) {
        call_.reset();
        return false;
    }
    const bool is_past_deadline = now - *unrest_since_ > limits.unrest;
    Call& call = call_ ? *call_ : call_.emplace(Call{now});
    count_answers(call, strategy, model, limits.silence / 2);
    const Duration unanswered = now - call.quorum_at;
    const bool is_last_resort = unanswered > limits.silence - rounds_to_all_min * limits.tick;
    call.rounds_to_all = is_last_resort ? call.rounds_to_all + 1 : 0;
    ask(call, model, unanswered > limits.silence / 2 ? deputies_max : deputies, now, out);
    call.is_in_doubt = unanswered > limits.silence / 2 && (call.is_in_doubt || !is_listening);
    return is_past_deadline && !calm_since_ && call.is_in_doubt && unanswered > limits.silence &&
           call.rounds_to_all > rounds_to_all_min;
}

void RollCall::Call::on_quorum(Instant asked_at) noexcept {
    if (asked_at <= quorum_at) return;
    quorum_at = asked_at;
    rounds_to_all = 0;
    is_in_doubt = false;
}

void RollCall::count_answers(Call& call, const DowningStrategy& strategy, const SbrModel& model,
                             Duration vouches_for) {
    std::size_t answers_before = 0;
    for (auto newest = call.rounds.rbegin(); newest != call.rounds.rend(); ++newest) {
        const auto [round, sent] = *newest;
        if (round <= call.counted) return;
        std::vector<UniqueAddress> answered;
        for (const auto& [member, last] : call.heard)
            if (last >= round) answered.push_back(member);
        sorted_insert(answered, model.self());
        if (std::exchange(answers_before, answered.size()) == answered.size()) continue;
        if (!is_answering_quorum(strategy, model, answered)) continue;
        call.counted = round;
        call.on_quorum(sent);
        if (may_vouch(model.find(model.self()))) vouches_until_ = sent + vouches_for;
        return;
    }
}

void RollCall::ask(Call& call, const SbrModel& model, std::size_t deputy_count, Instant now, Effects& out) {
    call.rounds.emplace(++round_, now);
    if (call.rounds.size() > rounds_max) call.rounds.erase(call.rounds.begin());
    std::erase_if(call.heard, [&](const auto& item) { return !call.rounds.contains(item.second); });

    std::vector<UniqueAddress> asked = deputies_of(model, deputy_count);
    if (call.rounds_to_all > 0 || asked.empty() || sorted_contains(asked, model.self()))
        asked = model.downable();
    sorted_erase(asked, model.self());
    const auto electorate = electorate_info_of(model);
    const Ballot ballot = poll_ballot(SbrPollKind::RollCall, round_);
    for (const UniqueAddress& node : asked)
        out.emplace_back(
            effect::Send{node, VoteRequest{model.self(), node, VotePhase::Poll, ballot, {}, electorate}});
    out.emplace_back(effect::Count{sbr_code::roll_call_requests, asked.size()});
}

bool RollCall::owns(const Ballot& ballot) noexcept {
    return has_poll_kind(ballot, SbrPollKind::RollCall) ||
           has_poll_kind(ballot, SbrPollKind::VouchedRollCall);
}

void RollCall::expire_vouching(Instant now) noexcept {
    if (vouches_until_ && now > *vouches_until_) vouches_until_.reset();
}

VoteReply RollCall::reply_to(const VoteRequest& request) const {
    const SbrPollKind kind = vouches_until_ ? SbrPollKind::VouchedRollCall : SbrPollKind::RollCall;
    const Ballot ballot = poll_ballot(kind, request.ballot.round);
    return {request.to, request.from, VotePhase::Poll, ballot, {}, {}, {}};
}

bool RollCall::on_reply(const VoteReply& reply) {
    if (!call_ || !owns(reply.ballot)) return false;
    const auto round = call_->rounds.find(reply.ballot.round);
    if (round == call_->rounds.end()) return false;
    std::uint64_t& last = call_->heard[reply.from];
    last = std::max(last, round->first);
    // Only direct answers let this node vouch in turn. Otherwise two nodes could keep each other running.
    if (has_poll_kind(reply.ballot, SbrPollKind::VouchedRollCall)) call_->on_quorum(round->second);
    return true;
}

} // namespace muster
