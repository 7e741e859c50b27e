// SPDX-License-Identifier: Apache-2.0
#include "healthy_majority.hpp"

#include "../promises.hpp"
#include "excuses.hpp"
#include <algorithm>
#include <muster/cluster/sbr/settings.hpp>

namespace muster::sim {
namespace {

/// A returning member needs its connections back, and the others must withdraw their records.
constexpr Duration return_headroom = std::chrono::seconds(5);

bool counts_by_electorate(const Scenario& s) {
    return s.strategy == "keep-majority" && s.role.empty() && s.unstable_guard;
}

bool is_tolerated_stall(const Scenario& s, const Fault& fault) {
    if (s.failover_after != Duration{} || s.stable_after < SbrSettings{}.stable_after) return false;
    if (fault.kind == Fault::Kind::Stutter) return Duration{fault.amount} <= tolerated_stutter;
    // An Overload also charges for the messages of workloads, which can fill the thread.
    const bool is_idle =
        !s.bank && !s.feed && s.shards == 0 && !s.metadata_updates && s.tells_per_second == 0;
    return fault.kind == Fault::Kind::Overload && is_idle &&
           Duration{fault.amount} <= tolerated_broadcast_time / static_cast<std::int64_t>(s.nodes);
}

} // namespace

void HealthyMajority::meet(const Fault& fault) {
    using enum Fault::Kind;
    if (world_.now() >= calm_from_)
        unrest_ = {.began = world_.now(), .is_majority_left = counts_by_electorate(s_)};
    const Duration lasts =
        fault.kind == Rollout ? (fault.length + s_.stable_after) * std::ssize(fault.nodes) : fault.length;
    calm_from_ = std::max(calm_from_, world_.now() + lasts + recovery_time(s_));

    if (fault.kind == Start || fault.kind == Reset || is_tolerated_stall(s_, fault)) return;
    // Such a cut may cost members of both groups, so nobody knows what a further fault leaves.
    if (unrest_.has_bridged_cut) unrest_.is_majority_left = false;

    if (std::exchange(unrest_.has_only_stalls, false) && is_bridged_cut(fault)) {
        unrest_.has_bridged_cut = true;
        unrest_.interrupted.insert(fault.nodes.begin(), fault.nodes.end());
        unrest_.interrupted.insert(fault.others.begin(), fault.others.end());
    } else if (ends_process(fault)) {
        for (const std::size_t node : fault.nodes) unrest_.ended.insert(incarnation_on(node));
    } else if ((fault.kind == Pause || fault.kind == Partition) && fault.others.empty()) {
        (is_brief(fault) ? unrest_.interrupted : unrest_.impaired)
            .insert(fault.nodes.begin(), fault.nodes.end());
    } else {
        unrest_.is_majority_left = false; // only Excuses can tell whom such a fault costs
    }

    unrest_.healthy.clear();
    for (std::size_t center = 0; center < s_.data_centers; ++center)
        if (!count_majority(center)) unrest_.is_majority_left = false;
}

bool HealthyMajority::spares(std::size_t node) const {
    return unrest_.is_majority_left && unrest_.healthy.contains(incarnation_on(node)) &&
           !unrest_.interrupted.contains(node);
}

bool HealthyMajority::reaches_quorum(std::size_t node) const {
    return unrest_.is_majority_left && unrest_.has_bridged_cut &&
           unrest_.healthy.contains(incarnation_on(node));
}

bool HealthyMajority::is_bridged_cut(const Fault& fault) const {
    if (fault.kind != Fault::Kind::Partition || fault.others.empty() || s_.data_centers > 1) return false;
    const std::size_t larger = std::max(fault.nodes.size(), fault.others.size());
    return fault.nodes.size() + fault.others.size() + larger <= world_.running().size();
}

bool HealthyMajority::is_brief(const Fault& outage) const {
    return outage.length <= spared_by_early_verdicts(s_) &&
           world_.now() + outage.length + return_headroom <= unrest_.began + s_.stable_after;
}

bool HealthyMajority::is_healthy(std::size_t node) const {
    const DaemonSnapshot snapshot = world_[node].snapshot();
    return snapshot.self_status() == MemberStatus::Up && !snapshot.shutdown_reason &&
           !unrest_.ended.contains(incarnation_on(node)) && !unrest_.impaired.contains(node);
}

/// Every replica counts that runs, or that any running node has as a member. It counts once, because a
/// replacement takes the vote of its dead predecessor.
bool HealthyMajority::count_majority(std::size_t center) {
    std::set<std::size_t> counted;
    std::size_t healthy = 0;
    for (const std::size_t node : world_.running()) {
        if (center_of(node) != center) continue;
        counted.insert(replicas_.replica_on(node));
        const DaemonSnapshot snapshot = world_[node].snapshot();
        for (const Member& member : snapshot.members())
            if (const std::size_t host = world_.find(member.address()).value(); center_of(host) == center)
                counted.insert(replicas_.replica_on(host));

        if (!is_healthy(node)) continue;
        unrest_.healthy.insert(incarnation_on(node));
        ++healthy;
    }
    return 2 * healthy > counted.size();
}

} // namespace muster::sim
