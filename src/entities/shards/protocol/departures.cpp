// SPDX-License-Identifier: Apache-2.0
#include "departures.hpp"

#include "base/ensure.hpp"
#include <algorithm>

namespace muster::sharding {
namespace {

/// A shard ends only if its target has answered this recently. So a dead host that nobody accuses yet pauses
/// no shard.
constexpr std::chrono::milliseconds answer_valid_for{100};
/// One shard ends while another is sent, however large they are.
constexpr std::size_t paused_per_target_min = 2;
/// Port::moves_at_once() doubles while a move waits this long, so that slow hooks do not add up.
constexpr std::chrono::milliseconds slow_move{100};
/// Port::moves_at_once() keeps a path busy up to this round trip.
constexpr std::chrono::milliseconds short_round_trip{2};

} // namespace

Departures::Departures(Roster& roster, Standings& standings, Holdings& holdings, Tenures& tenures, Port& port)
    : roster_(roster), standings_(standings), holdings_(holdings), tenures_(tenures), port_(port) {}

NodeId Departures::target(Shard shard) const noexcept {
    const auto at = moves_.find(shard);
    return at == moves_.end() ? NodeId::None : at->second.target.node;
}

void Departures::start(Shard shard, NodeId target, NodeId advisor) {
    moves_[shard] = {.target = {target, roster_.participant(target)->profile->instance}, .advisor = advisor};
    Target& entry = targets_[target];
    if (!entry.sender) entry.sender = port_.open_handover(target);
    entry.waiting.push_back(shard);
    ++entry.moves;
}

void Departures::on_parked(Shard shard, Instant now) {
    Move& move = moves_.at(shard);
    if (move.phase != Phase::Ending) return;
    if (!standings_.can_receive(move.target.node) || !holdings_.prepare_move(shard)) return abort(shard);
    move.phase = Phase::Offered;
    move.tenure = tenures_.next_token(shard);
    Target& target = targets_.at(move.target.node);
    target.sending.push_back(shard);
    ++target.offers;
    move.parked_at = now;
    target.paused_bytes -= move.bytes;
    move.bytes = holdings_.find(shard)->state.size();
    target.paused_bytes += move.bytes;
}

void Departures::on(NodeId from, const OfferReply& reply, Instant now) {
    const auto at = moves_.find(reply.shard);
    if (at == moves_.end() || at->second.target.node != from || !at->second.sent_bytes ||
        at->second.tenure != reply.tenure)
        return port_.count(Tally::Stale);
    const Move move = at->second;
    const Roster::Entry* const heir = roster_.participant(from);
    if (!reply.is_accepted || !heir || heir->profile->instance != move.target.instance) {
        standings_.note_silence(from); // so it is not chosen again before its standing is up to date
        return abort(reply.shard);
    }
    if (holdings_.find(reply.shard)->origin == StateOrigin::HandedOver)
        port_.count_move(now - move.started_at);
    Target& target = targets_.at(from);
    target.answered_at = now;
    target.silent_for = {};
    target.expected_bytes = now - move.parked_at > move.parked_at - move.started_at ? move.bytes : 0;
    finish(reply.shard);
    holdings_.erase(reply.shard);
    tenures_.pass_on(reply.shard, move.tenure, move.target);
    roster_.send(from, Commit{reply.shard, move.tenure});
    commit_offsets_[from] = heir->channel->written();
    ++commits_;
}

void Departures::finish(Shard shard) {
    const Move move = moves_.extract(shard).mapped();
    active_.erase({move.started_at, shard});
    Target& target = targets_.at(move.target.node);
    --target.moves;
    if (move.phase != Phase::Waiting) --target.paused;
    target.paused_bytes -= move.bytes;
    if (move.phase == Phase::Offered) --target.offers;
    if (move.is_sent()) --target.sent_offers;
}

void Departures::abort(Shard shard) {
    const Move& move = moves_.at(shard);
    if (move.sent_bytes) {
        port_.count(Tally::OfferAborted);
        roster_.send(move.target.node, Abort{shard, move.tenure});
    }
    roster_.send(move.advisor, Decline{shard});
    finish(shard);
    aborted_.push_back(shard);
}

void Departures::abort_moves_to(NodeId target) {
    for (auto at = moves_.begin(); at != moves_.end();) {
        const auto& [shard, move] = *at++;
        if (move.target.node == target) abort(Shard{shard});
    }
}

void Departures::on_dismissed(NodeId target) {
    abort_moves_to(target);
    targets_.erase(target);
    commit_offsets_.erase(target);
}

void Departures::abort_all() {
    while (!moves_.empty()) abort(moves_.begin()->first);
    targets_.clear();
    due_ = Instant::max();
}

bool Departures::are_commits_delivered() const {
    return std::ranges::all_of(commit_offsets_, [this](const auto& one) {
        const Roster::Entry* const heir = roster_.participant(one.first);
        return !heir || heir->channel->acknowledged() >= one.second;
    });
}

void Departures::tend(Instant now) {
    const Duration elapsed =
        std::min<Duration>(now - std::exchange(tended_at_, now), 2 * limits::watch_interval);
    if (!active_.empty() && port_.has_long_walk()) walked_at_ = now;
    for (auto& [node, target] : targets_) {
        if (target.moves != 0 && !watch(node, target, elapsed, now)) {
            standings_.note_silence(node);
            abort_moves_to(node);
        }
        // A state that is sent may let another shard end, and a parked shard can be sent at once.
        send_some(node, target, now);
        end_some(node, target, now);
        send_some(node, target, now);
        // The states of aborted moves still fill the lane, so the sender stays.
        if (target.moves == 0) target = {.sender = std::move(target.sender)};
    }
    std::erase_if(targets_,
                  [](const auto& one) { return one.second.moves == 0 && one.second.sender->is_idle(); });
    due_ = moves_.empty() ? Instant::max() : now + limits::watch_interval;
}

bool Departures::watch(NodeId node, Target& target, Duration elapsed, Instant now) {
    const Roster::Entry* const entry = roster_.participant(node);
    if (!entry) return false;
    if (target.hail != 0 && standings_.has_answered(node, target.hail)) {
        target.sender->on_round_trip(now - target.hailed_at);
        target.hail = 0;
        target.answered_at = now;
    }
    const std::uint64_t acknowledged = entry->channel->acknowledged();
    const bool has_progress = std::exchange(target.acknowledged, acknowledged) != acknowledged;
    // An offer that waits for its turn in this very call has not been sent yet.
    const bool awaits_reply =
        target.hail != 0 || (target.offers > 0 && !entry->channel->is_idle()) || target.sent_offers > 0;
    target.silent_for = awaits_reply && !has_progress ? target.silent_for + elapsed : Duration{};
    const Duration timeout = target.offers > 0 ? Duration{limits::offer_timeout} : limits::hail_timeout;
    return target.silent_for < port_.patience() * timeout;
}

bool Departures::may_pause_another(const Target& target, Instant now) const {
    if (active_.empty()) return true;
    const bool has_enough = target.paused >= paused_per_target_min;
    // One window of states is in flight, and another is ready to follow.
    if (has_enough && target.paused_bytes >= 2 * target.sender->window_bytes()) return false;
    // The keys of the paused shards are gone, or about to go.
    const std::size_t running = holdings_.all().size() - active_.size();
    const auto doublings = longest_move(has_enough ? target.blocked_at : Instant::min(), now) / slow_move;
    const std::size_t at_once = port_.moves_at_once(running);
    return active_.size() - moves_in_transit(at_once) < at_once << std::min<std::int64_t>(doublings, 16);
}

/// Leaves out the offers of moves that began by `blocked_at`. The path has slowed those, and further shards
/// would only wait for it too.
Duration Departures::longest_move(Instant blocked_at, Instant now) const {
    for (const auto& [started_at, shard] : active_)
        if (started_at > blocked_at || moves_.at(shard).phase == Phase::Ending)
            return now - std::max(started_at, walked_at_);
    return {};
}

/// The moves that only wait for a long path. They hold no others back, which would shorten no pause and leave
/// the path idle.
std::size_t Departures::moves_in_transit(std::size_t moves_at_once) const {
    std::size_t moves = 0;
    for (const auto& [node, target] : targets_) {
        if (target.sent_offers == 0) continue;
        const auto factor = static_cast<std::size_t>(target.sender->round_trip() / short_round_trip);
        moves += std::min(target.sent_offers, factor * moves_at_once);
    }
    return moves;
}

void Departures::end_some(NodeId node, Target& target, Instant now) {
    while (!target.waiting.empty()) {
        const Shard shard = target.waiting.front();
        const auto at = moves_.find(shard);
        if (at == moves_.end() || at->second.phase != Phase::Waiting || at->second.target.node != node) {
            target.waiting.pop_front();
            continue;
        }
        // A shard that has not begun loses nothing by its move, but a lot by waiting.
        const bool is_parked = holdings_.find(shard)->phase == Holdings::Phase::Parked;
        if (!is_parked && !may_pause_another(target, now)) return;
        if (!target.answered_at || now - *target.answered_at > port_.patience() * answer_valid_for) {
            if (target.hail != 0) return;
            target.hail = standings_.hail(node);
            target.hailed_at = now;
            return;
        }
        target.waiting.pop_front();
        if (!standings_.can_receive(node)) {
            abort(shard);
            continue;
        }
        at->second.phase = Phase::Ending;
        at->second.started_at = now;
        at->second.bytes = target.expected_bytes;
        target.paused_bytes += target.expected_bytes;
        ++target.paused;
        active_.emplace(now, shard);
        if (holdings_.park(shard)) on_parked(shard, now);
    }
}

void Departures::send_some(NodeId node, Target& target, Instant now) {
    const Roster::Entry* const heir = roster_.participant(node);
    if (!heir) return;
    SharedChannel& channel = *heir->channel;
    const std::uint64_t acknowledged = channel.acknowledged(); // first, because guests advance both offsets
    target.sender->on_progress(acknowledged, channel.written(), now);

    while (has_unsent(node, target) && channel.has_room()) {
        const std::size_t granted = target.sender->request();
        if (granted == 0) {
            target.blocked_at = now;
            // Behind the states of other groups, this one must still notice a silent target.
            return roster_.ping(node);
        }

        std::uint64_t written = channel.written();
        bool is_complete = false;
        for (const std::uint64_t end = written + granted; written < end && has_unsent(node, target);
             written = channel.written())
            is_complete = send_part(node, target, end - written);
        // A target delays its acknowledgement unless it has a reply to send.
        if (!is_complete) standings_.hail(node);
        channel.end_batch();
        target.sender->on_written(channel.written(), now);
    }
    target.sender->withdraw();
}

bool Departures::has_unsent(NodeId node, Target& target) const {
    for (; !target.sending.empty(); target.sending.pop_front()) {
        const auto at = moves_.find(target.sending.front());
        if (at == moves_.end()) continue;
        const Move& move = at->second;
        if (move.phase == Phase::Offered && move.target.node == node && !move.is_sent()) return true;
    }
    return false;
}

bool Departures::send_part(NodeId node, Target& target, std::size_t bytes_max) {
    const Shard shard = target.sending.front();
    const Holdings::Held& held = *holdings_.find(shard);
    Move& move = moves_.at(shard);
    MUSTER_ENSURE(held.state.size() == move.bytes, "an offered state does not change");
    std::string part = held.state.substr(move.sent_bytes.value_or(0), bytes_max);
    const std::size_t sent = move.sent_bytes.value_or(0) + part.size();
    if (move.sent_bytes) {
        roster_.send(node, OfferPart{shard, move.tenure, std::move(part)});
    } else {
        const Tenures::Tenure& tenure = tenures_.update(shard);
        port_.count(Tally::OfferSent);
        roster_.send(node, Offer{shard, move.tenure, tenure.since, held.origin, tenure.marks,
                                 held.state.size(), std::move(part), held.is_unlent});
    }
    move.sent_bytes = sent;
    if (move.is_sent()) ++target.sent_offers;
    return move.is_sent();
}

} // namespace muster::sharding
