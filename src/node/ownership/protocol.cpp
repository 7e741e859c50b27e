// SPDX-License-Identifier: Apache-2.0
#include "protocol.hpp"

#include "cluster/sbr/early_verdict.hpp"
#include <algorithm>
#include <utility>

namespace muster::ownership {
namespace {

/// Zero stands for the default.
Duration granted_length(const Message& grant) noexcept {
    return grant.length == Duration{} ? lease_length : grant.length;
}

} // namespace

void Protocol::release() {
    holder_.release();
    if (!is_in_use_ || !view_.is_live(view_.self())) return;
    for (const Member& peer : view_.peers())
        out_.push_back({peer.unique_address(), {.kind = Message::Kind::Release}});
}

bool Protocol::on_published(std::shared_ptr<const MembershipState> state,
                            std::span<const ClusterEvent> events, bool has_converged, const SbrModel* model,
                            Instant now) {
    const bool is_member = state->self_status() != MemberStatus::Removed;
    const bool is_forfeited =
        is_member && may_be_downed_early_ && holder_.has_expired(now) && view_.loses_majority(events);
    if (is_forfeited) holder_.release();
    if (is_member) ledger_.on_events(view_, *state, events, now);
    if (has_converged) ledger_.on_converged(now);
    view_.set(std::move(state), model);
    bool has_changed = false;
    bool has_removals = false;
    for (const ClusterEvent& event : events) {
        const Member* const member = member_of(event);
        const bool is_removal = std::holds_alternative<MemberRemoved>(event);
        if (member == nullptr || !takes_part(view_.state(), *member)) continue;
        has_changed = true;
        has_removals = has_removals || is_removal;
    }
    if (!has_changed) return true;
    const Member* const self = view_.find(view_.self());
    may_be_downed_early_ =
        model != nullptr && self != nullptr && EarlyVerdict::may_have_downed(*model, *self);
    holder_.set_length(model != nullptr && EarlyVerdict::why_inactive(*model).empty() ? short_length_
                                                                                      : lease_length);
    holder_.on_members_changed(view_, now, out_);
    claims_.on_members_changed(has_removals, view_, ledger_, now, out_);
    return !is_forfeited;
}

bool Protocol::on_message(const UniqueAddress& from, const Message& message, Instant now) {
    using Kind = Message::Kind;
    if (message.to != view_.self().uid() || !view_.is_live(view_.self()) || from == view_.self())
        return false;
    // The removal of a member that leaves may overtake its release.
    if (message.kind == Kind::Release ? !ledger_.on_released(from, view_) : !view_.is_live(from))
        return false;
    is_in_use_ = true;
    switch (message.kind) {
    case Kind::Renew:
        out_.push_back({from, {.kind = Kind::Grant, .asked_at = message.asked_at, .length = message.length}});
        holder_.on_round_of(from, message.is_failing, view_, now, out_);
        break;
    case Kind::Grant:
        holder_.on_grant(from, message.asked_at, granted_length(message), view_, now, out_);
        break;
    case Kind::RelayRenew: holder_.on_relay_renew(from, message.asked_at, view_, now, out_); break;
    case Kind::RelayGrant: holder_.on_relay_grant(from, message.asked_at, message.length, view_, now); break;
    case Kind::Release: claims_.on_released(); break;
    case Kind::Claim: claims_.on_claim(from, message, view_, ledger_, now, out_); break;
    case Kind::ClaimGranted:
    case Kind::ClaimRefused: claims_.on_answer(from, message); break;
    }
    claims_.note_epoch(message.epoch_max); // last: a claim carries its own epoch here
    return true;
}

std::optional<Claims::Progress> Protocol::advance(const Now& now) {
    holder_.on_time(view_, now.monotonic, out_);
    return claims_.advance(view_, ledger_, now, out_);
}

Outbox Protocol::take_outbox(Instant now) {
    for (auto& [to, message] : out_) {
        is_in_use_ = true;
        message.to = to.uid();
        message.epoch_max = claims_.epoch_max();
        if (message.kind == Message::Kind::Grant || message.kind == Message::Kind::RelayGrant)
            ledger_.on_granted(to, granted_length(message), now);
    }
    return std::exchange(out_, {});
}

} // namespace muster::ownership
