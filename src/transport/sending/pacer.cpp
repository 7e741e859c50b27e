// SPDX-License-Identifier: Apache-2.0
#include "pacer.hpp"

#include <deque>

namespace muster::transport {

struct Pacer::Calls {
    struct Call {
        HeldCall held;
        std::uint64_t position = 0;
        Instant deadline;
    };
    /// In the order of the calls, in which they also complete.
    using Line = std::deque<Call>;

    std::size_t size() const noexcept { return small.size() + large.size(); }
    static void release_up_to(Line& line, std::uint64_t limit) {
        while (!line.empty() && line.front().position <= limit) line.pop_front();
    }
    static void release_due(Line& line, Instant time) {
        for (Call& call : line)
            if (call.deadline < time) call.held.reset();
        std::erase_if(line, [](const Call& call) { return !call.held; });
    }

    std::shared_ptr<void> owner;
    net::Runtime* loop = nullptr;
    net::TimerId timer{};
    Line small;
    Line large;
};

std::optional<Pacer::Position> Pacer::backlog_before(std::string_view recipient) const {
    if (const auto end = large_.backlog_before(recipient)) return Position{*end, true};
    if (outbox().is_beyond_pace_limit()) return Position{outbox().progress().accepted, false};
    return std::nullopt;
}

void Pacer::hold(HeldCall call, Position position, Instant deadline, net::Runtime& loop,
                 std::shared_ptr<void> owner) {
    const Instant now = loop.monotonic_now();
    if (now >= stalls_at_) return lift();
    // A call from another thread may arrive after its tells have left.
    if (position.bytes <= (position.is_in_large_queue ? large_.pace_limit() : outbox().pace_limit())) return;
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
    (position.is_in_large_queue ? calls->large : calls->small)
        .push_back({std::move(call), position.bytes, deadline});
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
    Calls::release_up_to(calls->small, outbox().pace_limit());
    Calls::release_up_to(calls->large, large_.pace_limit());
}

void Pacer::check_later(const std::shared_ptr<Calls>& calls) {
    net::Runtime& loop = *calls->loop;
    calls->timer = loop.schedule(loop.monotonic_now() + check_interval, [this, &loop, calls] {
        const Instant now = loop.monotonic_now();
        if (now >= stalls_at_) return lift();
        Calls::release_due(calls->small, now + check_interval);
        Calls::release_due(calls->large, now + check_interval);
        if (calls->size() == 0) return calls_.reset();
        check_later(calls);
    });
}

} // namespace muster::transport
