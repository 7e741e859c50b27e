// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Cores that simulated processes share, and that their own traffic uses up (muster-sim.md, Fleets).
#include <map>
#include <muster/sim/runtime.hpp>
#include <utility>

namespace muster::sim {

/// A round-robin scheduler. A process waits for the busy ones before it, and again after each time
/// slice. So all together do no more than the cores can, and a busy one gets no more than its share.
class SharedCpu {
public:
    static constexpr Duration time_slice = std::chrono::milliseconds{3};

    /// The state of one process, or of one of its I/O loops.
    struct Account {
        HostId host{};
        std::size_t thread = 0;              ///< 0: the main loop; else 1 + the index of the I/O loop
        Duration unpaid{};                   ///< work that has arrived since its last turn
        Duration slice_left{};               ///< 0: it needs a core again
        Duration wait{};                     ///< for a core, as of the start of its turn
        Instant busy_until = Instant::min(); ///< a turn that begins by then still has the core
    };

    /// A small data segment costs its sender and its receiver `segment_cost` each.
    SharedCpu(std::size_t cores, Duration segment_cost) noexcept;

    /// The work at one end of a segment, without a slowdown.
    Duration cost_of(const Segment& segment) const;
    /// The work of a node on a new membership state with this many members and reachability records.
    Duration cost_of_state(std::size_t entries) const noexcept;
    /// Work that this machine does before `until` takes `factor` times as long. The time at which the work
    /// has arrived, or at which its turn has begun, does not matter.
    void set_slowdown(HostId host, std::int64_t factor, Instant until = Instant::max()) {
        slowdowns_[host] = {factor, until};
    }

    /// Each returns the time for which the process is occupied, waits included.
    Duration begin_turn(Account& account, Instant now);
    Duration send(Account& account, const Segment& segment, Instant now);

    /// What the processes have sent. Connections and large segments count by their cost, or else cores that
    /// they fill would look idle.
    std::uint64_t segments() const noexcept { return segments_; }

private:
    struct Slowdown {
        std::int64_t factor = 1;
        Instant until = Instant::min();
    };

    Duration run(Account& account, Duration work, Instant now);

    std::int64_t cores_;
    Duration segment_cost_;
    std::map<HostId, Slowdown> slowdowns_;
    /// Of the threads that run or wait for a core.
    std::map<std::pair<HostId, std::size_t>, Instant> busy_until_;
    Instant idle_at_ = Instant::min(); ///< when the cores have done all work so far
    std::uint64_t segments_ = 0;
};

/// From now on the main loop and the I/O loops of `process`, which a Network has made, run on `cpu`. That
/// must outlive it.
void run_on(SharedCpu& cpu, Runtime& process);
/// The next turn of `process`, which runs on a SharedCpu, pays for work that no segment stands for.
void charge_cpu(Runtime& process, Duration work);

} // namespace muster::sim
