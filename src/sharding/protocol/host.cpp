// SPDX-License-Identifier: Apache-2.0
#include "host.hpp"

#include <algorithm>

namespace muster::sharding {
namespace {

constexpr std::size_t chunk_bytes_max = std::size_t{64} << 10;
/// The sender enforces its own limit. This is the highest that it can have.
constexpr std::size_t received_state_bytes_max = std::size_t{1} << 30;
constexpr std::chrono::milliseconds drain_poll_interval{1};
constexpr std::chrono::milliseconds first_nudge_after{100};
constexpr std::chrono::milliseconds nudge_interval{500};
/// A round that starts late in a leave still gets this long to drain.
constexpr std::chrono::seconds drain_time_min{1};
/// Doubles with each failure, up to 64 times.
constexpr std::chrono::milliseconds begin_again_after{100};

} // namespace

Host::Host(const GroupSettings& settings, Outbox& outbox, Port& port)
    : settings_(settings), outbox_(outbox), port_(port) {}

Error Host::error_of(Shard shard, Errc code, std::string advice) const {
    return {code, "shard " + std::to_string(shard) + " of " + settings_.name, std::move(advice)};
}

void Host::report_loss(Incident incident, const Error& error) {
    port_.report(incident, error);
    if (is_leaving_ && !loss_) loss_ = error;
}

void Host::progress(Shard shard, Step step) { outbox_.send(coordinator_, Progress{epoch_, shard, step}); }

std::vector<Holding> Host::follow(NodeId coordinator, Epoch epoch) {
    coordinator_ = coordinator;
    epoch_ = epoch;
    drain_.reset();
    begins_.clear();
    transfers_.clear();
    std::erase_if(shards_, [](const auto& one) { return one.second.phase == Phase::Receiving; });
    std::vector<Holding> holdings;
    holdings.reserve(shards_.size());
    for (auto& [shard, held] : shards_) {
        held.peer = NodeId::None;
        if (held.phase == Phase::Sending) held.phase = Phase::Parked;
        Copy copy = held.phase == Phase::Running ? Copy::Running : Copy::Busy;
        if (held.phase == Phase::Parked) {
            held.token.reset();
            copy = held.origin == StateOrigin::HandedOver ? Copy::Parked : Copy::Empty;
        }
        holdings.push_back({shard, copy, held.is_pinned});
    }
    return holdings;
}

void Host::on(const Plan& plan) {
    for (const Shard shard : plan.discard)
        if (const auto at = shards_.find(shard); at != shards_.end() && at->second.phase == Phase::Parked)
            shards_.erase(at);
    for (const Shard shard : plan.create) shards_.try_emplace(shard, Held{.origin = plan.created_as});
}

void Host::on(const Release& release, Instant now) {
    released_at_ = now;
    Instant deadline = now + settings_.drain_timeout;
    if (is_leaving_) { // further rounds do not prolong a leave
        last_drain_deadline_ = std::min(last_drain_deadline_, deadline);
        deadline = std::max(last_drain_deadline_, now + drain_time_min);
    }
    drain_ = Drain{release.moves, release.marks, now + first_nudge_after, deadline};
}

void Host::on(const Begin& begin) {
    const auto at = shards_.find(begin.shard);
    if (at == shards_.end() || at->second.phase != Phase::Parked) return;
    at->second.token = FencingToken{begin.epoch, begin.counter};
    begins_.emplace(at->second.begin_at, begin.shard);
}

void Host::on(NodeId from, Chunk chunk) {
    const auto refuse = [&](Errc code, const char* why) {
        port_.report(Incident::HandOverRefused, error_of(chunk.shard, code, why));
    };
    if (chunk.epoch != epoch_ || !settings_.is_host) {
        if (chunk.is_last) refuse(Errc::mismatch, "a hand-over of a former epoch is ignored");
        return;
    }
    Held& held =
        shards_.try_emplace(chunk.shard, Held{.phase = Phase::Receiving, .peer = from}).first->second;
    if (held.phase != Phase::Receiving || held.peer != from)
        return refuse(Errc::mismatch, "a hand-over from a host that does not own the shard is ignored");
    if (held.state.size() + chunk.bytes.size() > received_state_bytes_max) {
        held = {.phase = Phase::Receiving}; // and so refuses the rest
        return refuse(Errc::too_large, "a hand-over of more than 1 GiB is ignored");
    }
    held.state += chunk.bytes;
    if (!chunk.is_last) return;
    held.phase = Phase::Parked;
    held.origin = chunk.origin;
    held.peer = NodeId::None;
    outbox_.send(from, Accepted{epoch_, chunk.shard});
}

void Host::on(NodeId from, const Accepted& accepted, Instant now) {
    const auto at = shards_.find(accepted.shard);
    if (accepted.epoch != epoch_ || at == shards_.end()) return;
    if (at->second.phase != Phase::Sending || at->second.peer != from) return;
    if (at->second.origin == StateOrigin::HandedOver) port_.count_move(now - released_at_);
    shards_.erase(at);
    progress(accepted.shard, Step::HandedOver);
}

void Host::end(Shard shard, Held& held) {
    held.phase = Phase::Ending;
    port_.set_running(shard, std::nullopt);
    port_.call_end(shard);
}

/// The shard does not run, and no call counts for it. May erase it.
void Host::park(Shard shard, Held& held) {
    held.phase = Phase::Parked;
    held.token.reset();
    if (is_halted_) {
        has_dropped_state_ = has_dropped_state_ || !held.state.empty();
        shards_.erase(shard);
        return;
    }
    if (held.peer == NodeId::None) return progress(shard, Step::Parked);
    if (held.state.size() > settings_.state_bytes_max) {
        const std::string cause = "its state has " + std::to_string(held.state.size()) +
                                  " bytes, and state_bytes_max is " +
                                  std::to_string(settings_.state_bytes_max);
        report_loss(Incident::StateTooLarge,
                    error_of(shard, Errc::too_large,
                             cause + (is_leaving_ ? "; the state is lost" : "; it stays on this node")));
        if (!is_leaving_) {
            held.is_pinned = true;
            held.peer = NodeId::None;
            return progress(shard, Step::Pinned);
        }
        held.state = {};
        held.origin = StateOrigin::Lost;
    }
    held.phase = Phase::Sending;
    held.sent_bytes = 0;
    transfers_[held.peer].push_back(shard);
}

void Host::on_returned(Shard shard, Returned returned, Instant now) {
    if (overdue_.contains(shard)) return on_late_return(shard, returned);
    Held& held = shards_.at(shard);
    if (held.phase == Phase::Beginning)
        on_begin_returned(shard, held, returned, now);
    else
        on_end_returned(shard, held, std::move(returned));
}

void Host::on_begin_returned(Shard shard, Held& held, const Returned& returned, Instant now) {
    if (returned.kind == Returned::Kind::Threw) {
        port_.report(Incident::BeginFailed, error_of(shard, Errc::closed, "begin failed: " + returned.text));
        held.begin_at = now + begin_again_after * (1U << std::min(held.failed_begins++, 6U));
    }
    if (returned.kind != Returned::Kind::Succeeded) return park(shard, held);
    held.state = {};
    held.state.shrink_to_fit();
    held.failed_begins = 0;
    if (is_halted_ || held.peer != NodeId::None) return end(shard, held);
    held.phase = Phase::Running;
    port_.set_running(shard, held.token);
    progress(shard, Step::Running);
}

void Host::on_end_returned(Shard shard, Held& held, Returned returned) {
    if (returned.kind == Returned::Kind::Succeeded) {
        held.state = std::move(returned.text);
        held.origin = StateOrigin::HandedOver;
    } else {
        held.origin = StateOrigin::Lost;
        report_loss(Incident::EndFailed,
                    error_of(shard, Errc::closed, "end failed, so the state is lost: " + returned.text));
    }
    park(shard, held);
}

void Host::on_overdue(Shard shard, Instant now) {
    if (overdue_.contains(shard)) return;
    const Phase phase = shards_.at(shard).phase;
    on_returned(shard, {Returned::Kind::Threw, "it did not complete within call_timeout"}, now);
    overdue_[shard] = phase;
}

void Host::on_late_return(Shard shard, const Returned& returned) {
    Phase& call = overdue_.at(shard);
    if (call == Phase::Beginning && returned.kind == Returned::Kind::Succeeded) {
        call = Phase::Ending; // the application gets its end(), whose state is not used
        return port_.call_end(shard);
    }
    overdue_.erase(shard);
    if (const auto at = shards_.find(shard); at != shards_.end() && at->second.token)
        begins_.emplace(at->second.begin_at, shard);
}

void Host::halt() {
    is_halted_ = true;
    follow(NodeId::None, 0);
    for (auto at = shards_.begin(); at != shards_.end();) {
        auto& [shard, held] = *at++;
        if (held.phase == Phase::Running) end(shard, held);
        if (held.phase == Phase::Parked) park(Shard{shard}, held);
    }
}

void Host::tend(Instant now) {
    due_ = Instant::max();
    if (drain_) tend_drain(now);
    tend_begins(now);
    tend_transfers();
}

/// Moving shards run until the messages that were sent before the pause are handled.
void Host::tend_drain(Instant now) {
    std::erase_if(drain_->marks, [&](const Mark& m) { return port_.last_handled(m.node) >= m.sequence; });
    const bool is_drained = drain_->marks.empty();
    if (!is_drained && now < drain_->deadline) {
        if (now >= drain_->nudge_at) {
            drain_->nudge_at = now + nudge_interval;
            for (const Mark& mark : drain_->marks)
                if (outbox_.has_room(mark.node)) outbox_.send(mark.node, Nudge{});
        }
        due_ = now + std::clamp<Duration>((now - released_at_) / 16, drain_poll_interval, nudge_interval);
        return;
    }
    if (!is_drained)
        report_loss(Incident::DrainTimedOut,
                    {Errc::timed_out, "shard group " + settings_.name,
                     std::string{"earlier messages are still waiting after drain_timeout; "} +
                         (is_leaving_ ? "those to moving shards are dropped" : "the move is postponed")});
    const std::vector<ShardAt> moves = std::move(drain_->moves);
    drain_.reset();
    for (const ShardAt& move : moves) {
        const auto at = shards_.find(move.shard);
        if (at == shards_.end() || at->second.peer != NodeId::None) continue;
        Held& held = at->second;
        if (!is_drained && !is_leaving_ && held.phase == Phase::Running) {
            progress(move.shard, Step::Postponed);
            continue;
        }
        held.peer = move.node;
        if (held.phase == Phase::Running) end(move.shard, held);
        if (held.phase == Phase::Parked) park(move.shard, held);
    }
}

void Host::tend_begins(Instant now) {
    if (begins_.empty() || !port_.has_lease()) return;
    while (!begins_.empty() && begins_.begin()->first <= now) {
        const Shard shard = begins_.extract(begins_.begin()).value().second;
        const auto at = shards_.find(shard);
        if (at == shards_.end() || overdue_.contains(shard)) continue;
        Held& held = at->second;
        if (held.phase != Phase::Parked || !held.token) continue;
        held.phase = Phase::Beginning;
        port_.call_begin({shard, held.state, held.origin, *held.token}); // a copy, in case it fails
    }
    if (!begins_.empty()) due_ = std::min(due_, begins_.begin()->first);
}

void Host::tend_transfers() {
    for (auto& [target, queue] : transfers_) {
        while (!queue.empty() && outbox_.has_room(target)) {
            const auto at = shards_.find(queue.front());
            if (at == shards_.end()) { // accepted early, which no correct peer does
                queue.pop_front();
                continue;
            }
            Held& held = at->second;
            Chunk chunk{epoch_, at->first, held.origin};
            chunk.bytes = held.state.substr(std::min(held.sent_bytes, held.state.size()), chunk_bytes_max);
            held.sent_bytes += chunk.bytes.size();
            chunk.is_last = held.sent_bytes >= held.state.size();
            if (chunk.is_last) queue.pop_front();
            outbox_.send(target, std::move(chunk));
        }
    }
}

} // namespace muster::sharding
