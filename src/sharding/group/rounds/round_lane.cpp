// SPDX-License-Identifier: Apache-2.0
#include "round_lane.hpp"

namespace muster::sharding {
namespace {

constexpr std::chrono::seconds confirmation_timeout{60};

} // namespace

class RoundLane::Confirmation final : public detail::Completable<result<Answer>> {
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

TellResult RoundLane::send(const Tell& tell, Envelope envelope, const std::shared_ptr<SentAsk>& ask,
                           std::chrono::milliseconds timeout) {
    std::string bytes;
    const std::scoped_lock lock{mutex_};
    envelope.sequence = ++sequence_;
    envelope.append_to(bytes);
    const TellResult told = lane_.send(node_, tell, payload_of(bytes), ask, timeout);
    // An ask that is over was refused or has been answered. No drain must wait for it.
    if (told == TellResult::Queued && !(ask && ask->is_over())) last_sent_ = sequence_;
    return told;
}

std::uint64_t RoundLane::last_sent() const {
    const std::scoped_lock lock{mutex_};
    return last_sent_;
}

/// The host asks again if it is refused.
void RoundLane::send_marker() { send({}, {.shard = Envelope::marker}, nullptr, {}); }

bool RoundLane::confirm() {
    if (last_sent() == 0) return true;
    if (!confirmation_ || confirmation_->is_refused()) {
        confirmation_ = std::make_shared<Confirmation>();
        const auto ask = std::make_shared<SentAsk>(confirmation_, Instant::max());
        if (send({}, {.shard = Envelope::marker}, ask, confirmation_timeout) == TellResult::Full)
            confirmation_.reset();
    }
    return confirmation_ && confirmation_->is_over() && !confirmation_->is_refused();
}

} // namespace muster::sharding
