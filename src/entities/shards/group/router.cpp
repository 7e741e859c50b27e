// SPDX-License-Identifier: Apache-2.0
/// The Router's part that any thread runs: a message is sent, buffered or refused.
#include "router.hpp"

#include "base/ensure.hpp"
#include "base/invariants.hpp"
#include "base/setting_limits.hpp"
#include "entities/shards/limits.hpp"
#include "mailbox/mailbox.hpp"
#include "router_retries.hpp"
#include "wire/ask_path_text.hpp"
#include "wire/tell_bytes.hpp"
#include <algorithm>
#include <bit>
#include <muster/net/runtime.hpp>
#include <muster/wire/frame.hpp>
#include <utility>

namespace muster::sharding {
namespace {

/// The numbers of a restarted group continue above those of its predecessor.
constexpr unsigned sequence_bits = 44;
/// A shard may fill a buffer of up to this size alone.
constexpr std::size_t buffer_share_min = std::size_t{16} << 10;
/// Beyond it shards share their mutexes.
constexpr std::size_t stripes_max = 1024;
/// Above what the frame and the envelope add to a message.
constexpr std::size_t framing_bytes_max = 128;
constexpr const char* refused_backlog = "sharding.messages.refused.backlog";

bool has_reserve(const Unconfirmed& sent) noexcept {
    return sent.size() < 2 * limits::window_messages && sent.bytes() < 2 * limits::window_bytes;
}

} // namespace

Slice Router::Outgoing::large_payload() const {
    if (!is_large_payload(tell.payload)) return {};
    return margins == Margins::Yes ? Slice{tell.payload, tell.payload_owner}
                                   : copy_with_margins(key, tell.payload);
}

/// Only the copy of a KeptTell owns its memory.
Router::Waiting::Waiting(const Outgoing& out, const Slice& large)
    : tell(static_cast<const KeptTell&>(KeptTell{{.manifest = out.tell.manifest,
                                                  .payload = large.empty() ? out.tell.payload : large.bytes(),
                                                  .sender_path = out.tell.sender_path,
                                                  .payload_owner = large.owner(),
                                                  .trace_context = out.tell.trace_context}})),
      key(out.key), asker(out.asker), deadline(out.deadline), reserved_bytes(out.reserved_bytes) {}

std::size_t Router::bytes_of(std::string_view key, const Tell& tell) noexcept {
    return mail::Mailbox::overhead_bytes + key.size() + content_bytes(tell) - tell.target_path.size();
}

Router::Router(const ClusterDaemonHandle& node, const ShardGroupOptions& options, std::string path,
               std::uint64_t instance, bool asks_follow_keys, bool orders_by_key, std::function<void()> wake,
               std::weak_ptr<void> owner)
    : node_(node), name_(options.name), path_(std::move(path)), buffer_bytes_max_(options.buffer_bytes_max),
      tell_bytes_max_(messenger_.tell_bytes_max()),
      receipt_bytes_(
          std::min(limits::bytes_per_receipt_max, limits::unconfirmed_bytes_max / 4 / options.count)),
      first_sequence_(instance << sequence_bits), asks_follow_keys_(asks_follow_keys),
      orders_by_key_(orders_by_key), owner_(std::move(owner)), wake_(std::move(wake)),
      stripes_(std::min(std::bit_ceil(options.count), stripes_max)), used_by_worker_(node_.workers().size()),
      paths_(options.count) {}

Error Router::error_of(std::size_t shard, Errc code, std::string advice) const {
    return {code, "shard " + std::to_string(shard) + " of " + name_, std::move(advice)};
}

TellResult Router::tell(std::size_t shard, std::string_view key, const Tell& message, Margins margins) {
    if (shard >= paths_.size()) return TellResult::NoRoute;
    if (key.size() > ShardGroup::key_bytes_max) return TellResult::TooLarge;
    return submit(static_cast<Shard>(shard), {key, message, nullptr, {}, Instant::max(), margins});
}

result<void> Router::validate(std::size_t shard, std::string_view key) const {
    if (fork_stamp_.refuses_use()) return orphaned_by_fork("the node");
    if (shard >= paths_.size())
        return error_of(shard, Errc::invalid_argument,
                        "the group has " + std::to_string(paths_.size()) + " shards");
    if (key.size() > ShardGroup::key_bytes_max)
        return error_of(shard, Errc::too_large,
                        "the key has " + std::to_string(key.size()) + " bytes; use at most " +
                            std::to_string(ShardGroup::key_bytes_max));
    return {};
}

Error Router::refusal_of(std::size_t shard, TellResult told) const {
    if (told == TellResult::Full)
        return error_of(shard, Errc::limit_reached, "too many messages wait for its owner");
    if (told == TellResult::TooLarge)
        return error_of(shard, Errc::too_large, "raise tell-bytes-max or send less");
    const std::scoped_lock lock{mutex_};
    return closed_by_.value_or(error_of(shard, Errc::closed, "this node has stopped"));
}

void Router::ask(std::size_t shard, std::string_view key, const Tell& question,
                 std::chrono::milliseconds timeout, const Asker& asker, Urgency urgency, Margins margins) {
    if (auto ok = validate(shard, key); !ok) return asker->complete(std::move(ok).error());
    const auto limit = std::clamp<std::chrono::milliseconds>(timeout, {}, setting_duration_max);
    TellResult told = TellResult::NoRoute;
    // One guard on the node's gate for the whole ask. Passed by reference, it needs no allocation.
    const auto ask_now = [&](net::Runtime& runtime) {
        const Instant now = runtime.monotonic_now();
        told = submit(static_cast<Shard>(shard),
                      {key, question, asker, now, now + limit, margins, urgency == Urgency::Urgent});
    };
    node_.with_runtime([&ask_now](net::Runtime& runtime) { ask_now(runtime); });
    if (told != TellResult::Queued) asker->complete(refusal_of(shard, told));
}

TellResult Router::submit(Shard shard, const Outgoing& out) {
    if (fork_stamp_.refuses_use()) return TellResult::NoRoute;
    Placed placed{TellResult::TooLarge, refused_too_large};
    if (!is_too_large(out)) [[likely]] {
        const Sending sending{*this, shard};
        if (is_closed_) return TellResult::NoRoute;
        Path& path = used_path(shard);
        const bool is_next = path.traffic->tells.empty() || out.is_urgent ||
                             (out.asker && is_or_follows_large_ask(path, out) &&
                              path.traffic->tells_by_key.of(party_named(out.key)) == 0);
        placed = is_next ? place(shard, path, out) : Placed{TellResult::Full, refused_backlog};
        if (placed.told == TellResult::Full && out.asker) [[unlikely]]
            placed = place_in_reserve(shard, path, out, placed);
        if (placed.told == TellResult::Full && !placed.is_lane_full) [[unlikely]]
            note_full(shard, *path.traffic, true);
    }
    if (placed.counter) node_.count(placed.counter);
    return placed.told;
}

Router::Path& Router::used_path(Shard shard) {
    Path& path = paths_[shard];
    if (!path.traffic) path.traffic = std::make_unique<Traffic>(*this);
    return path;
}

Router::Placed Router::place(Shard shard, Path& path, const Outgoing& out) {
    if (is_or_follows_large_ask(path, out) && may_pass_buffer(*path.traffic, out.key)) [[unlikely]]
        return send_or_wait(shard, path, out, false);
    if (path.owner && !path.owner->is_held && path.traffic->buffer.empty()) [[likely]] {
        if (has_room(path) || (out.is_urgent && has_reserve(path.traffic->sent))) [[likely]] {
            const TellResult told = path.owner->is_congested ? TellResult::Full : send(shard, path, out);
            return {told, nullptr, told == TellResult::Full};
        }
        note_pause(shard, path);
        if (!path.traffic->is_paused) return {TellResult::Full, refused_backlog};
    }
    Instant now{};
    if (!node_.with_runtime([&now](net::Runtime& runtime) { now = runtime.monotonic_now(); }))
        return {TellResult::NoRoute};
    note_pause(shard, path);
    return buffer(shard, *path.traffic, out, now);
}

/// The ask keeps its place behind the accepted messages. It passes only tells that wait for other keys.
Router::Placed Router::place_in_reserve(Shard shard, Path& path, const Outgoing& out, Placed refusal) {
    Traffic& traffic = *path.traffic;
    const NamedParty key = party_named(out.key);
    if (traffic.tells_by_key.of(key) != 0 || traffic.has_waiting_ask(out.key)) return refusal;
    note_pause(shard, path);
    const bool is_routed = path.owner && !path.owner->is_held && traffic.buffer.empty();
    const bool is_buffered = !is_routed || traffic.is_paused || !send_deferred(path);
    // The lane has a reserve of its own, which has just refused this ask.
    if (!is_buffered && refusal.is_lane_full && !path.owner->is_congested) return refusal;

    if (!traffic.asks) traffic.asks = std::make_unique<AskReserve>();
    traffic.asks->release(traffic.sent.confirmed());
    const std::size_t bytes = std::max(bytes_of(out.key, out.tell), limits::reserved_ask_bytes_min);
    if (!traffic.asks->admits(key, bytes, reserve_bytes(is_buffered))) return refusal;
    if (is_buffered) {
        Outgoing charged = out;
        charged.reserved_bytes = bytes;
        note_busy(shard, traffic);
        note_buffered(traffic.buffer.emplace(traffic.buffer.end(), charged));
        if (is_routed) flush_soon(shard);
    } else if (const TellResult told = send(shard, path, out); told != TellResult::Queued) {
        return {told, nullptr, told == TellResult::Full};
    }
    traffic.asks->add(key, bytes, traffic.sent.last() + traffic.buffer.size());
    return {};
}

void Router::recount_reserve(Traffic& traffic) {
    std::uint64_t position = traffic.sent.last();
    traffic.asks->forget_beyond(position);
    for (const Waiting& waiting : traffic.buffer) {
        ++position;
        if (waiting.reserved_bytes != 0)
            traffic.asks->add(party_named(waiting.key), waiting.reserved_bytes, position);
    }
}

/// Of one shard. Like its window, it shrinks once the whole group holds much.
std::size_t Router::reserve_bytes(bool is_buffered) const noexcept {
    const std::size_t buffered = buffered_bytes_.load(std::memory_order_relaxed);
    const std::size_t held =
        unconfirmed_bytes_.load(std::memory_order_relaxed) + buffered - std::min(buffered, buffer_bytes_max_);
    const std::size_t bytes =
        held < 2 * limits::unconfirmed_bytes_max ? reserve_beside(limits::window_bytes) : receipt_bytes_;
    return is_buffered ? std::min(bytes, reserve_beside(buffer_bytes_max_)) : bytes;
}

/// Whether the transport would refuse it for every owner.
bool Router::is_too_large(const Outgoing& out) const noexcept {
    if (out.tell.trace_context.size() > trace_context_bytes_max) return true;
    if (content_bytes(out.tell) + out.key.size() + path_.size() + framing_bytes_max <= tell_bytes_max_)
        [[likely]]
        return false;
    const Tell routed{.target_path = path_,
                      .manifest = out.tell.manifest,
                      .payload = out.tell.payload,
                      .sender_path = out.asker ? std::nullopt : out.tell.sender_path,
                      .trace_context = out.tell.trace_context};
    const std::size_t bytes = wire::tell_frame_bytes(routed) + Envelope::overhead_bytes + out.key.size();
    return bytes - wire::frame_header_bytes > tell_bytes_max_;
}

/// A full window always has a receipt under way.
bool Router::has_window(const Path& path) const noexcept {
    const Unconfirmed& sent = path.traffic->sent;
    if (sent.size() >= limits::window_messages) return false;
    if (sent.bytes() < 2 * receipt_bytes_) return true;
    return sent.bytes() < limits::window_bytes &&
           sent.bytes() + unconfirmed_bytes_.load(std::memory_order_relaxed) < limits::unconfirmed_bytes_max;
}

/// Large asks may fill a window alone, so the other messages have a reserve beside them.
bool Router::has_room(const Path& path) const noexcept {
    if (has_window(path)) [[likely]]
        return true;
    const Traffic& traffic = *path.traffic;
    const std::size_t large = traffic.large ? traffic.large->sent.bytes() : 0;
    return large != 0 && traffic.sent.size() < limits::window_messages &&
           traffic.sent.bytes() - large < std::max(reserve_bytes(false), 2 * receipt_bytes_);
}

std::uint64_t Router::open_ask(Path& path, const Outgoing& out) {
    NodeInternals::AskMode mode{.is_movable = asks_follow_keys_, .is_local = path.local != nullptr};
    if (!path.local) {
        Traffic& traffic = *path.traffic;
        if (!traffic.last_replied) traffic.last_replied = std::make_shared<std::atomic<std::uint64_t>>(0);
        mode.last_replied = traffic.last_replied;
        mode.sequence = traffic.sent.last() + 1;
    }
    return node_.open_ask(std::move(mode), path.owner->target, out.deadline, out.asker);
}

TellResult Router::send(Shard shard, Path& path, const Outgoing& out) {
    Retries* const retries = path.traffic->retries.get();
    return retries ? retries->send(path, out) : send_now(shard, path, out);
}

TellResult Router::send_now(Shard shard, Path& path, const Outgoing& out) {
    Tell routed{.target_path = path.owner->target.path(),
                .manifest = out.tell.manifest,
                .sender_path = out.tell.sender_path,
                .trace_context = out.tell.trace_context};
    wire::AskPathText ask_path;
    if (out.asker) {
        const std::uint64_t number = open_ask(path, out);
        if (number == 0) return TellResult::Queued; // it has failed
        routed.sender_path = ask_path.write(node_.ask_front(), number);
        routed.ask = ask_path.number();
    }
    Envelope envelope{.shard = shard, .key = out.key, .payload = out.tell.payload, .sent_at = out.now};

    Traffic& traffic = *path.traffic;
    const std::size_t unasked_bytes = traffic.unasked_bytes + Unconfirmed::bytes_of(routed, envelope);
    envelope.stamp = path.stamp;
    envelope.wants_receipt = out.wants_receipt ||
                             traffic.unasked_messages + 1 >= limits::messages_per_receipt ||
                             unasked_bytes >= receipt_bytes_;
    if (is_large_payload(envelope.payload)) [[unlikely]] {
        const Slice large = out.large_payload();
        routed.payload = traffic.sent.add_shared(routed, envelope, large);
        routed.payload_owner = large.owner();
    } else {
        routed.payload = traffic.sent.add(routed, envelope);
    }
    if (path.local && has_valid_texts(routed)) {
        path.local->context().waiting_keys.add(out.key);
        path.local->note_mail();
    } else if (const TellResult told = transmit(shard, path, routed, unasked_bytes - traffic.unasked_bytes);
               told != TellResult::Queued) {
        traffic.sent.take_back();
        // An ask reports every failure but Full to its asker.
        if (!out.asker || (told == TellResult::Full && node_.withdraw_ask(routed.ask.value).first))
            return told;
        node_.fail_ask(routed.ask.value, path.owner->target, told);
        return TellResult::Queued;
    }
    traffic.unasked_messages = envelope.wants_receipt ? 0 : traffic.unasked_messages + 1;
    traffic.unasked_bytes = envelope.wants_receipt ? 0 : unasked_bytes;
    if (envelope.wants_receipt) recharge(traffic);
    note_busy(shard, traffic);
    return TellResult::Queued;
}

void Router::recharge(Traffic& traffic) noexcept {
    unconfirmed_bytes_ += traffic.sent.bytes() - traffic.charged_bytes; // wraps if it shrinks
    traffic.charged_bytes = traffic.sent.bytes();
}

/// A shard's buffer grows only while it is smaller than the free rest, so it leaves room for the others.
Router::Placed Router::buffer(Shard shard, Traffic& traffic, const Outgoing& out, Instant now) {
    const std::size_t bytes = bytes_of(out.key, out.tell);
    const std::size_t all = buffered_bytes_ + bytes;
    const std::size_t own = traffic.buffer.bytes() + bytes;
    const bool may_grow = paths_.size() == 1 || traffic.buffer.empty() || own <= buffer_share_min ||
                          has_share(own, all, buffer_bytes_max_);
    if (all > buffer_bytes_max_ || !may_grow || now >= traffic.closes_at)
        return {TellResult::Full, "sharding.messages.refused.full"};
    note_busy(shard, traffic); // first, because the loop forgets the deadlines while no shard is busy
    note_buffered(traffic.buffer.emplace(traffic.buffer.end(), out));
    return {};
}

void Router::note_buffered(Buffer::Added added) {
    const Waiting& waiting = *added.position;
    bool wakes = added.is_first_of_all;
    if (waiting.asker) {
        const std::scoped_lock lock{mutex_};
        wakes = wakes || waiting.deadline < next_deadline_;
        next_deadline_ = std::min(next_deadline_, waiting.deadline);
    }
    if (wakes) wake_();
}

void Router::note_busy(Shard shard, Traffic& traffic) {
    if (traffic.is_busy) [[likely]]
        return;
    std::unique_lock lock{mutex_};
    const bool wakes = busy_.empty();
    busy_.insert(shard);
    traffic.is_busy = true;
    lock.unlock();
    if (wakes) wake_();
}

std::vector<Shard> Router::busy_shards() const {
    const std::scoped_lock lock{mutex_};
    return {busy_.begin(), busy_.end()};
}

void Router::close(Error why) {
    {
        const std::scoped_lock lock{mutex_};
        if (!closed_by_) closed_by_ = std::move(why);
    }
    if (is_closed_.exchange(true)) return;
    // A message that another thread is submitting is in busy_ afterwards.
    for (const Stripe& stripe : stripes_) const std::scoped_lock submitted{stripe.mutex};
    fail_tells();
    close_retries();
}

std::size_t Router::drop_buffered() {
    Buffer::Items dropped;
    std::size_t buffered = 0;
    for (const Shard shard : busy_shards()) {
        const std::scoped_lock lock{mutex_of(shard)};
        Path& path = paths_[shard];
        Traffic& traffic = *path.traffic;
        send_deferred(path);
        buffered += static_cast<std::size_t>(std::ranges::distance(traffic.buffer));
        for (; traffic.has_waiting_asks(); ++buffered)
            dropped.splice(dropped.end(), traffic.large->take(traffic.large->waiting.begin()));
        if (path.local) take_back(shard, path);
        abandon(traffic);
        traffic.feed = nullptr;
        dropped.splice(dropped.end(), traffic.buffer.take_all());
        if (checks_invariants) check(shard);
    }
    std::unique_lock lock{mutex_};
    const Error why = closed_by_.value_or(Error{Errc::closed, name_, {}});
    lock.unlock();
    for (const Waiting& waiting : dropped)
        if (waiting.asker) waiting.asker->complete(why);
    if (!dropped.empty()) node_.count("sharding.messages.dropped.stopped", dropped.size());
    return buffered;
}

bool Router::has_unconfirmed() const {
    return std::ranges::any_of(busy_shards(), [this](Shard shard) {
        const std::scoped_lock lock{mutex_of(shard)};
        return paths_[shard].traffic->sent.size() > 0;
    });
}

std::size_t Router::unrouted() const {
    std::size_t count = 0;
    for (std::size_t first = 0; first < stripes_.size(); ++first) {
        const std::scoped_lock lock{mutex_of(first)};
        for (std::size_t shard = first; shard < paths_.size(); shard += stripes_.size()) {
            const Path& path = paths_[shard];
            if (!path.owner || (path.traffic && !path.traffic->buffer.empty())) ++count;
        }
    }
    return count;
}

void Router::check(Shard shard) const {
    const Path& path = paths_[shard];
    if (!path.traffic) return;
    const Traffic& traffic = *path.traffic;
    traffic.sent.check();
    MUSTER_ENSURE(traffic.deferred_bytes <= (path.local ? 0 : traffic.sent.records().size()),
                  "deferred messages are the end of a remote shard's window");
    MUSTER_ENSURE(traffic.is_empty() || traffic.is_busy, "the scans visit every shard that has messages");
    MUSTER_ENSURE(traffic.sent.size() > 0 || (traffic.charged_bytes == 0 && traffic.unasked_messages == 0),
                  "an empty window takes no room from other shards, and needs no receipt");
    MUSTER_ENSURE(traffic.charged_bytes <= unconfirmed_bytes_ && traffic.buffer.bytes() <= buffered_bytes_ &&
                      traffic.tells.bytes() <= waiting_bytes_,
                  "the totals of the group include each shard");
    MUSTER_ENSURE(traffic.tells_by_key.total() == traffic.tells.size(),
                  "each waiting tell counts for its key");
    if (const LargeAsks* const large = traffic.large.get()) {
        MUSTER_ENSURE(large->sent.bytes() <= traffic.sent.bytes(),
                      "a large ask counts until it is confirmed");
        MUSTER_ENSURE(large->by_key.total() == large->waiting.size(), "each waiting ask counts for its key");
        const std::scoped_lock lock{mutex_};
        MUSTER_ENSURE(large->waiting.empty() || waiting_asks_.contains(shard),
                      "tend() visits every shard that has waiting asks");
    }
    if (traffic.tells.empty()) return;
    const std::scoped_lock lock{mutex_};
    MUSTER_ENSURE(waiting_.contains(shard), "tend() visits every shard that has waiting tells");
}

} // namespace muster::sharding
