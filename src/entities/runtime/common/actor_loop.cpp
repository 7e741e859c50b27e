// SPDX-License-Identifier: Apache-2.0
#include "actor_loop.hpp"

#include "callback_asker.hpp"
#include <utility>

namespace muster::sharding {
namespace {

constexpr std::chrono::milliseconds lease_poll_interval{20};
constexpr std::chrono::milliseconds discard_poll_interval{1};

} // namespace

ActorLoop::ActorLoop(net::Runtime& runtime, std::function<bool()> has_lease)
    : runtime_(runtime), gate_(context_gate(runtime)), executor_(runtime.executor()),
      context_(boost::asio::query(executor_, boost::asio::execution::context)),
      has_lease_(std::move(has_lease)) {}

void ActorLoop::call(UniqueFunction<void()> action) {
    post([loop = shared_from_this(), action = std::move(action)]() mutable { loop->calls_.pass(action); });
}

NodeInternals::Asker ActorLoop::asker(UniqueFunction<void(result<Answer>)> done) {
    return callback_asker([loop = shared_from_this(), done = std::move(done)](result<Answer> answer) mutable {
        loop->call(
            [done = std::move(done), answer = std::move(answer)]() mutable { done(std::move(answer)); });
    });
}

void ActorLoop::stop() noexcept {
    calls_.close();
    post([loop = shared_from_this()] {
        if (!loop->timer_life_.expired()) loop->timer_.cancel(loop->runtime_);
    });
}

void ActorLoop::set(Alarm& alarm, Instant due) {
    alarm.cancel();
    alarm.due_ = due;
    alarms_.insert(alarms_.end(), alarm);
    if (due < timer_due_ && !is_stopped()) schedule(due);
}

void ActorLoop::discard(UniqueFunction<void()> resumption) {
    if (!has_entities_.load(std::memory_order_acquire)) return;
    runtime_.schedule(now() + discard_poll_interval,
                      [loop = shared_from_this(), kept = std::move(resumption)]() mutable {
                          loop->discard(std::move(kept));
                      });
}

void ActorLoop::schedule(Instant due) {
    timer_due_ = due;
    const auto life = std::make_shared<bool>();
    timer_life_ = life;
    timer_.set(runtime_, due, weak_from_this(), [life](ActorLoop& loop) { loop.ring_due(); });
}

void ActorLoop::ring_due() {
    const GateGuard guard{calls_};
    if (!guard) return;
    timer_due_ = Instant::min(); // no set() schedules meanwhile
    const Instant start = now();
    for (auto budget = time_budget(); !is_stopped() && !alarms_.empty() && alarms_.begin()->due_ <= start;) {
        if (!has_lease()) return schedule(start + lease_poll_interval);
        if (budget.is_over()) break;
        Alarm& alarm = *alarms_.begin();
        alarm.cancel();
        const auto ring = alarm.ring_;
        ring();
    }
    timer_due_ = Instant::max();
    // Not in the past, so that the loop does its I/O in between.
    if (!is_stopped() && !alarms_.empty()) schedule(std::max(alarms_.begin()->due_, now() + Duration{1}));
}

} // namespace muster::sharding
