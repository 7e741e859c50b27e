// SPDX-License-Identifier: Apache-2.0
#pragma once
/// One simulated process: a loop that runs when the Fabric gives it a turn.
#include "fabric.hpp"
#include "leak_counter.hpp"
#include "net/loop_context.hpp"
#include "net/loop_loan.hpp"
#include "net/loop_meter.hpp"
#include "net/waiter.hpp"
#include "net/worker_loops.hpp"
#include "shared_cpu.hpp"
#include <optional>

namespace muster::sim {

/// A net::LoopContext whose turns the Fabric calls. Between turns it counts as asleep, so every outside event
/// (a segment, a timer, a post) asks for a turn.
class Process final : public net::LoopContext, public net::LoopMeter {
public:
    Process(Fabric& fabric, HostId host, std::shared_ptr<ProcessLeakCounter> leak_counter);
    ~Process() override;

    Fabric& fabric() noexcept { return fabric_; }
    HostId host() const noexcept { return host_; }
    std::uint64_t number() const noexcept { return number_; }
    /// Whose loop this is; null while that is being made.
    Runtime* runtime() const noexcept { return runtime_; }
    void set_runtime(Runtime& runtime) noexcept { runtime_ = &runtime; }
    net::ParkingLot& parking_lot() noexcept { return *parking_lot_; }
    const boost::asio::any_io_executor& executor() const noexcept { return executor_; }
    const std::shared_ptr<ProcessLeakCounter>& leak_counter() const noexcept { return leak_counter_; }

    /// One turn: what is due and ready.
    void turn();
    /// Turns until nothing is ready; false when that does not come to an end.
    bool settle();
    /// Whether something was posted since its last turn, which had left nothing ready.
    bool is_woken() const noexcept { return is_woken_; }
    /// Asks for a turn, so that a timer set from outside a turn is noticed.
    void timer_set();
    /// Destroys coroutines, timers and queued work. It takes no further turn.
    void halt() noexcept;
    /// The same, and destroys its Asio services.
    void terminate() noexcept;
    /// Runtime::spend().
    void spend(Duration cost) noexcept;
    /// From now on its segments cost time on `cpu`. `thread`: as in SharedCpu::Account.
    void run_on(SharedCpu& cpu, std::size_t thread) noexcept {
        cpu_ = &cpu;
        account_.thread = thread;
    }
    SharedCpu* cpu() const noexcept { return cpu_; }
    /// A handler sends `segment`.
    void pay_for(const Segment& segment);
    /// `segment` has arrived. The next turn pays for it.
    void owe_for(const Segment& segment);
    void owe(Duration work) noexcept { account_.unpaid += work; }
    /// How far the time spent by handlers has put this process ahead of the world.
    Duration busy_for() const noexcept {
        return busy_until_ > fabric_.now() ? busy_until_ - fabric_.now() : Duration::zero();
    }

    Instant now() const noexcept override { return to_local(fabric_.now() + busy_for()); }
    /// Its work is the time that it has spent.
    net::LoopTimes times(Instant local) const override;
    /// When this process's clock shows `local`.
    Instant to_world(Instant local) const noexcept;
    WallTime wall_now() const noexcept {
        return fabric_.wall_at(fabric_.now() + busy_for()) + clock_.wall_offset;
    }
    void set_clock(Clock clock) noexcept;
    /// Makes this a further loop of `parent`'s process, with its clock as it is now. For an I/O loop,
    /// `worker` is the default value.
    void follow(const Process& parent, net::CurrentWorker worker) noexcept;
    void pause() noexcept { paused_ = true; }
    void resume();
    bool paused() const noexcept { return paused_; }
    void measure(Histogram& lateness) noexcept { measure_lateness(lateness); }

private:
    friend class Fabric;
    void poll(Instant) override {}
    void wake() noexcept override {
        is_woken_ = true;
        fabric_.make_runnable(*this);
    }

    /// If the process is busy, schedules its next turn for later and returns true.
    bool defer_turn();
    void sleep();
    void arm(Instant local);
    void disarm() noexcept;
    Instant to_local(Instant world) const noexcept;

    Fabric& fabric_;
    HostId host_;
    std::uint64_t number_ = 0;
    Runtime* runtime_ = nullptr;
    net::CurrentWorker worker_;
    std::shared_ptr<ProcessLeakCounter> leak_counter_;
    boost::asio::any_io_executor executor_;
    net::ParkingLot* parking_lot_;
    std::optional<net::LoopLoan::StandingOffer> offer_; ///< to workers, until the loop ends
    Clock clock_;
    Random lateness_{0};
    Instant world_base_; ///< when clock_ was set, by both clocks
    Instant local_base_;
    net::TimerId timer_ = net::TimerId::None;
    Instant armed_ = Instant::max();
    Instant busy_until_ = Instant::min(); ///< by the world's clock
    Duration spent_{};                    ///< in all, up to busy_until_
    net::TimerId deferred_turn_ = net::TimerId::None;
    SharedCpu* cpu_ = nullptr; ///< null: segments cost nothing
    SharedCpu::Account account_{.host = host_};
    bool asleep_ = false;
    bool is_woken_ = false;
    bool paused_ = false;
    bool queued_ = false;    ///< in the Fabric's runnable_
    bool may_borrow_ = true; ///< a worker's allowance (LoopLoan::allow_one) between its turns
};

} // namespace muster::sim
