// SPDX-License-Identifier: Apache-2.0
#pragma once
/// /alive, /ready and /startup: what a supervisor asks (operations.md, Probes). Runtime's thread.
#include "router.hpp"
#include <muster/management/options.hpp>
#include <muster/net/runtime.hpp>
#include <muster/node/daemon.hpp>

namespace muster::management {

/// Judges this node by what it knows itself: nobody else's failure makes it restart.
class Probes : public std::enable_shared_from_this<Probes> {
public:
    /// `daemon` outlives the probes.
    Probes(net::Runtime& runtime, ClusterDaemonHandle& daemon, const ManagementOptions& options);

    /// Watches the quorum, and holds coordinated shutdown back for the drain time.
    void start();
    /// Adds the three routes. `shows_names` says who may see which checks fail.
    void add_to(Router& router, std::function<bool(const Request&)> shows_names);
    /// Gives the response of /alive, with the names of the checks that fail.
    void check_alive(Responder answer);

private:
    class Quorum;
    struct Verdict;
    using Shows = std::function<bool(const Request&)>;

    std::vector<std::string> not_alive() const;
    std::vector<std::string> not_ready() const;
    std::vector<std::string> not_started();
    /// Answers when every check has, or after a second.
    void decide(std::vector<std::string> failing, const std::vector<HealthCheck>& checks, bool shows,
                Responder answer);

    net::Runtime& runtime_;
    ClusterDaemonHandle& daemon_;
    std::chrono::milliseconds drain_;
    bool ready_needs_quorum_;
    bool alive_when_stopped_;
    std::vector<HealthCheck> alive_checks_;
    std::vector<HealthCheck> ready_checks_;
    std::shared_ptr<Quorum> quorum_;
    bool has_started_ = false;
};

} // namespace muster::management
