// SPDX-License-Identifier: Apache-2.0
#include "proxy_faults.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <muster/sim/world/checker.hpp>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;
using Kind = Fault::Kind;

/// This long after any other fault a proxy alone is to blame.
constexpr Duration undisturbed_min = 20s;
constexpr Duration refused_for = 1s;

} // namespace

ProxyFaults::ProxyFaults(World& world, const Scenario& scenario, const Supervisor& supervisor)
    : world_(world), s_(scenario), supervisor_(supervisor) {
    for (const Fault& fault : s_.faults)
        for (const std::size_t node : fault.nodes)
            if (fault.kind == Kind::ProxyRestart && node < world_.size())
                world_.network().set_proxy(world_.host(node), Proxy::Transparent);
}

void ProxyFaults::meet(const Fault& m) {
    const Duration since_disturbed = world_.now() - std::exchange(disturbed_at_, world_.now());
    ++begun_;
    if (m.kind == Kind::ProxyRestart || m.kind == Kind::ProxyStall) break_proxies(m, since_disturbed);
}

void ProxyFaults::calm() {
    is_calm_ = true;
    for (const auto& [node, broken] : std::exchange(proxies_, {})) world_.set_proxy(node, Proxy::Transparent);
}

void ProxyFaults::break_proxies(const Fault& m, Duration since_disturbed) {
    const bool alone = since_disturbed >= undisturbed_min && !supervisor_.has_planned_starts() &&
                       proxies_.empty() && world_.agreed();
    for (const std::size_t n : m.nodes) proxies_[n].push_back(&m);
    for (const std::size_t n : m.nodes) set_proxy(n);
    if (alone && !s_.corrupts()) expect_no_blame(m);
    world_.after(m.length, [this, &m] {
        disturbed_at_ = world_.now();
        for (const std::size_t n : m.nodes) {
            const auto found = proxies_.find(n);
            if (found == proxies_.end() || std::erase(found->second, &m) == 0) continue;
            if (found->second.empty()) proxies_.erase(found);
            set_proxy(n);
        }
    });
}

void ProxyFaults::set_proxy(std::size_t node) {
    const auto found = proxies_.find(node);
    Proxy proxy = Proxy::Transparent;
    if (found != proxies_.end())
        for (const Fault* m : found->second)
            proxy = std::max(proxy, m->kind == Kind::ProxyStall ? Proxy::Swallows : Proxy::Refuses);
    world_.set_proxy(node, proxy);
}

void ProxyFaults::expect_no_blame(const Fault& m) {
    const FailureDetectorSettings detector = *FailureDetectorSettings::preset(s_.detection);
    // Mutual monitoring counts from a neighbour's last word, which may be an interval old by then.
    const Duration noticed_after = (detector.alone_after - detector.heartbeat_interval) * 3 / 4;
    world_.after(std::min({m.length, refused_for, noticed_after}), [this, &m, begun = begun_] {
        if (begun != begun_ || is_calm_) return; // another fault happened
        for (const std::size_t n : m.nodes) {
            if (!world_[n].running()) continue;
            const auto snapshot = world_[n].snapshot();
            const Gossip& gossip = snapshot.state->latest();
            const auto votes_here = [&](const Member& other) {
                return other.is_voting() && other.data_center() == snapshot.state->self_data_center;
            };
            // It takes two other voters to tell whose fault it is (protocol.md §24.1).
            if (std::ranges::count_if(snapshot.members(), votes_here) < 3) continue;
            const auto blamed = gossip.reachability().all_unreachable_from(snapshot.self());
            if (!blamed.empty())
                world_.checker().report("blamed-for-own-fault", fmt::format("node {} marks {} unreachable", n,
                                                                            blamed.front().to_string()));
        }
    });
}

} // namespace muster::sim
