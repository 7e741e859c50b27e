// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Serves the management ports from the end of one node until run_service() has started the next.
#include <atomic>
#include <muster/config/config.hpp>
#include <muster/management/server.hpp>

namespace muster::config {

/// It has a thread of its own, because the application's destructors may block.
class InterimManagement {
public:
    /// Serves the routes of the stopped `node`, which outlives this object. /ready fails, and /alive passes
    /// for `alive_for`. /metrics goes on showing `restarts`, since Prometheus takes a drop for a new process.
    /// Errors: those of make_runtime() and ManagementServer::start().
    static result<std::unique_ptr<InterimManagement>> start(net::RuntimeOptions runtime,
                                                            management::ManagementOptions options,
                                                            ClusterDaemonHandle& node, Duration alive_for,
                                                            std::uint64_t restarts);
    /// /alive passes for this long from now on.
    void keep_alive_for(Duration time) noexcept;

private:
    std::atomic<Instant> alive_until_{};
    std::unique_ptr<net::Runtime> runtime_;
    std::optional<management::ManagementServer> server_;
};

} // namespace muster::config
