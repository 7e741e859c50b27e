// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Spreads the requests of a vote over loop iterations (internals/time-budgets.md). A leader that asks
/// hundreds of members at once also gets their replies at once, and on a busy machine misses its heartbeats.
#include <deque>
#include <muster/cluster/core/core.hpp>

namespace muster {

class VotePacer {
public:
    static constexpr std::size_t batch_max = 32;
    static constexpr Duration interval = std::chrono::milliseconds{1};
    /// Further requests are sent at once.
    static constexpr std::size_t waiting_max = 4096;

    /// True: `send` was moved into the queue.
    bool defer(effect::Send& send, Instant now) {
        const auto* const request = std::get_if<VoteRequest>(&send.message);
        if (request == nullptr || request->phase == VotePhase::Stop || waiting_.size() == waiting_max)
            return false;
        if (waiting_.empty() && take_turn(now)) return false;
        waiting_.push_back(std::move(send));
        return true;
    }
    /// Nothing if no request waits, or the batch is full.
    std::optional<effect::Send> next(Instant now) {
        if (waiting_.empty() || !take_turn(now)) return std::nullopt;
        effect::Send send = std::move(waiting_.front());
        waiting_.pop_front();
        return send;
    }
    /// Instant::max() if no request waits.
    Instant due() const noexcept { return waiting_.empty() ? Instant::max() : batch_ends_; }

private:
    bool take_turn(Instant now) noexcept {
        if (now >= batch_ends_) {
            batch_ends_ = now + interval;
            sent_ = 0;
        }
        return sent_++ < batch_max;
    }

    std::deque<effect::Send> waiting_;
    Instant batch_ends_ = Instant::min();
    std::size_t sent_ = 0;
};

} // namespace muster
