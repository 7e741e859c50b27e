// SPDX-License-Identifier: Apache-2.0
// Whoever lives and can be reached does not stay accused.
#include "state.hpp"
#include <fmt/format.h>

namespace muster::sim {

using namespace std::chrono_literals;

namespace {

/// After the last fault connections that TCP was repeating on have to come back.
constexpr Duration recovery_max = 20s;
/// A monitor asks a silent member every two seconds at the latest, and takes its row back when it answers.
constexpr Duration accused_max = 10s;

} // namespace

void Checker::healed() { state_->healed = state_->world.now(); }

void Checker::expect_reachable(bool is_so) { state_->must_be_reachable = is_so; }

void CheckerState::check_reachable(const Gossip& gossip) {
    if (!must_be_reachable) return;
    for (const Reachability::Record& record : gossip.reachability().records())
        if (record.status != ReachabilityStatus::Reachable)
            note("unreachable-under-load",
                 fmt::format("{} marked {} unreachable", record.observer.address().host_port(),
                             record.subject.address().host_port()));
}

void CheckerState::check_accusations(std::size_t node) {
    Viewer& v = viewer(node);
    if (!v.last || !healed || world.now() < *healed + recovery_max) return;
    const auto lives = [&](const UniqueAddress& subject) {
        const Incarnation* const known = incarnation(subject);
        if (known == nullptr || known->ended || !v.last->has_member(subject)) return false;
        const Viewer& other = viewer(known->node);
        // Who has removed this node answers it no more (protocol.md §16).
        return other.running && other.self == subject && other.started + recovery_max < world.now() &&
               other.last && other.last->has_member(v.self) && !world[known->node].snapshot().shutdown_reason;
    };
    std::map<UniqueAddress, Instant> accused;
    for (const Reachability::Record& row : v.last->reachability().records_of(v.self)) {
        if (row.status != ReachabilityStatus::Unreachable || !lives(row.subject)) continue;
        const auto before = v.accuses_living.find(row.subject);
        const Instant since = before == v.accuses_living.end() ? world.now() : before->second;
        accused.emplace(row.subject, since);
        if (world.now() - since > accused_max)
            note("accused-although-alive",
                 fmt::format("node {} has marked the running node {} unreachable for {} s", node,
                             row.subject.to_string(), (world.now() - since) / 1s));
    }
    v.accuses_living = std::move(accused);
}

} // namespace muster::sim
