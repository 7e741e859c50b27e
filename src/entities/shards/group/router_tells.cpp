// SPDX-License-Identifier: Apache-2.0
/// The Router's tells that wait for room. Whatever frees room ends in tend(), which admits them: a receipt, a
/// new owner, or a buffer that was flushed.
#include "base/invariants.hpp"
#include "base/setting_limits.hpp"
#include "message_subject.hpp"
#include "router.hpp"
#include <algorithm>
#include <muster/net/runtime.hpp>

namespace muster::sharding {
namespace {

/// Per loop iteration. The shards share it equally, but each gets at least admitted_per_shard_min.
constexpr std::size_t admitted_tells_max = 4096;
constexpr std::size_t admitted_per_shard_min = 16;
/// A lane counts as stalled once a large tell has waited this long for it.
constexpr std::chrono::milliseconds lane_wait_max{50};

bool has_time_for_lane(Duration timeout) noexcept { return timeout >= 2 * lane_wait_max; }

} // namespace

void Router::tell_when_room(std::size_t shard, std::string_view key, const Tell& message,
                            std::chrono::milliseconds timeout, Caller caller, Margins margins,
                            LineLimit line_limit) {
    if (auto ok = validate(shard, key); !ok) return fail_tell(shard, key, caller, std::move(ok).error());
    if (is_large_payload(message.payload) && margins == Margins::No && !is_too_large(key, message))
        [[unlikely]] {
        // One copy serves both the first attempt and the wait.
        const Slice large = copy_with_margins(key, message.payload);
        Tell copied = message;
        margins = use_large_payload(copied, large);
        return tell_when_room(shard, key, copied, timeout, std::move(caller), margins, line_limit);
    }
    const Asker none;
    Outgoing out{key, message, none, {}, Instant::max(), margins};
    const Duration limit = std::clamp<std::chrono::milliseconds>(timeout, {}, setting_duration_max);
    const Placed too_large{TellResult::TooLarge, refused_too_large};
    const auto attempt = [&](Shard number) -> std::optional<Placed> {
        if (is_too_large(out)) return too_large;
        const Sending sending{*this, number};
        if (is_closed_) return Placed{TellResult::NoRoute};
        Path& path = used_path(number);
        if (path.traffic->tells.empty() && !waits_for_lane(path, out, limit)) [[likely]] {
            if (const Placed placed = place(number, path, out); placed.told != TellResult::Full)
                return placed;
        }
        if (!node_.with_runtime([&out](net::Runtime& runtime) { out.now = runtime.monotonic_now(); }))
            return Placed{TellResult::NoRoute};
        out.deadline = out.now + limit;
        // The tells ahead of this one must not wait for the lane either.
        if (!has_time_for_lane(limit) && path.owner && path.owner->is_congested &&
            !path.owner->is_stalled.exchange(true))
            wake_();
        const bool waits = line_limit == LineLimit::Waived || may_wait(*path.traffic, bytes_of(key, message));
        if (waits) enlist(number, *path.traffic, out, std::move(caller));
        note_full(number, *path.traffic, !waits);
        if (waits) return std::nullopt;
        return Placed{TellResult::Full};
    };
    const std::optional<Placed> placed = attempt(static_cast<Shard>(shard));
    if (!placed) return node_.count("sharding.tells.waited");
    if (placed->told == TellResult::Queued) return caller->complete({});
    if (placed->counter) node_.count(placed->counter);
    fail_tell(shard, key, caller, refusal_of(shard, placed->told));
}

void Router::fail_tell(std::size_t shard, std::string_view key, const Caller& caller, Error error) const {
    if (caller->is_over()) return;
    node_.count("sharding.tells.failed");
    error.subject = message_subject(name_, shard, key);
    caller->complete(std::move(error));
}

/// One buffered message claims a shard's share of a congested lane. A stream of large tells would fill the
/// whole buffer behind it, with memory that has left the CPU's cache by the time it is sent.
///
/// That is only worth it while the lane moves. No tell shall time out beside a buffer that has room.
bool Router::waits_for_lane(const Path& path, const Outgoing& out, Duration timeout) noexcept {
    return is_large_payload(out.tell.payload) && path.owner && path.owner->is_congested &&
           !path.owner->is_stalled && !path.traffic->buffer.empty() && has_time_for_lane(timeout);
}

/// As with the buffer, a shard takes no more than it leaves for the others.
bool Router::may_wait(const Traffic& traffic, std::size_t bytes) const noexcept {
    const std::size_t all = waiting_bytes_ + bytes;
    const std::size_t share = paths_.size() == 1 || traffic.tells.empty() ? 0 : traffic.tells.bytes() + bytes;
    return all == bytes || has_share(share, all, waiting_bytes_max); // one tell may have any size
}

bool Router::is_line_full_for(std::size_t shard, std::string_view key, const Tell& message) const {
    if (waiting_bytes_ == 0) return false;
    const std::scoped_lock lock{mutex_of(shard)};
    const Traffic* const traffic = paths_[shard].traffic.get();
    return traffic != nullptr && !traffic->tells.empty() && !may_wait(*traffic, bytes_of(key, message));
}

void Router::enlist(Shard shard, Traffic& traffic, const Outgoing& out, Caller caller) {
    note_busy(shard, traffic); // first, because the loop forgets the deadlines while no shard is busy
    traffic.tells_by_key.add(party_named(out.key));
    traffic.tells.emplace(traffic.tells.end(), out, std::move(caller));
    std::unique_lock lock{mutex_};
    const bool wakes = waiting_.insert(shard).second || out.deadline < next_deadline_;
    next_deadline_ = std::min(next_deadline_, out.deadline);
    lock.unlock();
    if (wakes) wake_();
}

void Router::delist_if_empty(Shard shard, const Traffic& traffic) {
    if (!traffic.tells.empty()) return;
    const std::scoped_lock lock{mutex_};
    waiting_.erase(shard);
}

std::vector<Shard> Router::waiting_shards() const {
    const std::scoped_lock lock{mutex_};
    return {waiting_.begin(), waiting_.end()};
}

Instant Router::admit_all(Instant now) {
    const std::vector<Shard> shards = waiting_shards();
    Instant due = Instant::max();
    for (const Shard shard : shards) {
        const std::size_t budget = std::max(admitted_per_shard_min, admitted_tells_max / shards.size());
        due = std::min(due, admit(shard, now, budget));
    }
    return due;
}

Instant Router::admit(Shard shard, Instant now, std::size_t budget) {
    Instant due = Instant::max();
    WaitingTells::Items ended;
    std::vector<Placed> outcomes; // Full: it has timed out, or was cancelled
    {
        const Sending sending{*this, shard};
        Path& path = paths_[shard];
        Traffic& traffic = *path.traffic;
        while (!is_closed_ && !traffic.tells.empty() && ended.size() < budget) {
            const WaitingTell& next = traffic.tells.front();
            Placed placed{TellResult::Full};
            if (!next.caller->is_over() && next.message.deadline > now) {
                const Waiting& kept = next.message;
                const Outgoing out{kept.key, kept.tell.view(), nullptr, now, Instant::max(), kept.margins()};
                if (waits_for_lane(path, out, kept.deadline - next.since)) {
                    if (now - next.since < lane_wait_max) {
                        due = next.since + lane_wait_max;
                        break;
                    }
                    path.owner->is_stalled = true;
                }
                placed = place(shard, path, out);
                if (placed.is_lane_full) { // only buffers get their share of a congested lane
                    placed = buffer(shard, traffic, out, now);
                    if (placed.told == TellResult::Queued) flushing_.insert(shard);
                }
                if (placed.told == TellResult::Full) break;
            }
            outcomes.push_back(placed);
            traffic.tells_by_key.remove(party_named(next.message.key));
            ended.splice(ended.end(), traffic.tells.take(traffic.tells.begin()));
        }
        delist_if_empty(shard, traffic);
    }
    auto outcome = outcomes.begin();
    for (const WaitingTell& tell : ended) {
        const Placed& placed = *outcome++;
        if (placed.counter) node_.count(placed.counter);
        if (placed.told == TellResult::Queued)
            tell.caller->complete({});
        else
            fail_tell(shard, tell.message.key, tell.caller,
                      placed.told == TellResult::Full ? no_room(shard) : refusal_of(shard, placed.told));
    }
    return ended.size() == budget ? now : due;
}

Error Router::no_room(Shard shard) const {
    const std::scoped_lock lock{mutex_of(shard)};
    if (!paths_[shard].owner)
        return no_owner(shard, "it had no running owner and the buffer was full, so the tell was not sent");
    return error_of(shard, Errc::timed_out,
                    "its owner had no room before the timeout, so the tell was not sent");
}

Instant Router::expire_tells(Instant now) {
    Instant next = Instant::max();
    for (const Shard shard : waiting_shards()) {
        WaitingTells::Items ended;
        {
            const std::scoped_lock lock{mutex_of(shard)};
            Traffic& traffic = *paths_[shard].traffic;
            ended = traffic.tells.take_if([&](const WaitingTell& tell) {
                if (tell.message.deadline <= now || tell.caller->is_over()) return true;
                next = std::min(next, tell.message.deadline);
                return false;
            });
            for (const WaitingTell& tell : ended) traffic.tells_by_key.remove(party_named(tell.message.key));
            delist_if_empty(shard, traffic);
            if (checks_invariants) check(shard);
        }
        for (const WaitingTell& tell : ended) fail_tell(shard, tell.message.key, tell.caller, no_room(shard));
    }
    return next;
}

void Router::fail_tells() {
    for (const Shard shard : waiting_shards()) {
        WaitingTells::Items ended;
        {
            const std::scoped_lock lock{mutex_of(shard)};
            Traffic& traffic = *paths_[shard].traffic;
            ended = traffic.tells.take_all();
            traffic.tells_by_key = {};
            delist_if_empty(shard, traffic);
            if (checks_invariants) check(shard);
        }
        for (const WaitingTell& tell : ended)
            fail_tell(shard, tell.message.key, tell.caller, refusal_of(shard, TellResult::NoRoute));
    }
}

} // namespace muster::sharding
