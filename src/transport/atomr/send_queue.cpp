// SPDX-License-Identifier: Apache-2.0
#include "send_queue.hpp"

#include "base/first_attempt.hpp"
#include <muster/wire/frame.hpp>
#include <vector>

namespace muster::transport::atomr {
namespace {

/// The default of waiting-tells-max. These links have a setting only for the bytes.
constexpr std::size_t waiting_atomr_tells_max = 65'536;

SendQueue::Chunk empty_chunk(Buffer* buffer) { return {Slice::adopt(buffer, {buffer->data(), 0})}; }

void append_frame(SendQueue::Chunk& chunk, const Tell& tell, std::size_t frame_bytes) {
    std::byte* const begin = chunk.bytes.owner()->data();
    chunk.bytes.view({begin, wire::write_tell(begin + chunk.bytes.size(), tell, frame_bytes)});
    ++chunk.tells;
}

} // namespace

SendQueue::SendQueue(Context& context, net::Notifier& ready)
    : wakeup_(std::make_shared<Wakeup>(context.runtime, ready)), context_(&context),
      senders_(context.self, context.listener_address),
      room_(*this, {waiting_atomr_tells_max, context.options.waiting_bytes_max}) {}

TellResult SendQueue::tell(const Tell& tell) {
    const std::scoped_lock lock{mutex_};
    return context_ ? counted(try_append(tell)) : TellResult::NoRoute;
}

WaitTicket SendQueue::tell_when_room(const Tell& tell, WaitTicket::Done done, WaitKind kind) {
    const std::scoped_lock lock{mutex_};
    const TellResult result = try_append(tell);
    if (result != TellResult::Full || !room_.may_wait(tell, kind)) {
        context_->runtime.post([done = std::move(done), told = counted(result)]() mutable { done(told); });
        return {};
    }
    WaitingRoom::Calls one = WaitingRoom::call_to_send(tell, kind, std::move(done));
    return WaitTicket{[weak = weak_from_this(), number = room_.add(one)] {
        const std::shared_ptr<SendQueue> self = weak.lock();
        return self ? self->withdraw(number) : WaitTicket::Done{};
    }};
}

WaitTicket::Done SendQueue::withdraw(WaitingRoom::Number number) {
    std::unique_lock lock{mutex_};
    WaitingRoom::Calls withdrawn = room_.withdraw(number);
    const WaitingRoom::Calls ended = admit();
    lock.unlock();
    return withdrawn.empty() ? WaitTicket::Done{} : withdrawn.front().take_done();
}

result<void> SendQueue::when_room(const Tell& refused, UniqueFunction<void()> callback) {
    WaitingRoom::Calls calls = WaitingRoom::call_for_room(refused, std::move(callback));
    const std::scoped_lock lock{mutex_};
    if (!context_) return Error{Errc::closed, "when_room", "this node has stopped"};
    if (room_.add(calls) == 0) return WaitingRoom::too_many_calls_for_room();
    calls = admit();
    return {};
}

WaitingRoom::Calls SendQueue::admit() {
    if (!context_ || !room_.waits_for_room()) return {};
    room_.admit();
    const std::size_t quarter = context_->options.queue_bytes_max / 4;
    room_.report_room([&](const WaitingRoom::Call& call) {
        return is_closed_ || (!room_.has_lines() && has_room(std::max(call.bytes(), quarter)));
    });
    WaitingRoom::Calls ended = room_.take_ended();
    for (WaitingRoom::Call& call : ended) context_->runtime.post(call.take_completion());
    return ended;
}

std::optional<TellResult> SendQueue::offer(const WaitingRoom::Call& call) {
    const TellResult result = append(call.tell(), true);
    return result == TellResult::Full ? std::nullopt : std::optional{counted(result)};
}

TellResult SendQueue::try_append(const Tell& tell) {
    return is_closed_ || needs_member(tell) ? TellResult::NoRoute : append(tell, !room_.has_lines());
}

TellResult SendQueue::append(const Tell& original, bool is_its_turn) {
    Tell tell = original;
    tell.trace_context = {}; // the crate closes the connection on a TracedTell
    if (tell.sender_path) tell.sender_path = senders_.rewrite(*tell.sender_path);
    const std::size_t frame_bytes = wire::tell_frame_bytes(tell);
    if (frame_bytes - wire::frame_header_bytes > context_->options.frame_bytes_max)
        return TellResult::TooLarge;
    if (!wire::tell_is_sendable(tell)) return TellResult::NoRoute;
    if (!is_its_turn || !has_room(frame_bytes)) return TellResult::Full;

    if (chunks_.empty()) wakeup_->wake();
    if (chunks_.empty() || chunks_.back().bytes.size() + frame_bytes > chunks_.back().bytes.owner()->size()) {
        ChunkPool& pool = *context_->runtime.chunks();
        chunks_.push_back(
            empty_chunk(frame_bytes <= pool.chunk_bytes() ? pool.take() : Buffer::allocate(frame_bytes)));
    }
    append_frame(chunks_.back(), tell, frame_bytes);
    bytes_ += frame_bytes;
    context_->counters.queued_bytes.add(static_cast<std::int64_t>(frame_bytes));
    return TellResult::Queued;
}

bool SendQueue::has_room(std::size_t frame_bytes) const noexcept {
    return bytes_ == 0 || bytes_ + frame_bytes <= context_->options.queue_bytes_max;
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
    WaitingRoom::Calls ended;
    const std::scoped_lock lock{mutex_};
    if (!context_) return;
    bytes_ -= chunk.bytes.size();
    context_->counters.queued_bytes.add(-static_cast<std::int64_t>(chunk.bytes.size()));
    ended = admit();
}

std::size_t SendQueue::drop_all(TellResult result) {
    std::size_t tells = 0;
    WaitingRoom::Calls ended;
    const std::scoped_lock lock{mutex_};
    for (const Chunk& chunk : chunks_) {
        tells += chunk.tells;
        bytes_ -= chunk.bytes.size();
        context_->counters.queued_bytes.add(-static_cast<std::int64_t>(chunk.bytes.size()));
    }
    chunks_.clear();
    for (std::size_t refused = room_.drop(result); refused != 0; --refused) counted(result);
    ended = admit();
    return tells;
}

void SendQueue::close() {
    WaitingRoom::Calls ended;
    const std::scoped_lock lock{mutex_};
    is_closed_ = true;
    ended = admit();
}

bool SendQueue::is_closed() const {
    const std::scoped_lock lock{mutex_};
    return is_closed_;
}

void SendQueue::detach() {
    wakeup_->close();
    WaitingRoom::Calls ended;
    const std::scoped_lock lock{mutex_};
    is_closed_ = true;
    room_.drop(TellResult::NoRoute);
    ended = admit();
    context_->counters.queued_bytes.add(-static_cast<std::int64_t>(std::exchange(bytes_, 0)));
    context_ = nullptr;
}

} // namespace muster::transport::atomr
