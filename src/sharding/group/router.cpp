// SPDX-License-Identifier: Apache-2.0
#include "router.hpp"

#include "base/setting_limits.hpp"
#include "node/common/tell_bytes.hpp"
#include "node/mailbox/mailbox.hpp"
#include "node/send_limits.hpp"
#include <algorithm>
#include <muster/net/runtime.hpp>
#include <muster/wire/frame.hpp>
#include <utility>

namespace muster::sharding {
namespace {

/// The numbers of a restarted group continue above those of its predecessor.
constexpr unsigned sequence_bits = 44;
/// A thread keeps the memory of envelopes up to this size for its next message.
constexpr std::size_t reused_envelope_bytes_max = std::size_t{64} << 10;
/// Per loop iteration. A shard that has been started is finished.
constexpr std::size_t flushed_messages_max = 4096;
constexpr std::chrono::milliseconds congestion_retry_after{1};
/// A buffer that has waited this long for room accepts no more. Otherwise a flood keeps it from emptying, and
/// the owner's other shards get nothing.
constexpr std::chrono::seconds congested_buffer_closes_after{1};
/// Each expiry scans the whole buffer.
constexpr std::chrono::milliseconds expiry_interval_min{20};
constexpr std::chrono::seconds confirmation_timeout{60};

/// Passes the outcome on to a buffered ask, except a full queue to the owner while it is being sent.
class FlushedAsk final : public detail::Completable<result<Answer>> {
public:
    explicit FlushedAsk(Router::Asker asker) : asker_(std::move(asker)) {}

