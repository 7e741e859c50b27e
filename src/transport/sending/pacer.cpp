// SPDX-License-Identifier: Apache-2.0
#include "pacer.hpp"

#include <deque>

namespace muster::transport {
namespace {

/// The calls whose tells are beyond the pace limit of one queue, in their order. Not all of them are held.
class PacedCalls {
public:
    std::size_t size() const noexcept { return calls_.size(); }

    /// `backlog`: the bytes between the pace limit and the call's tell.
    void add(Pacer::Call call, std::uint64_t backlog) {
        call.bytes += framing_bytes;
        if (4 * (bytes_ + call.bytes) < backlog) call.held.reset();
        bytes_ += calls_.emplace_back(std::move(call)).bytes;
    }
    void release_up_to(std::uint64_t limit) {
        for (; !calls_.empty() && calls_.front().position.bytes <= limit; calls_.pop_front())
            bytes_ -= calls_.front().bytes;
    }
    void release_due(Instant time) {
        for (Pacer::Call& call : calls_)
            if (call.deadline < time) call.held.reset();
    }

private:
    /// An estimate of the rest of a frame.
    static constexpr std::size_t framing_bytes = 32;

    std::deque<Pacer::Call> calls_;
    std::size_t bytes_ = 0;
};

} // namespace

struct Pacer::Calls {
    std::size_t size() const noexcept { return small.size() + large.size(); }

    std::shared_ptr<void> owner;
    net::Runtime* loop = nullptr;
    net::TimerId timer{};
    PacedCalls small;
    PacedCalls large;
};

std::optional<Pacer::Position> Pacer::backlog_before(std::string_view recipient) const {
    if (const auto end = large_.backlog_before(recipient)) return Position{*end, true};
    if (outbox().is_beyond_pace_limit()) return Position{outbox().progress().accepted, false};
    return std::nullopt;
}

void Pacer::hold(Call call, net::Runtime& loop, std::shared_ptr<void> owner) {
    const Instant now = loop.monotonic_now();
    if (now >= stalls_at_) return lift();
    const Position position = call.position;
    const std::uint64_t limit = position.is_in_large_queue ? large_.pace_limit() : outbox().pace_limit();
    // A call from another thread may arrive after its tells have left.
    if (position.bytes <= limit) return;
    if (stalls_at_ == Instant::max()) stalls_at_ = now + opening_max;

    std::shared_ptr<Calls> calls = calls_.lock();
    if (!calls) {
        if (outbox().probe(0) == Outbox::Put::Closed) return;
        calls_ = calls = std::make_shared<Calls>();
        calls->owner = std::move(owner);
        calls->loop = &loop;
        check_later(calls);
    }
    if (calls->size() >= outbox().limits().waiting_max) return;
    (position.is_in_large_queue ? calls->large : calls->small).add(std::move(call), position.bytes - limit);
}

void Pacer::allow(std::size_t bytes) {
    outbox().set_pace_limit(bytes);
    large_.set_pace_limit(bytes);
    release_allowed();
}

void Pacer::lift() {
    outbox().set_pace_limit(std::nullopt);
    large_.set_pace_limit(std::nullopt);
    release_allowed();
    if (const std::shared_ptr<Calls> calls = std::exchange(calls_, {}).lock())
        calls->loop->cancel(calls->timer);
}

void Pacer::release_allowed() {
    const std::shared_ptr<Calls> calls = calls_.lock();
    if (!calls) return;
    calls->small.release_up_to(outbox().pace_limit());
    calls->large.release_up_to(large_.pace_limit());
}

void Pacer::check_later(const std::shared_ptr<Calls>& calls) {
    net::Runtime& loop = *calls->loop;
    calls->timer = loop.schedule(loop.monotonic_now() + check_interval, [this, &loop, calls] {
        const Instant now = loop.monotonic_now();
        if (now >= stalls_at_) return lift();
        calls->small.release_due(now + check_interval);
        calls->large.release_due(now + check_interval);
        if (calls->size() == 0) return calls_.reset();
        check_later(calls);
    });
}

} // namespace muster::transport
