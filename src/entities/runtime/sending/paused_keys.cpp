// SPDX-License-Identifier: Apache-2.0
#include "paused_keys.hpp"

#include "base/ask_reserve.hpp"
#include "base/setting_limits.hpp"
#include "entities/runtime/common/back_off.hpp"
#include "entities/runtime/common/callback_asker.hpp"
#include "entities/shards/group/message_subject.hpp"
#include <muster/net/runtime.hpp>

namespace muster::sharding {
namespace {

/// Further notices are ignored.
constexpr std::size_t paused_keys_max = 16'384;
constexpr std::size_t paused_tell_bytes_max = std::size_t{64} << 20;
constexpr std::chrono::seconds room_timeout{10};

std::size_t waiting_bytes_of(const detail::ActorRequest& request, const Slice& large) noexcept {
    constexpr std::size_t overhead = 512;
    return overhead + request.key.size() + request.payload.size() + large.size() +
           request.trace_context.size();
}

std::pair<Tell, Margins> routed_tell_of(const detail::ActorRequest& request, const Slice& large) {
    Tell tell{.manifest = request.manifest,
              .payload = payload_of(request.payload),
              .trace_context = payload_of(request.trace_context)};
    const Margins margins = use_large_payload(tell, large);
    return {tell, margins};
}

} // namespace

/// Only its line owns it.
struct PausedKeys::Waiting {
    std::size_t bytes() const noexcept { return waiting_bytes_of(request, large); }
    detail::ActorRequest request;
    Slice large;
    Caller caller;
    Instant deadline;
    Router::LineLimit limit;
    Line::Position position{};
    Registration timeout{};
};

Error PausedKeys::error_of(std::string_view key, Errc code, std::string advice) const {
    const std::string& name = group_->options().name;
    return {code, key.empty() ? name : "key " + quoted_key(key) + " of " + name, std::move(advice)};
}

Instant PausedKeys::now() const {
    Instant time{};
    group_->node().with_runtime([&time](net::Runtime& runtime) { time = runtime.monotonic_now(); });
    return time;
}

bool PausedKeys::is_paused(std::string_view key, bool interleaves) const {
    const std::scoped_lock lock{mutex_};
    const auto found = keys_.find(key);
    return found != keys_.end() && found->second.refuses(interleaves);
}

bool PausedKeys::has_room(const Line& line, std::size_t bytes) const noexcept {
    return fits_or_has_share(line.bytes() + bytes, waiting_bytes_ + bytes, paused_tell_bytes_max,
                             reserve_beside(paused_tell_bytes_max));
}

PausedKeys::FullLine PausedKeys::full_line_for(const detail::ActorRequest& request) const {
    if (count_.load(std::memory_order_acquire) != 0) {
        const std::scoped_lock lock{mutex_};
        const auto found = keys_.find(request.key);
        if (found != keys_.end() && found->second.refuses(request.interleaves))
            return has_room(found->second.waiting, waiting_bytes_of(request, {})) ? FullLine::None
                                                                                  : FullLine::OfKey;
    }
    return is_shard_full_for(request, {}) ? FullLine::OfShard : FullLine::None;
}

bool PausedKeys::is_shard_full_for(const detail::ActorRequest& request, const Slice& large) const {
    return group_->router().is_line_full_for(shard_of_key(request.key, group_->options().count), request.key,
                                             routed_tell_of(request, large).first);
}

void PausedKeys::pause(const BusyKey& notice) {
    std::unique_lock lock{mutex_};
    if (keys_.size() == paused_keys_max && !keys_.contains(notice.key)) return;
    const auto [at, is_new] = keys_.try_emplace(notice.key, waiting_bytes_);
    at->second.refuses_all = at->second.refuses_all || notice.refuses_all;
    count_ = keys_.size();
    lock.unlock();
    if (!is_new) return;
    group_->node().count("sharding.keys.paused");
    ask_for_room(notice.key);
}

void PausedKeys::ask_for_room(const std::string& key, unsigned failures) {
    group_->router().ask(shard_of_key(key, group_->options().count), key, {.manifest = room_manifest},
                         room_timeout,
                         node_loop_asker(group_->node(), weak_from_this(),
                                         [key, failures](PausedKeys& self, const result<Answer>& answer) {
                                             self.on_room(key, failures, answer);
                                         }),
                         Router::Urgency::Urgent);
}

void PausedKeys::ask_again(const std::string& key, unsigned failures) {
    const auto again = [weak = weak_from_this(), key, failures] {
        if (const auto self = weak.lock()) self->ask_for_room(key, failures + 1);
    };
    group_->node().call_after(room_back_off.after(failures), again).detach();
}

void PausedKeys::on_room(const std::string& key, unsigned failures, const result<Answer>& answer) {
    if (!answer && (answer.error() == Errc::timed_out || answer.error() == Errc::limit_reached))
        return ask_again(key, failures);
    const Instant time = now();
    // Under the lock, so that no later tell overtakes them.
    const std::scoped_lock lock{mutex_};
    const auto found = keys_.find(key);
    if (found == keys_.end()) return;
    for (Line& line = found->second.waiting; !line.empty(); line.take(line.begin())) {
        Waiting& next = *line.front();
        if (next.caller->is_over()) continue;
        // More may wait for a key than for its shard, so the rest stays here.
        if (is_shard_full_for(next.request, next.large)) return ask_again(key, failures);
        send(next.request, next.large, std::chrono::ceil<std::chrono::milliseconds>(next.deadline - time),
             std::move(next.caller), next.limit);
    }
    keys_.erase(found);
    count_ = keys_.size();
}

void PausedKeys::send(const detail::ActorRequest& request, const Slice& large,
                      std::chrono::milliseconds timeout, Caller caller, Router::LineLimit limit) const {
    const auto [tell, margins] = routed_tell_of(request, large);
    group_->router().tell_when_room(shard_of_key(request.key, group_->options().count), request.key, tell,
                                    timeout, std::move(caller), margins, limit);
}

void PausedKeys::tell(detail::ActorRequest request, Caller caller, Slice large, Router::LineLimit limit) {
    std::unique_lock lock{mutex_};
    const auto found = keys_.find(request.key);
    if (found == keys_.end() || !found->second.refuses(request.interleaves)) {
        lock.unlock();
        return send(request, large, request.timeout, std::move(caller), limit);
    }
    if (limit == Router::LineLimit::Applies &&
        !has_room(found->second.waiting, waiting_bytes_of(request, large))) {
        group_->node().count("sharding.messages.refused.key_busy");
        return caller->complete(
            error_of(request.key, Errc::limit_reached, "64 MiB of tells wait for busy keys"));
    }
    request.sender.reset(); // which owns this object
    const auto timeout = std::clamp<std::chrono::milliseconds>(request.timeout, {}, setting_duration_max);
    const auto waiting = std::make_shared<Waiting>(
        Waiting{std::move(request), std::move(large), std::move(caller), now() + timeout, limit});
    waiting->timeout =
        group_->node().call_after(timeout, [weak = weak_from_this(), tell = std::weak_ptr{waiting}] {
            if (const auto self = weak.lock()) self->on_timeout(tell);
        });
    Line& line = found->second.waiting;
    waiting->position = line.emplace(line.end(), waiting).position;
}

void PausedKeys::on_timeout(const std::weak_ptr<Waiting>& tell) {
    const std::scoped_lock lock{mutex_};
    const auto waiting = tell.lock();
    if (!waiting) return;
    const std::string& key = waiting->request.key;
    keys_.at(key).waiting.take(waiting->position);
    group_->node().count("sharding.tells.failed");
    waiting->caller->complete(
        error_of(key, Errc::timed_out, "too many messages waited for this key, so the tell was not sent"));
}

void PausedKeys::stop() {
    const std::scoped_lock lock{mutex_};
    for (auto& [key, paused] : std::exchange(keys_, {}))
        for (const auto& waiting : paused.waiting.take_all())
            waiting->caller->complete(error_of(key, Errc::closed, "the type was stopped on this node"));
    count_ = 0;
}

} // namespace muster::sharding
