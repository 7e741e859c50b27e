// SPDX-License-Identifier: Apache-2.0
// There is one cluster: one side survives a decision, losers stop in time, and a second cluster yields.
#include "node/common/downing.hpp"
#include "state.hpp"
#include <algorithm>
#include <fmt/format.h>

namespace muster::sim {

using namespace std::chrono_literals;

namespace {

constexpr Duration merged_within = 15s;

} // namespace

void Checker::expect_one_survivor() { state_->must_have_one_survivor = true; }

void Checker::expect_removal_margin() { state_->must_keep_margin = true; }

void Checker::expect_one_bootstrap() { state_->must_bootstrap_once = true; }

void Checker::expect_merge() { state_->must_merge = true; }

/// Whether the node acts as a member: it has joined, and is neither leaving nor stopping.
bool CheckerState::is_active(std::size_t node) {
    const Viewer& v = viewer(node);
    return v.running && v.last && !v.left && !world[node].snapshot().shutdown_reason;
}

/// Takes a node's first state. The cluster is traced through its members, not through the identity that the
/// code under test reports.
void CheckerState::note_cluster(std::size_t node, const MembershipState& state) {
    std::optional<UniqueAddress>& own = incarnations.at(state.self).bootstrapped_by;
    for (const Member& member : state.members())
        if (const Incarnation* known = incarnation(member.unique_address()); known && !own)
            own = known->bootstrapped_by;
    if (own) return;
    own = state.self;
    bootstrapped = world.now();
    for (std::size_t other = 0; must_bootstrap_once && other < viewers.size(); ++other)
        if (other != node && is_voting(other) && viewers[other].running && viewers[other].last &&
            !viewers[other].left)
            note("second-cluster",
                 fmt::format("node {} bootstrapped while node {} is a member", node, other));
}

void CheckerState::check_losers() {
    if (is_corrupted || (!must_have_one_survivor && !must_keep_margin)) return;
    const auto is_extended = [this](std::size_t node, std::size_t loser) {
        const auto& resolver = settings[node].daemon.sbr;
        const auto& losers_resolver = settings[loser].daemon.sbr;
        const bool may_be_early = (resolver && resolver->failover_after > 0s) ||
                                  (losers_resolver && losers_resolver->crash_after > 0s);
        return may_be_early &&
               !world[node].snapshot().are_removals_settled(world[node].runtime->monotonic_now());
    };
    const auto is_down = [](const Viewer& v) {
        const Member* self = v.last->find(v.self);
        return self == nullptr || self->status() == MemberStatus::Down;
    };
    for (std::size_t node = 0; node < viewers.size(); ++node) {
        const Viewer& survivor = viewers[node];
        if (survivor.removed.empty() || !is_voting(node) || !is_active(node) || is_down(survivor)) continue;
        for (const auto& [removed, removal] : survivor.removed) {
            const Incarnation* known = incarnation(removed);
            if (known == nullptr || known->ended || !is_active(known->node)) continue;
            const Viewer& loser = viewers[known->node];
            if (loser.self != removed || loser.data_center != survivor.data_center) continue;
            if (must_have_one_survivor && !is_down(loser) && loser.removed.contains(survivor.self))
                note("two-survivors", fmt::format("nodes {} and {} removed each other", node, known->node));
            if (!is_voting(known->node)) continue; // its removal has no margin (protocol.md §24.1)
            const Duration outlived = world.now() - removal.when;
            const Duration margin = std::max<Duration>(removal_margin(settings[node].daemon), removal.margin);
            if (must_keep_margin && outlived > margin && !is_extended(node, known->node))
                note("loser-outlives-margin", fmt::format("node {} still runs {} ms after node {} removed it",
                                                          known->node, outlived / 1ms, node));
        }
    }
}

void CheckerState::check_merged() {
    if (!must_merge || world.now() < std::max(network_touched, bootstrapped) + merged_within) return;
    const auto cluster_of = [this](std::size_t node) {
        return incarnations.at(viewers[node].self).bootstrapped_by;
    };
    std::optional<std::size_t> first;
    for (std::size_t node = 0; node < viewers.size(); ++node) {
        if (!is_active(node) || !is_voting(node)) continue;
        if (!first) first = node;
        if (cluster_of(node) != cluster_of(*first))
            note("clusters-not-merged",
                 fmt::format("nodes {} and {} are in different clusters", *first, node));
    }
}

} // namespace muster::sim
