// SPDX-License-Identifier: Apache-2.0
#pragma once
/// WorkerMonitor: samples the load of a node's workers, and notices one that is stuck.
#include "delivery_port.hpp"
#include <memory>
#include <muster/node/daemon.hpp>
#include <mutex>
#include <vector>

namespace muster {

/// It posts a probe to each worker, and counts the samples until the probe has run. So a stall of the whole
/// process does not count against a worker.
class WorkerMonitor : public std::enable_shared_from_this<WorkerMonitor> {
public:
    static constexpr std::chrono::milliseconds sample_interval{500};
    /// From here on a worker counts as stuck.
    static constexpr std::chrono::seconds stuck_after{1};

    WorkerMonitor(net::Runtime& runtime, std::shared_ptr<Delivery::Port> port,
                  std::chrono::milliseconds timeout);

    /// Samples until the node stops. The Runtime's thread.
    void start();
    /// Any thread.
    std::vector<WorkerStatus> statuses() const;

private:
    struct Watched {
        std::shared_ptr<std::atomic<bool>> is_probing = std::make_shared<std::atomic<bool>>(false);
        std::chrono::milliseconds probed_for{0};
        Duration busy{};
    };

    void sample();
    WorkerStatus sample(std::size_t worker, Duration elapsed);
    void log_change(std::size_t worker, const WorkerStatus& before, const WorkerStatus& now);

    net::Runtime& runtime_;
    const std::shared_ptr<Delivery::Port> port_;
    const std::chrono::milliseconds timeout_;
    std::vector<Watched> watched_;
    Instant sampled_at_{};

    mutable std::mutex mutex_;
    std::vector<WorkerStatus> statuses_;
};

} // namespace muster
