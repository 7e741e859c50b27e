// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ActorLoop: the worker or node loop on which some shards of one type run, and its alarms.
#include "net/runtime_gate.hpp"
#include "net/time_budget.hpp"
#include "net/timer_slot.hpp"
#include "node/node_internals.hpp"
#include <boost/asio/post.hpp>
#include <boost/intrusive/set.hpp>
#include <functional>
#include <memory>

namespace muster::sharding {

/// Rings once per ActorLoop::set(). Its destructor cancels it.
class Alarm
    : public boost::intrusive::set_base_hook<boost::intrusive::link_mode<boost::intrusive::auto_unlink>> {
public:
    /// `ring` may destroy the alarm.
    explicit Alarm(std::function<void()> ring) noexcept : ring_(std::move(ring)) {}
    Alarm(const Alarm&) = delete;
    Alarm& operator=(const Alarm&) = delete;
    ~Alarm() = default;

    bool is_set() const noexcept { return is_linked(); }
    Instant due() const noexcept { return due_; }
    void cancel() noexcept { unlink(); }
    friend bool operator<(const Alarm& a, const Alarm& b) noexcept { return a.due_ < b.due_; }

private:
    friend class ActorLoop;
    Instant due_{};
    std::function<void()> ring_;
};

/// Everything of these shards runs on the loop's thread, and not after stop(). Calls that do not come from
/// the shard group are inside calls(), so that stop() can wait for them. The stopping thread then destroys
/// the loop's entities, and calls note_entities_destroyed().
class ActorLoop : public std::enable_shared_from_this<ActorLoop> {
public:
    ActorLoop(net::Runtime& runtime, std::function<bool()> has_lease);

    // Any thread.
    /// Destroys `function` instead once the execution context is gone.
    template <class Function>
    void post(Function function) const {
        gate_->pass([&](net::Runtime&) { boost::asio::post(executor_, std::move(function)); });
    }
    /// Runs `action` inside calls(), unless the loop has stopped by then.
    void call(UniqueFunction<void()> action);
    /// For an ask or a tell of the library's own; `done` goes through call().
    NodeInternals::Asker asker(UniqueFunction<void(result<Answer>)> done);
    /// Waits for a call on another thread.
    void stop() noexcept;
    void note_entities_destroyed() noexcept { has_entities_.store(false, std::memory_order_release); }
    bool is_stopped() const noexcept { return calls_.is_closed(); }
    CallGate& calls() noexcept { return calls_; }
    const boost::asio::any_io_executor& executor() const noexcept { return executor_; }
    boost::asio::execution_context& context() const noexcept { return context_; }

    // The loop's thread.
    net::Runtime& runtime() const noexcept { return runtime_; }
    Instant now() const noexcept { return runtime_.monotonic_now(); }
    net::TimeBudget time_budget() const noexcept { return net::TimeBudget{&runtime_}; }
    bool has_lease() const { return has_lease_(); }
    /// Alarms ring in the order of their times, and wait while the node has no lease.
    void set(Alarm& alarm, Instant due);
    /// Destroys a resumption that calls() has refused, and with it the coroutine. Its turn keeps the entity
    /// alive, but its destructors must not run while the stopping thread destroys the others, so it is put
    /// off.
    void discard(UniqueFunction<void()> resumption);

private:
    void ring_due();
    void schedule(Instant due);

    net::Runtime& runtime_;
    const std::shared_ptr<RuntimeGate> gate_;
    const boost::asio::any_io_executor executor_;
    boost::asio::execution_context& context_;
    const std::function<bool()> has_lease_;
    CallGate calls_;
    std::atomic<bool> has_entities_{true};
    boost::intrusive::multiset<Alarm, boost::intrusive::constant_time_size<false>> alarms_;
    net::TimerSlot timer_;
    std::weak_ptr<void> timer_life_; ///< ends with the timer's action, so also with the Runtime
    Instant timer_due_ = Instant::max();
};

} // namespace muster::sharding
