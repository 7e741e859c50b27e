// SPDX-License-Identifier: Apache-2.0
/// A StatefulSet creates each pod once the one before it is ready, unless its podManagementPolicy is
/// Parallel. A first pod that needs others to become Up then waits for ever, and nothing in Kubernetes says
/// why.
#include "daemon_impl.hpp"
#include <algorithm>
#include <cstdlib>
#include <muster/node/discovery.hpp>
#include <string>

namespace muster {
namespace {

constexpr const char* ordered_start_advice = "if this pod belongs to a StatefulSet, set podManagementPolicy: "
                                             "Parallel, or the next pod starts only once "
                                             "this one is ready";

} // namespace

bool ClusterDaemonHandle::Daemon::is_lone_pod() const {
    // A simulated run must not depend on the machine that runs it.
    if (std::getenv("KUBERNETES_SERVICE_HOST") == nullptr || runtime_.backend() == "sim") return false;
    return !was_reached_ && core_.settings().voting && core_.settings().bootstrap;
}

void ClusterDaemonHandle::Daemon::advise_on_ordered_start(JoinWait& wait) {
    const bool waits_for_nodes =
        (wait.cause == JoinWaitCause::Nodes || wait.cause == JoinWaitCause::TooFewNodes) &&
        std::ranges::all_of(wait.nodes, [](const auto& node) { return node.is_silent; });
    // The Kubernetes API lists only pods that exist.
    const bool are_all_started = core_.settings().bootstrap_expect_all && config_.discovery &&
                                 config_.discovery->node_coverage() == DiscoveryCoverage::CompleteAndCurrent;
    if (!waits_for_nodes || are_all_started || !is_lone_pod()) return;
    wait.advice = ordered_start_advice + (wait.advice.empty() ? "" : "; otherwise, " + wait.advice);
    report_ordered_start();
}

void ClusterDaemonHandle::Daemon::check_lone_member() {
    if (!core_.is_joined() || was_reached_) return;
    const auto members = core_.state()->latest().members();
    if (members.size() == 1 && members.begin()->status() == MemberStatus::Joining && is_lone_pod())
        report_ordered_start();
}

void ClusterDaemonHandle::Daemon::report_ordered_start() {
    const Instant now = runtime_.monotonic_now();
    if (!lone_pod_report_at_) lone_pod_report_at_ = now + core_.settings().seed_node_timeout;
    if (now < *lone_pod_report_at_) return;
    lone_pod_report_at_ = Instant::max();
    runtime_.log().warning(
        "node.pod.alone", {},
        {{"reason", "this pod is not ready without other nodes, and none has contacted it"},
         {"advice", ordered_start_advice}});
}

} // namespace muster
