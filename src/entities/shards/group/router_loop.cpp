// SPDX-License-Identifier: Apache-2.0
/// The Router's part on the Runtime's thread: routes, receipts, probes and the flushing of buffers.
#include "router.hpp"

#include "base/invariants.hpp"
#include "net/loop_check.hpp"
#include "router_retries.hpp"
#include <algorithm>
#include <array>
#include <bit>
#include <utility>

namespace muster::sharding {
namespace {

/// Per loop iteration.
constexpr std::size_t flushed_messages_max = 4096;
/// A buffer that has waited this long for room accepts no more. Otherwise a flood keeps it from emptying, and
/// the owner's other shards get nothing.
constexpr std::chrono::seconds congested_buffer_closes_after{1};
/// Each expiry scans the whole buffer.
constexpr std::chrono::milliseconds expiry_interval_min{20};
/// A shard without a receipt is probed at the second scan, at the fourth and so on, and then at every 16th.
constexpr std::chrono::milliseconds scan_interval{250};
constexpr unsigned scans_per_probe_max = 16;

} // namespace

void Router::add_host(const UniqueAddress& node, Duration replies_kept_for) {
    HostRoute& peer = peers_[id_of(node)];
    peer.target = ActorAddress::of(node.address(), path_).value();
    peer.replies_kept_for = replies_kept_for;
    set_replies_kept_for(std::min(replies_kept_for_.load(), replies_kept_for));
}

void Router::remove_host(NodeId node) {
    MUSTER_ENSURE(is_on_loop_or_ended(node_), "only the node's loop changes routes");
    const auto found = peers_.find(node);
    if (found == peers_.end()) return;
    HostRoute* const peer = &found->second;
    // Only this thread writes the owners.
    for (Shard shard = 0; peer->route && shard < paths_.size(); ++shard) {
        Path& path = paths_[shard];
        if (path.owner != peer) continue;
        const std::scoped_lock lock{mutex_of(shard)};
        path.owner = nullptr;
        flush_later(shard, path);
    }
    congested_.erase(peer);
    peers_.erase(found);
    Duration least = Duration::max();
    for (const auto& [id, other] : peers_) least = std::min(least, other.replies_kept_for);
    set_replies_kept_for(least);
}

void Router::hold(const std::set<NodeId>& hosts) {
    MUSTER_ENSURE(is_on_loop_or_ended(node_), "only the node's loop changes routes");
    for (auto& [node, peer] : peers_) {
        const bool is_held = hosts.contains(node);
        if (peer.is_held.exchange(is_held) == is_held) continue;
        for (Shard shard = 0; shard < paths_.size(); ++shard) {
            const std::scoped_lock lock{mutex_of(shard)};
            if (paths_[shard].owner == &peer) flush_later(shard, paths_[shard]);
        }
    }
}

Router::HostRoute* Router::resolve(NodeId node) {
    MUSTER_ENSURE(is_on_loop_or_ended(node_), "only the node's loop changes routes");
    const auto found = peers_.find(node);
    if (found == peers_.end()) return nullptr;
    HostRoute& peer = found->second;
    if (!peer.route) {
        peer.node = node;
        peer.route = node_.route(peer.target.node());
        peer.unfragmented_ask_bytes = std::make_shared<std::atomic<std::size_t>>(0);
    }
    return peer.route ? &peer : nullptr;
}

void Router::redirect(Shard shard, const Redirection& to, HostQueue* local) {
    HostRoute* const owner = resolve(to.host);
    const std::scoped_lock lock{mutex_of(shard)};
    set_route(shard, owner, to, local);
}

bool Router::redirect_if_idle(Shard shard, const Redirection& to, HostQueue* local) {
    HostRoute* const owner = resolve(to.host);
    const std::scoped_lock lock{mutex_of(shard)};
    Traffic* const traffic = paths_[shard].traffic.get();
    if (traffic != nullptr && traffic->buffer.empty()) forget_replied(*traffic);
    if (traffic != nullptr && traffic->sent.size() > 0) return false;
    set_route(shard, owner, to, local);
    return true;
}

void Router::set_route(Shard shard, HostRoute* owner, const Redirection& to, HostQueue* local) {
    Path& path = paths_[shard];
    if (Traffic* const traffic = path.traffic.get()) {
        // A local window needs no mark: it holds only messages that were not handled.
        if (!path.local && to.is_lost) abandon(*traffic);
        if (!path.local) forget(*traffic, std::min(to.handled, traffic->sent.last()));
        if (traffic->sent.size() > 0) node_.count("sharding.messages.resent", traffic->sent.size());
        take_back(shard, path);
        MUSTER_ENSURE(traffic->sent.size() == 0 && traffic->deferred_bytes == 0 &&
                          traffic->charged_bytes == 0,
                      "a new route begins with an empty window");
        if (traffic->retries) traffic->retries->on_route(to);
        traffic->is_paused = false;
        traffic->accepted_bytes = 0;
    }
    path.owner = owner;
    path.local = local;
    path.stamp = to.stamp;
    flush_later(shard, path);
    if (checks_invariants) check(shard);
}

bool Router::confirm(const Receipt& receipt) {
    const std::scoped_lock lock{mutex_of(receipt.shard)};
    Path& path = paths_[receipt.shard];
    if (!take_receipt(path, receipt)) return false;
    if (!path.traffic->buffer.empty()) flushing_.insert(receipt.shard);
    return true;
}

bool Router::confirm_from(NodeId host, const Receipt& receipt) {
    std::unique_lock lock{mutex_of(receipt.shard)};
    Path& path = paths_[receipt.shard];
    if (!path.owner || path.owner->node != host || !take_receipt(path, receipt)) return false;
    const bool has_buffered = !path.traffic->buffer.empty();
    lock.unlock();

    if (has_buffered)
        flush_soon(receipt.shard);
    else if (waiting_bytes_ != 0 || waiting_ask_bytes_ != 0 || is_closed_) // of any shard, or a leave
        wake_();
    return true;
}

bool Router::take_receipt(Path& path, const Receipt& receipt) {
    if (!path.traffic || receipt.handled > path.traffic->sent.last()) return false;
    Traffic& traffic = *path.traffic;
    if (!path.local) forget(traffic, receipt.handled);
    traffic.is_paused = receipt.is_paused;
    if (traffic.is_paused) traffic.closes_at = Instant::max();
    if (checks_invariants) check(receipt.shard);
    return true;
}

void Router::forget(Traffic& traffic, std::uint64_t sequence) {
    if (sequence <= traffic.sent.confirmed()) return;
    traffic.sent.confirm(sequence);
    if (traffic.large) traffic.large->sent.confirm(sequence);
    traffic.quiet_scans = 0;
    traffic.deferred_bytes = std::min(traffic.deferred_bytes, traffic.sent.records().size());
    if (traffic.sent.size() == 0) traffic.unasked_messages = traffic.unasked_bytes = 0;
    traffic.sent.trim(2 * receipt_bytes_);
    // All shards share the sum, so it is not changed for each local message.
    if (traffic.charged_bytes > traffic.sent.bytes() + (traffic.sent.size() > 0 ? receipt_bytes_ / 2 : 0))
        recharge(traffic);
}

void Router::forget_replied(Traffic& traffic) {
    if (!traffic.last_replied) return;
    // A faulty peer may have replied to an ask that was taken back unsent.
    forget(traffic, std::min(traffic.last_replied->load(std::memory_order_relaxed), traffic.sent.last()));
}

/// The asks among them end with the removal of their host, or with their timeout.
void Router::abandon(Traffic& traffic) {
    forget_replied(traffic);
    if (traffic.sent.size() > 0) node_.count("sharding.messages.unconfirmed", traffic.sent.size());
    forget(traffic, traffic.sent.last());
}

/// They were accepted, so they return to the buffer even beyond its limit. Large payloads are copied too,
/// because the transport may still send their margins to the previous owner.
void Router::take_back(Shard shard, Path& path) {
    Traffic& traffic = *path.traffic;
    const auto younger = traffic.buffer.begin();
    const auto younger_ask = traffic.large ? traffic.large->waiting.begin() : Buffer::Position{};
    for (auto records = traffic.sent.records(); !records.empty();) {
        Tell tell = Unconfirmed::pop(records);
        const Envelope envelope = Envelope::read(tell.payload).value();
        if (path.local) path.local->context().waiting_keys.remove(envelope.key);
        tell.payload = envelope.payload;
        const bool is_ask = tell.ask.value != 0;
        const auto [asker, deadline] =
            is_ask ? node_.withdraw_ask(tell.ask.value) : std::pair{Asker{}, Instant::max()};
        if (is_ask && !asker) continue;
        const Outgoing out{envelope.key, tell, asker, {}, deadline};
        if (traffic.retries) traffic.retries->on_taken_back(out);
        if (traffic.has_waiting_ask(out.key))
            add_waiting_ask(shard, *traffic.large, younger_ask, out);
        else
            note_buffered(traffic.buffer.emplace(younger, out));
    }
    forget(traffic, traffic.sent.last());
}

void Router::flush_later(Shard shard, Path& path) {
    if (!path.traffic) return;
    path.traffic->closes_at = Instant::max();
    if (!path.traffic->buffer.empty()) flushing_.insert(shard);
}

void Router::flush_soon(Shard shard) {
    node_.post([this, owner = owner_, shard] {
        const auto group = owner.lock();
        if (!group) return;
        flushing_.insert(shard);
        wake_();
    });
}

void Router::set_misfit(const std::string& why) {
    if (why == misfit_) return;
    const std::scoped_lock lock{mutex_};
    misfit_ = why;
}

Error Router::no_owner(Shard shard, std::string advice) const {
    const std::scoped_lock lock{mutex_};
    if (!misfit_.empty()) advice += "; every host refuses this type, and one reports: " + misfit_;
    return error_of(shard, Errc::timed_out, std::move(advice));
}

Router::Flushed Router::flush(Shard shard, Instant now, std::size_t& budget) {
    const Sending sending{*this, shard};
    Path& path = paths_[shard];
    Traffic& traffic = *path.traffic;
    if (!send_deferred(path)) return Flushed::UntilLane;
    note_pause(shard, path);
    for (auto& queue = traffic.buffer; !queue.empty(); queue.take(queue.begin())) {
        const Waiting& next = queue.front();
        if (next.asker && !next.asker->is_over() && next.deadline <= now)
            next.asker->complete(no_owner(shard, "it had no running owner, so the ask was not handled"));
        if (!next.asker || !next.asker->is_over()) {
            const Outgoing out{next.key, next.tell.view(), next.asker, now, next.deadline, next.margins()};
            const bool fits = has_room(path);
            TellResult told = TellResult::Full;
            if (is_or_follows_large_ask(path, out)) [[unlikely]] {
                told = send_or_wait(shard, path, out, true).told;
                if (told == TellResult::Full) return Flushed::UntilAsks;
            } else if (fits) {
                told = send(shard, path, out);
            }
            if (told == TellResult::Full) {
                if (fits || !traffic.is_paused)
                    traffic.closes_at = std::min(traffic.closes_at, now + congested_buffer_closes_after);
                return fits ? Flushed::UntilLane : Flushed::UntilWindow;
            }
            if (told != TellResult::Queued) node_.count("sharding.messages.dropped.unsendable");
            path.owner->is_stalled.store(false, std::memory_order_relaxed);
            path.owner->is_turn_of_buffers = false;
        }
        budget -= std::min<std::size_t>(budget, 1);
    }
    traffic.closes_at = Instant::max();
    return Flushed::All;
}

bool Router::flush_all(Instant now) {
    std::set<HostRoute*> congested;
    std::size_t budget = flushed_messages_max;
    for (auto at = flushing_.begin(); at != flushing_.end() && budget > 0;) {
        HostRoute* const next = paths_[*at].owner;
        const bool waits = next && !next->is_held &&
                           (congested.contains(next) || flush(*at, now, budget) == Flushed::UntilLane);
        if (waits) congested.insert(next);
        at = waits ? std::next(at) : flushing_.erase(at);
    }
    congested_.insert(congested.begin(), congested.end());
    if (budget == 0) return true;
    const bool ends_turn_of_buffers = budget != flushed_messages_max || congested_ != congested;
    for (HostRoute* const peer : std::exchange(congested_, congested))
        peer->is_congested = congested.contains(peer);
    return ends_turn_of_buffers && waiting_ask_bytes_ != 0;
}

void Router::expire(Instant now) {
    std::unique_lock lock{mutex_};
    if (now < next_deadline_ || now < expire_not_before_) return;
    next_deadline_ = Instant::max();
    lock.unlock();
    expire_not_before_ = now + expiry_interval_min;
    std::vector<std::pair<Shard, Asker>> expired;
    Instant next = expire_tells(now);
    for (const Shard shard : busy_shards()) {
        const std::scoped_lock shard_lock{mutex_of(shard)};
        Traffic& traffic = *paths_[shard].traffic;
        const Buffer::Items taken = traffic.buffer.take_if([&](const Waiting& waiting) {
            if (waiting.deadline > now) {
                next = std::min(next, waiting.deadline);
                return false;
            }
            expired.emplace_back(shard, waiting.asker);
            return true;
        });
        next = std::min(next, expire_waiting_asks(shard, paths_[shard], now));
        if (traffic.asks && !taken.empty()) recount_reserve(traffic);
        if (traffic.buffer.empty()) traffic.closes_at = Instant::max();
        if (checks_invariants) check(shard);
    }
    lock.lock();
    next_deadline_ = std::min(next_deadline_, next);
    lock.unlock();
    for (const auto& [shard, asker] : expired)
        asker->complete(no_owner(shard, "it had no running owner, so the ask was not sent"));
}

/// The reply is a receipt, or a route if the shard has moved. So it also covers messages lost with a session.
void Router::probe(Shard shard, Path& path) {
    Traffic& traffic = *path.traffic;
    if (!path.owner || traffic.sent.size() == 0 || !send_deferred(path)) return;
    std::array<std::byte, Envelope::overhead_bytes> bytes{};
    // It overtakes local messages, so its mark must not cover them.
    const Envelope envelope{.sequence = path.local ? traffic.sent.confirmed() : traffic.sent.last(),
                            .shard = shard,
                            .stamp = path.stamp,
                            .wants_receipt = true,
                            .is_probe = true};
    envelope.write(bytes.data());
    if (path.owner->route.tell({.target_path = path_, .payload = bytes}) == TellResult::Queued)
        traffic.probed = envelope.sequence;
}

void Router::scan(Instant now) {
    for (const Shard shard : busy_shards()) {
        const std::scoped_lock lock{mutex_of(shard)};
        Path& path = paths_[shard];
        Traffic& traffic = *path.traffic;
        MUSTER_ENSURE(traffic.is_busy, "only a scan ends the time in which a shard is busy");
        const std::size_t unconfirmed = traffic.sent.size();
        forget_replied(traffic);
        if (traffic.sent.size() < unconfirmed && !traffic.buffer.empty()) flushing_.insert(shard);
        expire_waiting_asks(shard, path, now); // frees the room of cancelled ones
        if (traffic.is_empty() && (!traffic.retries || traffic.retries->empty())) {
            traffic.is_busy = false;
            traffic.feed = nullptr;
            traffic.asks = nullptr;
            traffic.large = nullptr;
            traffic.sent.trim(0);
            const std::scoped_lock busy_lock{mutex_};
            busy_.erase(shard);
        } else if (const unsigned scans = traffic.sent.size() > 0 ? ++traffic.quiet_scans : 0;
                   scans > 1 && (std::has_single_bit(scans) || scans % scans_per_probe_max == 0)) {
            probe(shard, path);
        }
        if (checks_invariants) check(shard);
    }
}

Instant Router::tend(Instant now) {
    MUSTER_ENSURE(is_on_loop_or_ended(node_), "only the node's loop flushes buffers");
    expire(now);
    const Instant retry_at = tend_retries(now);
    if (now >= scan_at_) { // first, because it frees room
        scan_at_ = Instant::max();
        expire_tells(now); // frees the room of cancelled ones
        scan(now);
    }
    const bool sends_more = send_waiting_asks(now);
    const bool flushes_more = flush_all(now);
    const Instant admits_at = admit_all(now);
    const auto awaits_room = [this](Shard shard) { return congested_.contains(paths_[shard].owner); };

    const std::scoped_lock lock{mutex_};
    if (busy_.empty()) next_deadline_ = Instant::max();
    if (!busy_.empty()) scan_at_ = std::min(scan_at_, now + scan_interval);
    if (sends_more || flushes_more || !std::ranges::all_of(flushing_, awaits_room)) return now;
    return std::min({admits_at, retry_at, scan_at_, std::max(next_deadline_, expire_not_before_)});
}

bool Router::confirm_all(bool only_routed) {
    bool is_confirmed = true;
    for (const Shard shard : busy_shards()) {
        const std::scoped_lock lock{mutex_of(shard)};
        Path& path = paths_[shard];
        if (path.traffic->buffer.empty()) forget_replied(*path.traffic);
        if (checks_invariants) check(shard);
        if (path.traffic->is_empty() || (only_routed && !path.owner)) continue;
        is_confirmed = false;
        if (!path.local && path.traffic->probed != path.traffic->sent.last()) probe(shard, path);
    }
    return is_confirmed;
}

} // namespace muster::sharding