    void complete(result<Answer> answer) override {
        if (is_sending_ && !answer && is_queue_full(answer.error()))
            is_refused_ = true;
        else
            asker_->complete(std::move(answer));
    }
    void complete_at_once(result<Answer> answer) override { asker_->complete_at_once(std::move(answer)); }
    bool is_over() const noexcept override { return is_refused_ || asker_->is_over(); }
    const void* context() const noexcept override { return asker_->context(); }
    /// False if the ask was refused, and has to be sent again.
    bool finish_sending() noexcept {
        is_sending_ = false;
        return !is_refused_;
    }

private:
    const Router::Asker asker_;
    std::atomic<bool> is_sending_{true};
    std::atomic<bool> is_refused_{false};
};

} // namespace

class Router::Confirmation final : public detail::Completable<result<Answer>> {
public:
    void complete(result<Answer> answer) override {
        // After these two failures the host is gone, and waiting cannot help.
        is_refused_ = !answer && answer.error() != Errc::reset && answer.error() != Errc::not_found;
        is_over_ = true;
    }
    bool is_over() const noexcept override { return is_over_; }
    bool is_refused() const noexcept { return is_refused_; }

private:
    std::atomic<bool> is_over_{false};
    std::atomic<bool> is_refused_{false};
};

std::size_t Router::Waiting::bytes() const noexcept {
    return mail::Mailbox::overhead_bytes + envelope.size() + content_bytes(tell.view());
}

Router::Router(const ClusterDaemonHandle& node, const ShardGroupOptions& options, std::string path,
               std::uint64_t instance, std::function<void()> wake)
    : node_(node), name_(options.name), path_(std::move(path)), buffer_bytes_max_(options.buffer_bytes_max),
      tell_bytes_max_(tell_bytes_max_of(node)), first_sequence_(instance << sequence_bits),
      wake_(std::move(wake)), direct_(options.count), owners_(options.count) {}

Error Router::error_of(std::size_t shard, Errc code, std::string advice) const {
    return {code, "shard " + std::to_string(shard) + " of " + name_, std::move(advice)};
}

TellResult Router::tell(std::size_t shard, std::string_view key, const Tell& message) {
    if (shard >= direct_.size()) return TellResult::NoRoute;
    if (key.size() > ShardGroup::key_bytes_max) return TellResult::TooLarge;
    return submit(static_cast<Shard>(shard), key, message, nullptr, {});
}

void Router::ask(std::size_t shard, std::string_view key, const Tell& question,
                 std::chrono::milliseconds timeout, const Asker& asker) {
    const auto fail = [&](Errc code, std::string advice) {
        asker->complete(error_of(shard, code, std::move(advice)));
    };
    if (shard >= direct_.size())
        return fail(Errc::invalid_argument, "the group has " + std::to_string(direct_.size()) + " shards");
    if (key.size() > ShardGroup::key_bytes_max)
        return fail(Errc::too_large, "the key has " + std::to_string(key.size()) + " bytes; use at most " +
                                         std::to_string(ShardGroup::key_bytes_max));
    const auto limit = std::clamp<std::chrono::milliseconds>(timeout, {}, setting_duration_max);
    const TellResult told = submit(static_cast<Shard>(shard), key, question, asker, limit);
    if (told == TellResult::Queued) return;
    if (told == TellResult::Full) return fail(Errc::limit_reached, "too many messages wait for its owner");
    if (told == TellResult::TooLarge) return fail(Errc::too_large, "raise tell-bytes-max or send less");
    std::unique_lock lock{mutex_};
    Error why = closed_by_.value_or(error_of(shard, Errc::closed, "this node has stopped"));
    lock.unlock();
    asker->complete(std::move(why));
}

TellResult Router::submit(Shard shard, std::string_view key, const Tell& tell, const Asker& asker,
                          std::chrono::milliseconds timeout) {
    thread_local std::string reused;
    std::string large;
    std::string& envelope = tell.payload.size() > reused_envelope_bytes_max ? large : reused;
    Envelope::write(envelope, shard, key, tell.payload);
    const Outgoing out{tell, envelope, asker, timeout};
    for (;;) { // repeats only if the route has changed meanwhile
        if (const auto told = try_send(shard, out)) return *told;
        if (const auto told = try_buffer(shard, out)) return *told;
    }
}

std::optional<TellResult> Router::try_send(Shard shard, const Outgoing& out) {
    Lane* const lane = direct_[shard];
    if (!lane) return std::nullopt;
    const std::scoped_lock lock{lane->mutex};
    if (direct_[shard] != lane) return std::nullopt;
    if (is_closed_) return TellResult::NoRoute;
    return lane->is_congested ? TellResult::Full : send(*lane, out);
}

std::optional<TellResult> Router::try_buffer(Shard shard, const Outgoing& out) {
    Instant now{};
    const bool runs = node_.with_runtime([&](net::Runtime& runtime) { now = runtime.monotonic_now(); });
    const Instant deadline = out.asker ? Instant{now + out.timeout} : Instant::max();
    std::unique_lock lock{mutex_};
    if (direct_[shard] != nullptr) return std::nullopt;
    if (is_closed_ || !runs) return TellResult::NoRoute;
    if (is_too_large(out)) {
        node_.count("transport.tells.refused.too_large");
        return TellResult::TooLarge;
    }
    const KeptTell borrowed{{.manifest = out.tell.manifest,
                             .sender_path = out.tell.sender_path,
                             .trace_context = out.tell.trace_context}};
    Waiting waiting{borrowed, out.envelope, out.asker, deadline};
    const auto closes = closes_at_.find(shard);
    if (buffered_bytes_ + waiting.bytes() > buffer_bytes_max_ ||
        (closes != closes_at_.end() && now >= closes->second)) {
        node_.count("sharding.messages.refused.full");
        return TellResult::Full;
    }
    const bool wakes = buffers_.empty() || deadline < next_deadline_;
    next_deadline_ = std::min(next_deadline_, deadline);
    buffered_bytes_ += waiting.bytes();
    buffers_[shard].push_back(std::move(waiting));
    lock.unlock();
    if (wakes) wake_();
    return TellResult::Queued;
}

Tell Router::routed(const Outgoing& out) const noexcept {
    return {.target_path = path_,
            .manifest = out.tell.manifest,
            .payload = payload_of(out.envelope),
            .sender_path = out.asker ? std::nullopt : out.tell.sender_path, // an ask gets its own
            .trace_context = out.tell.trace_context};
}

/// Whether the transport would refuse it for every owner.
bool Router::is_too_large(const Outgoing& out) const noexcept {
    return wire::tell_frame_bytes(routed(out)) - wire::frame_header_bytes > tell_bytes_max_ ||
           out.tell.trace_context.size() > trace_context_bytes_max;
}

/// The lane is locked. An ask answers Queued, and reports its failure to the asker.
TellResult Router::send(Lane& lane, const Outgoing& out) {
    Envelope::set_sequence(out.envelope, ++lane.sequence);
    const Tell tell = routed(out);
    TellResult told = TellResult::Queued;
    if (out.asker)
        node_.ask(lane.target, tell, out.timeout, out.asker);
    else
        told = lane.route.tell(tell);
    // An ask that is over was refused or has been answered. No drain must wait for it.
    if (told == TellResult::Queued && !(out.asker && out.asker->is_over())) lane.last_sent = lane.sequence;
    return told;
}

void Router::close(Error why) {
    const std::scoped_lock lock{mutex_};
    if (!closed_by_) closed_by_ = std::move(why);
    is_closed_ = true;
}

std::size_t Router::drop_buffered() {
    std::unique_lock lock{mutex_};
    const auto buffers = std::exchange(buffers_, {});
    buffered_bytes_ = 0;
    next_deadline_ = Instant::max();
    const Error why = closed_by_.value_or(Error{Errc::closed, name_, {}});
    lock.unlock();
    std::size_t dropped = 0;
    for (const auto& [shard, queue] : buffers) {
        dropped += queue.size();
        for (const Waiting& waiting : queue)
            if (waiting.asker) waiting.asker->complete(why);
    }
    if (dropped > 0) node_.count("sharding.messages.dropped.stopped", dropped);
    return dropped;
}

std::size_t Router::unrouted() const noexcept {
    return static_cast<std::size_t>(
        std::ranges::count_if(direct_, [](const std::atomic<Lane*>& lane) { return lane == nullptr; }));
}

void Router::add_host(const UniqueAddress& node) {
    if (free_lanes_.empty()) {
        free_lanes_.push_back(&lanes_.emplace_back());
        lanes_.back().sequence = first_sequence_;
    }
    Lane& lane = *free_lanes_.back();
    free_lanes_.pop_back();
    hosts_[id_of(node)] = &lane;
    const std::scoped_lock lock{lane.mutex};
    lane.route = {};
    lane.target = ActorAddress::of(node.address(), path_).value();
    lane.last_sent = 0;
    lane.confirmation.reset();
}

void Router::remove_host(NodeId node) {
    const auto found = hosts_.find(node);
    if (found == hosts_.end()) return;
    Lane& lane = *found->second;
    for (Shard shard = 0; shard < owners_.size(); ++shard)
        if (owners_[shard] == &lane) route(shard, NodeId::None);
    free_lanes_.push_back(&lane);
    hosts_.erase(found);
    const std::scoped_lock lock{lane.mutex};
    lane.route = {};
}

void Router::route(Shard shard, NodeId owner) {
    const auto found = hosts_.find(owner);
    Lane* const lane = found == hosts_.end() ? nullptr : found->second;
    if (std::exchange(owners_[shard], lane) == lane) return;
    if (lane && !lane->route) { // only this thread writes it; a proxy never needs one
        TellRoute resolved = node_.route(lane->target.node());
        const std::scoped_lock lock{lane->mutex};
        lane->route = std::move(resolved);
    }
    const std::scoped_lock lock{mutex_};
    closes_at_.erase(shard);
    const bool must_flush = lane != nullptr && buffers_.contains(shard);
    direct_[shard] = must_flush ? nullptr : lane;
    if (must_flush)
        flushing_.insert(shard);
    else
        flushing_.erase(shard);
}

std::uint64_t Router::last_sent(NodeId host) {
    const auto found = hosts_.find(host);
    if (found == hosts_.end()) return 0;
    const std::scoped_lock lock{found->second->mutex};
    return found->second->last_sent;
}

void Router::send_marker(NodeId host) {
    const auto found = hosts_.find(host);
    if (found == hosts_.end()) return;
    std::string envelope;
    Envelope::write(envelope, Envelope::marker, {}, {});
    const std::scoped_lock lock{found->second->mutex};
    send(*found->second, {Tell{}, envelope, nullptr, {}}); // the host asks again if it is refused
}

bool Router::confirm() {
    bool is_confirmed = true;
    std::string envelope;
    Envelope::write(envelope, Envelope::marker, {}, {});
    for (const auto& [id, lane] : hosts_) {
        const std::scoped_lock lock{lane->mutex};
        if (lane->last_sent == 0) continue;
        if (!lane->confirmation || lane->confirmation->is_refused()) {
            lane->confirmation = std::make_shared<Confirmation>();
            send(*lane, {Tell{}, envelope, lane->confirmation, confirmation_timeout});
        }
        is_confirmed = is_confirmed && lane->confirmation->is_over() && !lane->confirmation->is_refused();
    }
    return is_confirmed;
}

void Router::release(const Waiting& waiting) noexcept { buffered_bytes_ -= waiting.bytes(); }

/// False if the lane is full.
bool Router::flush(Shard shard, Instant now, std::size_t& budget) {
    Lane& lane = *owners_[shard];
    const std::scoped_lock buffer_lock{mutex_};
    const std::scoped_lock lane_lock{lane.mutex};
    for (auto& queue = buffers_[shard]; !queue.empty(); queue.pop_front()) {
        Waiting& next = queue.front();
        if (!next.asker || !next.asker->is_over()) {
            const auto left = next.asker ? std::chrono::ceil<std::chrono::milliseconds>(next.deadline - now)
                                         : std::chrono::milliseconds{};
            const auto ask = next.asker ? std::make_shared<FlushedAsk>(next.asker) : nullptr;
            const TellResult told = send(lane, {next.tell.view(), next.envelope, ask, left});
            if (told == TellResult::Full || (ask && !ask->finish_sending())) {
                closes_at_.try_emplace(shard, now + congested_buffer_closes_after);
                return false;
            }
            if (told != TellResult::Queued) node_.count("sharding.messages.dropped.unsendable");
        }
        release(next);
        budget -= std::min<std::size_t>(budget, 1);
    }
    buffers_.erase(shard);
    closes_at_.erase(shard);
    direct_[shard] = &lane;
    return true;
}

void Router::expire(Instant now) {
    std::unique_lock lock{mutex_};
    if (now < next_deadline_) return;
    std::vector<std::pair<Shard, Asker>> expired;
    Instant next = Instant::max();
    for (auto& one : buffers_)
        one.second.remove_if([&](const Waiting& waiting) {
            if (waiting.deadline > now) {
                next = std::min(next, waiting.deadline);
                return false;
            }
            release(waiting);
            expired.emplace_back(one.first, waiting.asker);
            return true;
        });
    std::erase_if(buffers_, [](const auto& one) { return one.second.empty(); });
    next_deadline_ = std::max(next, now + expiry_interval_min);
    lock.unlock();
    for (const auto& [shard, asker] : expired)
        asker->complete(error_of(shard, Errc::timed_out, "it had no running owner, so the ask was not sent"));
}

Instant Router::tend(Instant now) {
    expire(now);
    std::set<Lane*> congested;
    std::size_t budget = flushed_messages_max;
    for (auto at = flushing_.begin(); at != flushing_.end() && budget > 0;) {
        if (!congested.contains(owners_[*at]) && flush(*at, now, budget))
            at = flushing_.erase(at);
        else
            congested.insert(owners_[*at++]);
    }
    congested_.insert(congested.begin(), congested.end());
    if (budget == 0) return now;
    for (Lane* const lane : std::exchange(congested_, congested)) {
        const std::scoped_lock lock{lane->mutex};
        lane->is_congested = congested.contains(lane);
    }
    const std::scoped_lock lock{mutex_};
    if (buffers_.empty()) next_deadline_ = Instant::max();
    return flushing_.empty() ? next_deadline_ : now + congestion_retry_after;
}

} // namespace muster::sharding
