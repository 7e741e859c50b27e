// SPDX-License-Identifier: Apache-2.0
#include "reads.hpp"
#include "waiter.hpp"
#include <boost/asio/this_coro.hpp>
#include <muster/net/task_group.hpp>

namespace muster::net {

namespace asio = boost::asio;

struct Notifier::State {
    explicit State(Runtime& r) : runtime(r) {}

    Runtime& runtime;
    ParkingLot* parking_lot = nullptr; ///< from the first wait on
    Waiter<void> waiter;
    bool notified = false;
    /// A notified waiter is already queued: it will see everything that happens until it runs.
    bool resuming = false;
    bool closed = false;
};

Notifier::Notifier(Runtime& runtime) : state_(std::make_shared<State>(runtime)) {}

Notifier::~Notifier() {
    state_->closed = true;
    state_->waiter.complete(Error{Errc::closed, "notifier", {}, {}});
}

void Notifier::notify() noexcept {
    State& state = *state_;
    if (state.resuming) return;
    const WakingReader waking;
    if (state.waiter.complete({}))
        state.resuming = true;
    else
        state.notified = true;
}

Task<result<void>> Notifier::wait() { return wait_until(Instant::max()); }

Task<result<void>> Notifier::wait_until(Instant deadline) {
    const std::shared_ptr<State> state = state_; // the Notifier may die while we wait
    Runtime& runtime = state->runtime;
    const auto cancellation = co_await asio::this_coro::cancellation_state;
    const auto is_cancelled = [&] { return cancellation.cancelled() != asio::cancellation_type::none; };
    const bool throws_if_cancelled = co_await asio::this_coro::throw_if_cancelled();
    const bool may_be_operand = throws_if_cancelled && cancellation.slot().is_connected();
    if (may_be_operand) {
        ++started_reads();
        if (state->notified && !is_cancelled()) co_await suspend_before_read();
    }
    if (is_cancelled()) co_return Error{Errc::cancelled, "notifier", {}, {}};
    if (std::exchange(state->notified, false)) co_return result<void>{};

    TimerId id = TimerId::None;
    if (deadline != Instant::max()) {
        if (deadline <= runtime.monotonic_now()) co_return Error{Errc::timed_out, "notifier", {}, {}};
        auto expire = [&waiter = state->waiter] {
            waiter.complete(Error{Errc::timed_out, "notifier", {}, {}});
        };
        id = runtime.schedule(deadline, std::move(expire));
    }
    const TimerGuard timer{runtime, id};
    if (!state->parking_lot) state->parking_lot = &ParkingLot::of(runtime.executor());
    auto wait = state->waiter.async_wait(*state->parking_lot, runtime.executor(), Cancellable::Yes,
                                         "notifier", asio::deferred);
    auto outcome = co_await std::move(wait);
    state->resuming = false;
    if (outcome && may_be_operand && is_cancelled()) {
        if (!state->closed) notify(); // for the next wait
        co_return Error{Errc::cancelled, "notifier", {}, {}};
    }
    co_return outcome;
}

} // namespace muster::net
