// SPDX-License-Identifier: Apache-2.0
/// The Router's large asks. One that finds no room waits beside its shard's buffer, where
/// it neither congests its host nor stops the other keys. Later messages to its own key wait behind it.
///
/// A key's messages are oldest in the window. Then come those that wait here, and then the buffered ones. So
/// every message passes here on its way to the window, if its key has one that waits.
#include "base/first_attempt.hpp"
#include "entities/shards/limits.hpp"
#include "router_retries.hpp"
#include <algorithm>
#include <queue>

namespace muster::sharding {
namespace {

/// Of all shards, which share it. Beyond it a large ask is refused.
constexpr std::size_t waiting_ask_bytes_max = std::size_t{128} << 20;
/// Per loop iteration.
constexpr std::size_t sent_waiting_asks_max = 4096;
/// A longer buffer is not searched for a key.
constexpr std::size_t searched_messages_max = 4096;

} // namespace

void Router::LargeAsks::add(Buffer::Position before, const Outgoing& out) {
    const Waiting& added = *waiting.emplace(before, out).position;
    by_key.add(party_named(added.key));
    if (!added.asker) tell_bytes += added.bytes();
}

Router::Buffer::Items Router::LargeAsks::take(Buffer::Position position) {
    by_key.remove(party_named(position->key));
    if (!position->asker) tell_bytes -= position->bytes();
    return waiting.take(position);
}

bool Router::is_large_ask(const Path& path, const Outgoing& out) noexcept {
    return out.asker && !out.is_urgent && bytes_of(out.key, out.tell) > AskReserve::ask_bytes_max &&
           path.owner && transport::has_lane_queues(path.owner->route);
}

bool Router::may_pass_buffer(const Traffic& traffic, std::string_view key) noexcept {
    if (!traffic.orders_by_key) return traffic.buffer.empty();
    return traffic.buffer.size() <= searched_messages_max &&
           std::ranges::find(traffic.buffer, key, &Waiting::key) == traffic.buffer.end();
}

Router::Placed Router::send_or_wait(Shard shard, Path& path, const Outgoing& out, bool is_accepted) {
    Traffic& traffic = *path.traffic;
    note_busy(shard, traffic); // first, because the loop forgets the deadlines while no shard is busy
    if (!traffic.large) traffic.large = std::make_unique<LargeAsks>(waiting_ask_bytes_);
    LargeAsks& large = *traffic.large;

    bool is_first_of_host = false;
    if (large.waiting.empty() && path.owner && !path.owner->is_held) {
        std::atomic<bool>& is_awaited = path.owner->is_awaited_by_asks[is_fragmented(out.tell)];
        if (!is_awaited && !path.owner->is_congested) {
            const Placed placed = send_large_ask(shard, path, out);
            if (placed.told != TellResult::Full) return placed;
            is_first_of_host = placed.is_lane_full && !is_awaited.exchange(true);
        }
    }
    // The asks to a frozen host must not exclude all those to another one.
    if (!is_first_of_host && !has_room_to_wait(large, out, is_accepted))
        return {TellResult::Full, "sharding.messages.refused.full"};

    add_waiting_ask(shard, large, large.waiting.end(), out);
    return {TellResult::Queued, out.asker ? "sharding.asks.waited" : nullptr};
}

bool Router::has_room_to_wait(const LargeAsks& large, const Outgoing& out, bool is_accepted) const noexcept {
    if (large.waiting.size() >= limits::window_messages) return false;
    if (!out.asker && large.tell_bytes >= limits::window_bytes) return false;
    const std::size_t bytes = bytes_of(out.key, out.tell);
    const std::size_t all = waiting_ask_bytes_ + bytes;
    if (all == bytes) return true; // one ask may have any size
    // What the buffer has accepted brings its room along, because it would stop the other keys there.
    if (is_accepted) return all - std::min(all, buffer_bytes_max_) <= waiting_ask_bytes_max;
    const std::size_t own = paths_.size() == 1 || large.waiting.empty() ? 0 : large.waiting.bytes() + bytes;
    return has_share(own, all, waiting_ask_bytes_max);
}

void Router::add_waiting_ask(Shard shard, LargeAsks& large, Buffer::Position before, const Outgoing& out) {
    std::unique_lock lock{mutex_};
    waiting_asks_.try_emplace(shard, ++last_ask_turn_);
    const bool wakes = large.waiting.empty() || out.deadline < next_deadline_;
    next_deadline_ = std::min(next_deadline_, out.deadline);
    lock.unlock();

    large.add(before, out);
    if (wakes) wake_();
}

Router::Placed Router::send_large_ask(Shard shard, Path& path, const Outgoing& out) {
    Traffic& traffic = *path.traffic;
    SentLargeAsks& sent = traffic.large->sent;
    if (!has_window(path)) return {TellResult::Full};

    // For the transport the whole group is one recipient, whose small messages a full queue would refuse. So
    // unfragmented asks leave a quarter of it free. Those that can make others wait ask for a receipt.
    Outgoing counted = out;
    const auto host = path.local || is_fragmented(out.tell) ? nullptr : path.owner->unfragmented_ask_bytes;
    if (host) {
        const std::size_t quarter = messenger_.association_bytes_max() / 4;
        const std::size_t bytes = bytes_of(out.key, out.tell);
        const std::size_t others = *host;
        if (others > quarter && !has_share(sent.unfragmented_bytes() + bytes, others + bytes, 3 * quarter))
            return {TellResult::Full, nullptr, sent.unfragmented_bytes() == 0};
        counted.wants_receipt = others + bytes > quarter / 2;
    }

    const FirstAttempt attempt;
    // Retries must not count as a part of this ask.
    if (traffic.retries && !traffic.retries->send_ahead_of(path, out)) return {TellResult::Full};
    const std::size_t before = traffic.sent.bytes();
    const TellResult told = send(shard, path, counted);
    if (traffic.sent.bytes() > before) sent.add(traffic.sent.last(), traffic.sent.bytes() - before, host);
    return {told, nullptr, told == TellResult::Full};
}

bool Router::send_waiting_asks(Instant now) {
    if (waiting_ask_bytes_ == 0 && !had_waiting_asks_) [[likely]]
        return false;
    std::vector<std::pair<std::uint64_t, Shard>> turns;
    {
        const std::scoped_lock lock{mutex_};
        for (const auto& [shard, turn] : waiting_asks_) turns.emplace_back(turn, shard);
    }
    std::ranges::sort(turns);
    std::queue<Shard> shards;
    for (const auto& [turn, shard] : turns) shards.push(shard);

    FullQueues full;
    for (std::size_t sent = 0; !shards.empty() && sent < sent_waiting_asks_max; shards.pop()) {
        const Shard shard = shards.front();
        const Sending sending{*this, shard};
        Path& path = paths_[shard];
        const bool is_routed = path.owner && !path.owner->is_held;
        if (!path.traffic->has_waiting_asks()) {
            const std::scoped_lock lock{mutex_};
            waiting_asks_.erase(shard);
        } else if (is_routed && send_oldest_waiting(shard, path, now, full)) {
            ++sent;
            shards.push(shard);
            const std::scoped_lock lock{mutex_};
            waiting_asks_[shard] = ++last_ask_turn_;
        }
    }

    for (auto& [node, peer] : peers_)
        for (const bool fragmented : {false, true})
            peer.is_awaited_by_asks[fragmented] = full.contains({&peer, fragmented});
    had_waiting_asks_ = !turns.empty();
    return !shards.empty();
}

bool Router::send_oldest_waiting(Shard shard, Path& path, Instant now, FullQueues& full) {
    LargeAsks& large = *path.traffic->large;
    HostRoute& host = *path.owner;
    const Waiting& next = large.waiting.front();
    const Outgoing out{next.key, next.tell.view(), next.asker, now, next.deadline, next.margins()};

    if (next.asker && (next.asker->is_over() || next.deadline <= now)) {
        next.asker->complete(no_room_for_ask(shard, path));
    } else if (is_large_ask(path, out)) {
        const std::pair queue{&host, is_fragmented(out.tell)};
        if (full.contains(queue) || (host.is_congested && host.is_turn_of_buffers)) return false;
        const Placed placed = send_large_ask(shard, path, out);
        if (placed.is_lane_full) full.insert(queue);
        if (placed.told == TellResult::Full) return false;
        host.is_turn_of_buffers = true;
    } else {
        const FirstAttempt attempt;
        const TellResult told = has_room(path) ? send(shard, path, out) : TellResult::Full;
        if (told == TellResult::Full) return false;
        if (told != TellResult::Queued) node_.count("sharding.messages.dropped.unsendable");
    }
    large.take(large.waiting.begin());
    if (!path.traffic->buffer.empty()) flushing_.insert(shard);
    return true;
}

Instant Router::expire_waiting_asks(Shard shard, Path& path, Instant now) {
    Instant earliest = Instant::max();
    if (!path.traffic->large) return earliest;
    LargeAsks& large = *path.traffic->large;
    for (auto next = large.waiting.begin(); next != large.waiting.end();) {
        const auto at = next++;
        if (at->asker && (at->asker->is_over() || at->deadline <= now))
            large.take(at).front().asker->complete(no_room_for_ask(shard, path));
        else
            earliest = std::min(earliest, at->deadline);
    }
    if (!path.traffic->buffer.empty()) flushing_.insert(shard); // it may wait for room here
    return earliest;
}

Error Router::no_room_for_ask(Shard shard, const Path& path) const {
    if (!path.owner) return no_owner(shard, "it had no running owner, so the ask was not sent");
    return error_of(shard, Errc::timed_out,
                    "its owner had no room before the timeout, so the ask was not sent");
}

} // namespace muster::sharding
