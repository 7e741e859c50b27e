// SPDX-License-Identifier: Apache-2.0
#include "send_queue.hpp"

#include "base/first_attempt.hpp"
#include <muster/wire/frame.hpp>
#include <vector>

namespace muster::transport::atomr {
namespace {

SendQueue::Chunk empty_chunk(Buffer* buffer) { return {Slice::adopt(buffer, {buffer->data(), 0})}; }

void append_frame(SendQueue::Chunk& chunk, const Tell& tell, std::size_t frame_bytes) {
    std::byte* const begin = chunk.bytes.owner()->data();
    chunk.bytes.view({begin, wire::write_tell(begin + chunk.bytes.size(), tell, frame_bytes)});
    ++chunk.tells;
}

} // namespace

SendQueue::SendQueue(Context& context, net::Notifier& ready)
    : wakeup_(std::make_shared<Wakeup>(context.runtime, ready)), context_(&context),
      senders_(context.self, context.listener_address) {}

TellResult SendQueue::tell(const Tell& tell) {
    Tell plain = tell;
    const std::scoped_lock lock{mutex_};
    return context_ ? counted(try_append(plain)) : TellResult::NoRoute;
}

void SendQueue::tell_when_room(const Tell& tell, Done done) {
    Tell plain = tell;
    std::unique_lock lock{mutex_};
    const TellResult result = try_append(plain);
    const std::size_t frame_bytes = wire::tell_frame_bytes(plain);
    const bool may_wait = waiting_.empty() || waiting_bytes_ + sizeof(Waiting) + frame_bytes <=
                                                  context_->options.waiting_bytes_max;
    if (result == TellResult::Full && may_wait) {
        Chunk frame = empty_chunk(Buffer::allocate(frame_bytes));
        append_frame(frame, plain, frame_bytes);
        waiting_.push_back({std::move(frame), std::move(done)});
        waiting_bytes_ += waiting_.back().memory_bytes();
        return;
    }
    counted(result);
    lock.unlock();
    complete(std::move(done), result);
}

result<void> SendQueue::when_room(const Tell& refused, UniqueFunction<void()> callback) {
    const std::scoped_lock lock{mutex_};
    if (!context_) return route_has_ended();
    if (room_waiters_.size() >= TellRoute::room_waiters_max)
        return too_many_room_waiters(TellRoute::room_waiters_max);
    room_waiters_.emplace_back(refused, std::move(callback));
    report_room();
    return {};
}

void SendQueue::report_room() {
    if (!context_ || room_waiters_.empty()) return;
    const std::size_t quarter = context_->options.queue_bytes_max / 4;
    const auto is_ready = [&](const RoomWaiter& waiter) {
        return is_closed_ || (waiting_.empty() && has_room(std::max(waiter.frame_bytes, quarter)));
    };
    for (auto& callback : take_ready(room_waiters_, is_ready)) context_->runtime.post(std::move(callback));
}

/// Leaves `tell` in the form in which it travels.
TellResult SendQueue::try_append(Tell& tell) {
    if (is_closed_ || needs_member(tell)) return TellResult::NoRoute;
    tell.trace_context = {}; // the crate closes the connection on a TracedTell
    if (tell.sender_path) tell.sender_path = senders_.rewrite(*tell.sender_path);
    const std::size_t frame_bytes = wire::tell_frame_bytes(tell);
    if (frame_bytes - wire::frame_header_bytes > context_->options.frame_bytes_max)
        return TellResult::TooLarge;
    if (!wire::tell_is_sendable(tell)) return TellResult::NoRoute;
    if (!waiting_.empty() || !has_room(frame_bytes)) return TellResult::Full;

    if (chunks_.empty()) wakeup_->wake();
    if (chunks_.empty() || chunks_.back().bytes.size() + frame_bytes > chunks_.back().bytes.owner()->size()) {
        ChunkPool& pool = *context_->runtime.chunks();
        chunks_.push_back(
            empty_chunk(frame_bytes <= pool.chunk_bytes() ? pool.take() : Buffer::allocate(frame_bytes)));
    }
    append_frame(chunks_.back(), tell, frame_bytes);
    charge(frame_bytes);
    return TellResult::Queued;
}

bool SendQueue::has_room(std::size_t frame_bytes) const noexcept {
    return bytes_ == 0 || bytes_ + frame_bytes <= context_->options.queue_bytes_max;
}

void SendQueue::charge(std::size_t frame_bytes) {
    bytes_ += frame_bytes;
    context_->counters.queued_bytes.add(static_cast<std::int64_t>(frame_bytes));
}

TellResult SendQueue::counted(TellResult result) const {
    const Counters& counters = context_->counters;
    switch (result) {
    case TellResult::Queued: break;
    case TellResult::Full:
        if (!FirstAttempt::is_running()) counters.refused_full.add();
        break;
    case TellResult::NoRoute: counters.refused_no_route.add(); break;
    case TellResult::TooLarge: counters.refused_too_large.add(); break;
    case TellResult::Unreachable: counters.refused_unreachable.add(); break;
    }
    return result;
}

void SendQueue::complete(Done done, TellResult result) {
    context_->runtime.post([done = std::move(done), result]() mutable { done(result); });
}

bool SendQueue::empty() const {
    const std::scoped_lock lock{mutex_};
    return chunks_.empty();
}

SendQueue::Chunk SendQueue::take() {
    const std::scoped_lock lock{mutex_};
    Chunk chunk = std::move(chunks_.front());
    chunks_.pop_front();
    return chunk;
}

void SendQueue::release(const Chunk& chunk) {
    std::vector<Done> admitted;
    {
        const std::scoped_lock lock{mutex_};
        if (!context_) return;
        bytes_ -= chunk.bytes.size();
        context_->counters.queued_bytes.add(-static_cast<std::int64_t>(chunk.bytes.size()));
        while (!waiting_.empty() && has_room(waiting_.front().frame.bytes.size())) {
            Waiting& next = waiting_.front();
            waiting_bytes_ -= next.memory_bytes();
            charge(next.frame.bytes.size());
            chunks_.push_back(std::move(next.frame));
            admitted.push_back(std::move(next.done));
            waiting_.pop_front();
        }
        report_room();
    }
    for (Done& done : admitted) complete(std::move(done), TellResult::Queued);
}

std::size_t SendQueue::drop_all(TellResult result) {
    std::size_t tells = 0;
    std::deque<Waiting> refused;
    {
        const std::scoped_lock lock{mutex_};
        for (const Chunk& chunk : chunks_) {
            tells += chunk.tells;
            bytes_ -= chunk.bytes.size();
            context_->counters.queued_bytes.add(-static_cast<std::int64_t>(chunk.bytes.size()));
        }
        chunks_.clear();
        refused.swap(waiting_);
        waiting_bytes_ = 0;
        report_room();
    }
    for (Waiting& waiting : refused) complete(std::move(waiting.done), counted(result));
    return tells;
}

void SendQueue::close() {
    const std::scoped_lock lock{mutex_};
    is_closed_ = true;
    report_room();
}

bool SendQueue::is_closed() const {
    const std::scoped_lock lock{mutex_};
    return is_closed_;
}

void SendQueue::detach() {
    wakeup_->close();
    const std::scoped_lock lock{mutex_};
    context_->counters.queued_bytes.add(-static_cast<std::int64_t>(std::exchange(bytes_, 0)));
    is_closed_ = true;
    report_room();
    context_ = nullptr;
}

} // namespace muster::transport::atomr
