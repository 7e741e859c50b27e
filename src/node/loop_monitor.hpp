// SPDX-License-Identifier: Apache-2.0
#pragma once
/// LoopMonitor: samples the load of a node's loop and of its I/O loops, and reports those in trouble.
///
/// A loop becomes *full* when its load has been above `full_load` for `full_after`, and stays so until it has
/// been lower for as long. An I/O loop is *stalled* while the transport waits in vain for its reply to a
/// probe. Times are counted in samples, so a pause of the whole process does not count against a loop.
#include "net/loop_meter.hpp"
#include "transport/io_loop_user.hpp"
#include <muster/node/daemon.hpp>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace muster {

/// It has no timer of its own, except during a stall, when the node's ticks pause. The node's loop.
class LoopMonitor {
public:
    using Status = ClusterDaemonHandle::LoopStatus;

    static constexpr double full_load = 0.9;
    static constexpr std::chrono::seconds full_after{10};
    /// Between two warnings that the same loop is full.
    static constexpr std::chrono::minutes warning_interval_min{1};
    static constexpr std::chrono::milliseconds sample_interval_min{500};
    /// What one sample adds towards `full_after`.
    static constexpr std::chrono::seconds sample_weight_max{2};
    /// A shorter stall is not reported.
    static constexpr std::chrono::seconds stalled_after{1};

    LoopMonitor(net::Runtime& runtime, const DaemonConfig& config) noexcept
        : runtime_(runtime), timeout_(config.worker_timeout), has_workers_(config.workers != 0) {}

    /// `io_loops` is null if the transport has none. Otherwise it lives until stop().
    void start(const transport::IoLoopControl* io_loops);
    /// Resets the gauges, because the Runtime may outlive the node.
    void stop();
    /// To be called about once a second, or more often.
    void sample();
    /// As IoLoopUser.
    void on_stalled();
    void on_replied();

    /// Any thread.
    std::vector<Status> statuses() const;

private:
    struct Watched {
        std::string name;                      ///< "node", or the number of an I/O loop
        const net::LoopMeter* meter = nullptr; ///< null if the loop is not measured
        Gauge* load_percent = nullptr;         ///< null without a meter
        net::LoopTimes times{};                ///< at the last sample
        Status status{};
        Duration contradicted_for{}; ///< for how long the load has not fitted `status.is_full`
        bool is_reported_full = false;
        Instant next_warning_at = Instant::min();
        std::chrono::milliseconds silent_for{0}; ///< unlike `status.stalled_for`, also below `stalled_after`
    };

    void watch(net::Runtime& loop, std::optional<std::size_t> io_loop);
    void report_fullness(Watched& loop, Instant now);
    std::string advice_for(const Watched& loop) const;
    void sample_stall();
    void set_silence(Watched& loop, std::chrono::milliseconds silent_for);
    void publish();

    net::Runtime& runtime_;
    const std::chrono::milliseconds timeout_; ///< an I/O loop that stalls for this long has failed
    const bool has_workers_;
    const transport::IoLoopControl* io_loops_ = nullptr; ///< null after stop()
    std::vector<Watched> loops_;                         ///< the node's loop first
    Instant sampled_at_{};
    net::TimerId stall_timer_ = net::TimerId::None; ///< set during a stall

    mutable std::mutex mutex_;
    std::vector<Status> statuses_;
};

} // namespace muster
