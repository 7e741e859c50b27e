// SPDX-License-Identifier: Apache-2.0
#include "follower.hpp"

#include <algorithm>

namespace muster::sharding {
namespace {

constexpr std::chrono::milliseconds drain_poll_interval{1};
constexpr std::chrono::milliseconds first_nudge_after{100};
constexpr std::chrono::milliseconds nudge_interval{500};
/// A round that starts late in a leave still gets this long to drain.
constexpr std::chrono::seconds drain_time_min{1};

Copy copy_of(const Holdings::Held& held) noexcept {
    if (held.phase == Holdings::Phase::Running) return Copy::Running;
    if (held.phase != Holdings::Phase::Parked) return Copy::Busy;
    return held.origin == StateOrigin::HandedOver ? Copy::Parked : Copy::Empty;
}

} // namespace

Follower::Follower(const GroupSettings& settings, Roster& roster, Holdings& holdings, Port& port)
    : settings_(settings), roster_(roster), holdings_(holdings), port_(port) {}

void Follower::progress(Shard shard, Step step) {
    if (!owes_report_) roster_.send(followed_, Progress{epoch_, shard, step});
}

void Follower::drop_orders() {
    remaining_.reset();
    pausing_.reset();
    drain_.reset();
    moves_.clear();
    arriving_.clear();
    transfers_.clear();
    holdings_.withdraw_orders();
}

void Follower::stop() {
    if (!is_active()) return;
    drop_orders();
    followed_ = NodeId::None;
    epoch_ = 0;
    owes_report_ = may_get_shards_ = false;
    abandon_at_ = due_ = Instant::max();
}

bool Follower::on(NodeId from, const Claim& claim) {
    if (claim.epoch <= roster_.promised()) {
        roster_.send(from, Reject{roster_.promised()});
        return false;
    }
    // The new coordinator may fail before its claim has reached the previous one.
    if (from != followed_) roster_.send(followed_, Reject{claim.epoch});
    roster_.promise(claim.epoch);
    followed_ = from;
    epoch_ = claim.epoch;
    owes_report_ = true;
    drop_orders();
    return true;
}

void Follower::report() {
    if (!std::exchange(owes_report_, false)) return;
    holdings_.withdraw_orders();
    may_get_shards_ = settings_.is_host && !holdings_.is_leaving();
    Report report{epoch_, holdings_.is_leaving(), roster_.has_existed()};
    for (const auto& [shard, held] : holdings_.all())
        report.holdings.push_back({shard, copy_of(held), holdings_.pinned().contains(shard)});
    roster_.send(followed_, std::move(report));
}

void Follower::leave() {
    if (may_get_shards_) roster_.send(followed_, Leaving{});
}

void Follower::on(const Plan& plan, Instant now) {
    if (plan.has_existed) roster_.note_existence();
    remaining_ = plan.remaining;
    planned_ = plan.owners;
    for (const Shard shard : plan.discard)
        if (const auto* const held = holdings_.find(shard); held && held->phase == Holdings::Phase::Parked)
            holdings_.erase(shard);
    for (const Shard shard : plan.create) holdings_.add(shard, {}, plan.created_as);
    for (Shard shard = 0; shard < settings_.count; ++shard)
        port_.route(shard, plan.routes[shard] == 0 ? NodeId::None : plan.owners[plan.routes[shard] - 1]);
    pausing_ = plan.sources;
    abandon_at_ = std::min(abandon_at_, now + settings_.drain_timeout);
}

void Follower::on(const Release& release, Instant now) {
    released_at_ = now;
    // The round that ends all rounds has no moves to postpone.
    Instant deadline = release.moves.empty() ? Instant::max() : now + settings_.drain_timeout;
    if (holdings_.is_leaving()) { // further rounds do not prolong a leave
        last_drain_deadline_ = std::min(last_drain_deadline_, now + settings_.drain_timeout);
        deadline = std::max(last_drain_deadline_, now + drain_time_min);
    }
    drain_ = Drain{release.moves, release.marks, now + first_nudge_after, deadline};
    std::erase_if(drain_->marks, [this](const Mark& mark) { return !roster_.participant(mark.node); });
}

void Follower::on(const Begin& begin) { holdings_.begin(begin.shard, {begin.epoch, begin.counter}); }

void Follower::on(const Routes& routes) {
    for (const ShardAt& running : routes.running) port_.route(running.shard, running.node);
}

void Follower::on(NodeId from, Chunk chunk) {
    const auto refuse = [&](Errc code, const char* why) {
        port_.report(Incident::HandOverRefused, holdings_.error_of(chunk.shard, code, why));
    };
    if (!is_active() || chunk.epoch != epoch_ || !settings_.is_host) {
        if (chunk.is_last) refuse(Errc::mismatch, "a hand-over of a former epoch is ignored");
        return;
    }
    if (holdings_.find(chunk.shard) ||
        arriving_.try_emplace(chunk.shard, Arriving{from}).first->second.source != from)
        return refuse(Errc::mismatch, "a hand-over from a host that does not own the shard is ignored");
    Arriving& arriving = arriving_.at(chunk.shard);
    if (arriving.state.size() + chunk.bytes.size() > Holdings::received_state_bytes_max) {
        arriving = {}; // and so refuses the rest
        return refuse(Errc::too_large, "a hand-over of more than 1 GiB is ignored");
    }
    arriving.state += chunk.bytes;
    if (!chunk.is_last) return;
    holdings_.add(chunk.shard, std::move(arriving.state), chunk.origin);
    arriving_.erase(chunk.shard);
    roster_.send(from, Accepted{epoch_, chunk.shard});
}

void Follower::on(NodeId from, const Accepted& accepted, Instant now) {
    const auto at = moves_.find(accepted.shard);
    if (accepted.epoch != epoch_ || at == moves_.end()) return;
    if (!at->second.is_sending || at->second.target != from) return;
    if (holdings_.find(accepted.shard)->origin == StateOrigin::HandedOver)
        port_.count_move(now - released_at_);
    moves_.erase(at);
    holdings_.erase(accepted.shard);
    progress(accepted.shard, Step::HandedOver);
}

void Follower::on_dismissed(NodeId node) {
    if (drain_ && drain_->moves.empty())
        std::erase_if(drain_->marks, [node](const Mark& mark) { return mark.node == node; });
}

void Follower::on_parked(Shard shard) {
    const auto move = moves_.find(shard);
    if (move == moves_.end()) return progress(shard, Step::Parked);
    if (move->second.is_sending) return;
    if (!holdings_.prepare_move(shard)) {
        moves_.erase(move);
        return progress(shard, Step::Pinned);
    }
    move->second.is_sending = true;
    transfers_[move->second.target].push_back(shard);
}

Remaining Follower::remaining() const {
    // A host that the plan does not know starts another round.
    const bool has_newcomer = std::ranges::any_of(roster_.entries(), [&](const auto& one) {
        return one.second.is_host() && !std::ranges::binary_search(planned_, one.first);
    });
    return has_newcomer ? Remaining::Hosts : remaining_.value_or(Remaining::Hosts);
}

void Follower::tend(Instant now) {
    due_ = Instant::max();
    while (const auto shard = holdings_.take_changed()) {
        if (holdings_.find(*shard)->phase == Holdings::Phase::Running)
            progress(*shard, Step::Running);
        else
            on_parked(*shard);
    }
    if (pausing_) tend_pause(now);
    if (drain_) tend_drain(now);
    tend_transfers();
}

/// The hosts end their tenures when they get the plan, and say which messages are to be sent again.
void Follower::tend_pause(Instant now) {
    if (!port_.abandon_tenures(now >= abandon_at_)) {
        due_ = abandon_at_;
        return;
    }
    Paused paused{epoch_};
    for (const NodeId source : *pausing_)
        if (const std::uint64_t sequence = port_.last_sent(source))
            paused.marks.push_back({source, sequence});
    pausing_.reset();
    roster_.send(followed_, std::move(paused));
}

/// Moving shards run until the messages that were sent before the pause are handled.
void Follower::tend_drain(Instant now) {
    std::erase_if(drain_->marks, [&](const Mark& m) { return port_.last_handled(m.node) >= m.sequence; });
    const bool is_drained = drain_->marks.empty();
    if (!is_drained && now < drain_->deadline) {
        if (now >= drain_->nudge_at) {
            drain_->nudge_at = now + nudge_interval;
            for (const Mark& mark : drain_->marks)
                if (roster_.has_room(mark.node)) roster_.send(mark.node, Nudge{});
        }
        due_ = now + std::clamp<Duration>((now - released_at_) / 16, drain_poll_interval, nudge_interval);
        return;
    }
    if (!is_drained)
        holdings_.report_loss(
            Incident::DrainTimedOut,
            {Errc::timed_out, "shard group " + settings_.name,
             std::string{"earlier messages are still waiting after drain_timeout; "} +
                 (holdings_.is_leaving() ? "those to moving shards are dropped" : "the move is postponed")});
    const std::vector<ShardAt> moves = std::move(drain_->moves);
    drain_.reset();
    for (const ShardAt& move : moves) {
        const Holdings::Held* const held = holdings_.find(move.shard);
        if (!held || moves_.contains(move.shard)) continue;
        if (!is_drained && !holdings_.is_leaving() && held->phase == Holdings::Phase::Running) {
            progress(move.shard, Step::Postponed);
            continue;
        }
        moves_[move.shard] = {move.node};
        if (holdings_.park(move.shard)) on_parked(move.shard);
    }
}

void Follower::tend_transfers() {
    for (auto& [target, queue] : transfers_) {
        while (!queue.empty() && roster_.has_room(target)) {
            const auto at = moves_.find(queue.front());
            if (at == moves_.end()) { // accepted early, which no correct peer does
                queue.pop_front();
                continue;
            }
            const Holdings::Held& held = *holdings_.find(at->first);
            std::size_t& sent = at->second.sent_bytes;
            Chunk chunk{epoch_, at->first, held.origin};
            chunk.bytes = held.state.substr(std::min(sent, held.state.size()), Holdings::part_bytes_max);
            sent += chunk.bytes.size();
            chunk.is_last = sent >= held.state.size();
            if (chunk.is_last) queue.pop_front();
            roster_.send(target, std::move(chunk));
        }
    }
}

} // namespace muster::sharding
