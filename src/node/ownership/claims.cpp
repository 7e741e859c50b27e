// SPDX-License-Identifier: Apache-2.0
#include "claims.hpp"

#include "base/back_off.hpp"
#include "base/sorted_vector.hpp"
#include <algorithm>

namespace muster::ownership {
namespace {

/// Sessions deliver a Claim to a member that is merely slow. It is repeated only in case that it was dropped.
constexpr BackOff claim_back_off{std::chrono::ceil<std::chrono::milliseconds>(renewal_interval),
                                 std::chrono::seconds{4}};
constexpr BackOff refusal_back_off{std::chrono::milliseconds{1}, std::chrono::milliseconds{2048}};

/// Seconds since 2020, below 2^30. It orders two epochs if no member that knew the first one is left.
std::uint64_t epoch_by_clock(WallTime now) noexcept {
    constexpr std::int64_t year_2020 = 1'577'836'800;
    constexpr std::int64_t seconds_max = std::int64_t{1} << 30U;
    return static_cast<std::uint64_t>(std::clamp<std::int64_t>(now.ms / 1000 - year_2020, 0, seconds_max));
}

/// This node's place among the members.
std::uint64_t rank_in(const View& view) {
    const std::vector<Member> peers = view.peers();
    return static_cast<std::uint64_t>(std::ranges::count_if(
        peers, [&](const Member& peer) { return peer.unique_address() < view.self(); }));
}

/// The first refusal is the usual answer to a stale epoch. Further ones come from members that claim too, and
/// would overtake each other for ever if all retried at once. So each waits for a time of its own.
Duration pause_after(unsigned refusals, const UniqueAddress& self, std::uint64_t epoch) {
    if (refusals == 0) return {};
    const Duration longest = refusal_back_off.after(refusals);
    const std::uint64_t drawn = Hasher{"claim pause"}.add(self.key()).add(epoch).finish().low;
    return Duration{static_cast<Duration::rep>(drawn % static_cast<std::uint64_t>(longest.count()))};
}

} // namespace

void Claims::cancel(std::uint64_t call) {
    calls_.remove_if([call](const Call& one) { return one.id == call; });
    if (round_ && round_->call == call) round_.reset();
}

void Claims::on_released() noexcept {
    for (Call& call : calls_) call.not_before = Instant::min();
}

void Claims::on_members_changed(bool has_removals, const View& view, Ledger& ledger, Instant now,
                                Outbox& out) {
    std::erase_if(accepted_, [&](const auto& claim) { return view.find(claim.first) == nullptr; });
    answer_waiting(view, ledger, now, out);
    const auto is_removed = [&](const UniqueAddress& node) { return view.find(node) == nullptr; };
    for (Call& call : calls_) {
        if (!call.scope || std::erase_if(call.scope->holders, is_removed) == 0) continue;
        call.scope->removed_by = now;
        call.scope->leases_end = Instant::max();
    }
    recheck_margins(view);
    if (has_removals) round_.reset(); // the answers so far do not cover them
    if (!round_ || round_->members == 0 || round_->members == view.digest()) return;
    // The answers for the new digest rely on each member that has joined being asked.
    std::ranges::sort(round_->answered);
    for (const Member& peer : view.peers())
        if (has_joined(peer) && !sorted_contains(round_->answered, peer.unique_address()))
            round_->missing.insert(peer.unique_address());
    round_->repeat_at = Instant::min();
    round_->sends = 0;
}

/// A member that has become Up may be the successor that ends a margin.
void Claims::recheck_margins(const View& view) {
    for (Call& call : calls_) {
        if (!call.margin_members || *call.margin_members == view.digest()) continue;
        call.margin_members.reset();
        call.not_before = Instant::min();
    }
}

void Claims::on_claim(const UniqueAddress& from, const Message& claim, const View& view, Ledger& ledger,
                      Instant now, Outbox& out) {
    Accepted& accepted = accepted_[from];
    if (claim.epoch <= epoch_max_ && claim.epoch != accepted.epoch)
        return out.push_back({from, {.kind = Message::Kind::ClaimRefused, .epoch = claim.epoch}});
    note_epoch(claim.epoch);
    accepted = {claim.epoch, claim.members, claim.asks_newcomers};
    if (claim.members == 0)
        out.push_back({from, {.kind = Message::Kind::ClaimGranted, .epoch = claim.epoch}});
    else
        answer_waiting(view, ledger, now, out);
}

/// A member that has not seen a removal may still grant to that node, and has no record of it.
void Claims::answer_waiting(const View& view, Ledger& ledger, Instant now, Outbox& out) {
    std::uint64_t digest = 0;
    for (auto& [claimant, claim] : accepted_) {
        if (claim.members == 0) continue;
        if (digest == 0) digest = view.digest();
        if (claim.members != digest) continue;
        claim.members = 0;
        out.push_back({claimant,
                       {.kind = Message::Kind::ClaimGranted,
                        .epoch = claim.epoch,
                        .formers = ledger.former_leases(view, claim.asks_newcomers, now)}});
    }
}

void Claims::on_answer(const UniqueAddress& from, const Message& answer) {
    if (!round_ || round_->epoch != answer.epoch || round_->missing.erase(from) == 0) return;
    round_->is_refused = round_->is_refused || answer.kind == Message::Kind::ClaimRefused;
    round_->answered.push_back(from);
    round_->add(answer.formers);
}

void Claims::Round::add(std::span<const FormerLease> leases) {
    for (const FormerLease& lease : leases) {
        FormerLease& known = formers[lease.node];
        known.is_over = known.is_over || lease.is_over;
        known.remaining = known.is_over ? Duration{} : std::max(known.remaining, lease.remaining);
    }
}

void Claims::start_round(const Call& call, std::uint64_t spread, const View& view, WallTime now) {
    epoch_max_ = std::max({epoch_max_, call.floor, epoch_by_clock(now)}) + 1 + spread;
    const bool is_past_leases = round_ && round_->call == call.id && round_->is_past_leases;
    round_ = Round{.call = call.id,
                   .epoch = epoch_max_,
                   .first_members = view.digest(),
                   .is_past_leases = is_past_leases};
    // The members that have joined intersect every quorum, and a joiner that never answers must not block.
    for (const Member& peer : view.peers())
        if (has_joined(peer)) round_->missing.insert(peer.unique_address());
    if (!is_past_leases || !call.scope) return;
    // This node may not know yet that a named holder has become Up.
    for (const UniqueAddress& holder : call.scope->holders)
        if (holder != view.self() && view.find(holder) != nullptr) round_->missing.insert(holder);
}

/// Such a call needs nobody's records, so it goes before a round that may wait for an unreachable member.
void Claims::hasten_call_past_leases(const View& view, Ledger& ledger, const Now& now) {
    if (!view.electorate()->is_in_force || (round_ && round_->is_past_leases)) return;
    const auto call = std::ranges::find_if(calls_, [&](const Call& one) {
        if (!one.scope) return false;
        if (now.monotonic >= one.scope->leases_end) return true;
        return now.monotonic >= one.scope->removed_by + grant_length &&
               ledger.have_leases_ended(one.scope->removed_by, view, now.monotonic);
    });
    if (call == calls_.end()) return;
    round_ = Round{.call = call->id, .is_past_leases = true};
    start_round(*call, 0, view, now.wall);
}

bool Claims::has_enough_answers(const Round& round, const Call& call, const View& view) {
    if (round.missing.empty() || !round.is_past_leases || !call.scope) return round.missing.empty();
    const Reachability records = view.state().dc_reach_excl_downed();
    for (const UniqueAddress& node : round.missing)
        if (records.is_reachable(node) || std::ranges::count(call.scope->holders, node) != 0) return false;
    std::vector<UniqueAddress> answered = round.answered;
    answered.push_back(view.self());
    return view.suffice(sorted_unique(std::move(answered)));
}

std::optional<Claims::Progress> Claims::advance(const View& view, Ledger& ledger, const Now& now,
                                                Outbox& out) {
    if (calls_.empty() || !view.has_self_joined()) return std::nullopt;
    hasten_call_past_leases(view, ledger, now);
    const auto call = std::ranges::find_if(calls_, [&](const Call& one) {
        return round_ ? one.id == round_->call : one.not_before <= now.monotonic;
    });
    if (call == calls_.end()) return std::nullopt;
    if (round_ && round_->is_refused) {
        if (!round_->retry_at)
            round_->retry_at = now.monotonic + pause_after(refusals_++, view.self(), round_->epoch);
        if (now.monotonic < *round_->retry_at) return std::nullopt;
    }
    // Two members that refuse each other's claim would otherwise do so again.
    if (!round_ || round_->is_refused) start_round(*call, round_ ? rank_in(view) : 0, view, now.wall);
    const bool needs_records = call->takes_over && !round_->is_past_leases;
    if (!has_enough_answers(*round_, *call, view)) {
        if (now.monotonic < round_->repeat_at) return std::nullopt;
        round_->repeat_at = now.monotonic + claim_back_off.after(round_->sends++);
        round_->members = needs_records ? view.digest() : 0;
        for (const UniqueAddress& node : round_->missing)
            out.push_back({node,
                           {.kind = Message::Kind::Claim,
                            .epoch = round_->epoch,
                            .members = round_->members,
                            .asks_newcomers = true}});
        return std::nullopt;
    }
    refusals_ = 0;
    Progress progress{.call = call->id};
    if (needs_records) round_->add(ledger.former_leases(view, true, now.monotonic));
    for (const auto& [node, former] : round_->formers)
        progress.remaining = std::max(progress.remaining, former.remaining);
    if (progress.remaining > Duration{}) {
        call->not_before = now.monotonic + progress.remaining; // then a new round confirms it
        if (call->scope) call->scope->leases_end = std::min(call->scope->leases_end, call->not_before);
        call->margin_members.reset();
        if (progress.remaining > grant_length) call->margin_members = round_->first_members;
        recheck_margins(view);
    } else {
        progress.epoch = round_->epoch;
        calls_.erase(call);
    }
    round_.reset();
    return progress;
}

Instant Claims::due(const View& view) const noexcept {
    if (calls_.empty() || !view.has_self_joined()) return Instant::max();
    if (round_ && round_->retry_at) return *round_->retry_at;
    if (round_) return round_->missing.empty() ? Instant::min() : round_->repeat_at;
    return std::ranges::min(calls_, {}, &Call::not_before).not_before;
}

} // namespace muster::ownership
