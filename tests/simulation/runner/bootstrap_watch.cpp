// SPDX-License-Identifier: Apache-2.0
#include "bootstrap_watch.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <muster/sim/world/checker.hpp>

namespace muster::sim {
namespace {

/// From the last pod or link.
constexpr Duration bootstrap_within = std::chrono::seconds(5);
/// The first lookup of a new pod, one under way, and the one between the two rounds of commits.
constexpr int lookups_per_bootstrap = 3;

} // namespace

void BootstrapWatch::check() {
    std::uint64_t starts = 0;
    for (std::size_t node = 0; node < world_.size(); ++node) starts += world_[node].lives;
    if (std::exchange(starts_, starts) != starts || !is_bootstrap_due()) due_since_ = world_.now();

    const Duration waited = world_.now() - due_since_;
    if (waited > time_allowed())
        world_.checker().report(
            "no-bootstrap", fmt::format("all listed pods have run and been connected for {} ms, and none is "
                                        "a member",
                                        waited / std::chrono::milliseconds(1)));
}

bool BootstrapWatch::is_bootstrap_due() const {
    if (!world_.links().is_healthy() || may_dial_fail()) return false;
    bool is_any_wanted = false;
    for (std::size_t node = 0; node < world_.size(); ++node) {
        if (!pods_.is_listed(node)) continue;
        const World::Node& pod = world_[node];
        if (!pod.running() || pod.is_frozen() || world_.network().proxy(pod.host) != Proxy::Transparent)
            return false;
        const DaemonSnapshot snapshot = pod.snapshot();
        if (snapshot.joined || snapshot.shutdown_reason) return false;
        is_any_wanted = true;
    }
    // A terminating pod takes no part in a bootstrap, and holds it until it has gone.
    return is_any_wanted && std::ranges::none_of(pods_.listing(), &DiscoveredNode::is_terminating);
}

/// The links do not show these faults.
bool BootstrapWatch::may_dial_fail() const {
    if (world_.elapsed() >= s_.fault_time) return false;
    return s_.discovery.value().failed_permille != 0 ||
           std::ranges::any_of(s_.faults, [this](const Fault& fault) {
               using enum Fault::Kind;
               const bool has_begun = world_.elapsed() >= fault.at;
               if (fault.kind == StaleDns || fault.kind == Expiry) return has_begun;
               return (fault.kind == DnsOutage || fault.kind == NoNewConnections ||
                       fault.kind == NoDescriptors || fault.kind == Foreign) &&
                      has_begun && world_.elapsed() < fault.at + fault.length;
           });
}

Duration BootstrapWatch::time_allowed() const {
    return bootstrap_within + lookups_per_bootstrap * s_.discovery.value().delay_max;
}

} // namespace muster::sim
