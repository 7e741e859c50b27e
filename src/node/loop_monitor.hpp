// SPDX-License-Identifier: Apache-2.0
#pragma once
/// LoopMonitor: samples a node's loop, its I/O loops and its workers, and reports those in trouble.
///
/// A loop becomes *full* when its load has been above `full_load` for `full_after`, and stays so until it has
/// been lower for as long. A worker or an I/O loop is *stalled* while it has not replied to its LoopProbe.
/// The monitor probes the workers. The transport probes its I/O loops, because their stall also pauses the
/// protocol. Times are counted in samples, so a pause of the whole process does not count against a loop.
#include "messaging/messaging.hpp"
#include "net/loop_meter.hpp"
#include "net/loop_probe.hpp"
#include "transport/node_interface.hpp"
#include <muster/node/daemon.hpp>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace muster {

/// Its timer runs only with workers, or while an I/O loop is stalled. The node's loop.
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

    LoopMonitor(net::Runtime& runtime, const Messaging& messaging, const DaemonConfig& config);

    /// `control` is null if the transport has none. Otherwise it lives until stop().
    void start(const transport::TransportControl* control);
    /// Resets the gauges, because the Runtime may outlive the node.
    void stop();
    /// To be called about once a second, or more often.
    void sample_loads();
    /// As NodeHooks.
    void on_stalled();
    void on_replied();

    // Any thread.
    std::vector<Status> statuses() const;
    std::vector<WorkerStatus> worker_statuses() const;

private:
    /// For how many samples in a row a loop has owed its reply, as a time.
    struct Silence {
        std::chrono::milliseconds stalled_for() const noexcept {
            return time >= stalled_after ? time : std::chrono::milliseconds{0};
        }

        std::chrono::milliseconds time{0};
        bool has_failed = false;
    };
    struct StallCodes {
        const char* stalled;
        const char* failed;
        const char* resumed;
    };
    struct Worker {
        net::LoopProbe probe;
        Silence silence;
        Duration busy{}; ///< at the last sample
        WorkerStatus status;
    };
    /// The node's loop or an I/O loop.
    struct Watched {
        std::string name;                      ///< "node", or the number of an I/O loop
        const net::LoopMeter* meter = nullptr; ///< null if the loop is not measured
        Gauge* load_percent = nullptr;         ///< null without a meter
        net::LoopTimes times{};                ///< at the last sample
        Status status{};
        Duration contradicted_for{}; ///< for how long the load has not fitted `status.is_full`
        bool is_reported_full = false;
        Instant next_warning_at = Instant::min();
        Silence silence{};
    };

    void watch(net::Runtime& loop, std::optional<std::size_t> io_loop);
    void report_fullness(Watched& loop, Instant now);
    std::string advice_for(const Watched& loop) const;
    void set_timer();
    void sample();
    void sample_worker(std::size_t number, Duration elapsed);
    void sample_io_loops();
    /// Adds one sample, and logs what changes. `fields` name the loop.
    void count_silence(Silence& silence, bool is_silent, const StallCodes& codes, LogFields fields);
    void publish();

    net::Runtime& runtime_;
    const std::chrono::milliseconds timeout_; ///< a loop that stalls for this long has failed
    const Messaging& messaging_;
    const transport::TransportControl* io_loops_ = nullptr; ///< null without I/O loops, and after stop()
    std::vector<Watched> loops_;                            ///< the node's loop first
    std::vector<Worker> workers_;
    Instant loads_sampled_at_{};
    Instant workers_sampled_at_{};
    std::optional<Instant> io_stalled_at_; ///< until all I/O loops have replied
    net::TimerId timer_ = net::TimerId::None;

    mutable std::mutex mutex_;
    std::vector<Status> statuses_;
    std::vector<WorkerStatus> worker_statuses_;
};

} // namespace muster
