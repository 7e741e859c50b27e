// SPDX-License-Identifier: Apache-2.0
#include "excuses.hpp"

#include "../promises.hpp"
#include <algorithm>
#include <muster/cluster/sbr/settings.hpp>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

constexpr Duration graceful_hand_over_max = 5s;
/// Beyond failover-after or crash-after: the vote, the rest of the lease, and the shard's start.
constexpr Duration early_takeover_max = 6500ms;
/// From the restart at the same address, which proves that the predecessor has ended.
constexpr Duration takeover_after_restart_max = 10s;
constexpr std::int64_t harmless_loss_permille = 50;
constexpr Duration harmless_delay = 100ms;
constexpr Duration harmless_stall = 8s;
/// From this failover-after on, such stalls lead to no early verdict if the monitors stall too.
constexpr Duration patient_failover_min = 3s;

bool is_tolerated_shortage(const Scenario& s, const Fault& fault) {
    const bool hits_all = fault.nodes.size() == s.nodes;
    if (s.failover_after != 0s && (!hits_all || s.failover_after < patient_failover_min)) return false;
    return Duration{fault.amount} <= harmless_stall && s.strategy == "keep-majority" && s.role.empty() &&
           s.stable_after >= SbrSettings{}.stable_after;
}

} // namespace

/// Refusals are noticed at once, and their end only at the next probe.
Duration Excuses::tolerated_refusals(const Fault& fault) const {
    Duration verdict = s_.failover_after != 0s ? s_.failover_after : s_.stable_after;
    for (const std::size_t node : fault.nodes)
        if (const Duration after = crash_after_of(s_, replicas_.replica_on(node)); after != 0s)
            verdict = std::min(verdict, after);
    return verdict - 1s;
}

bool Excuses::costs_no_member(const Fault& fault) const {
    const Duration tolerated =
        s_.failover_after != 0s ? spared_by_early_verdicts(s_) : s_.stable_after - outage_headroom;
    switch (fault.kind) {
    case Fault::Kind::Pause:
    case Fault::Kind::Partition: return fault.length <= tolerated;
    case Fault::Kind::Reject:
    case Fault::Kind::ProxyRestart: return fault.length <= std::min(tolerated, tolerated_refusals(fault));
    case Fault::Kind::Lossy: return fault.amount <= harmless_loss_permille;
    case Fault::Kind::Slow: return Duration{fault.amount} <= harmless_delay;
    case Fault::Kind::Starve: return is_tolerated_shortage(s_, fault);
    default: return false;
    }
}

void Excuses::meet(const Fault& fault) {
    is_harmless_ = world_.now() >= calm_from_ && costs_no_member(fault);
    calm_from_ = std::max(calm_from_, world_.now() + fault.length + recovery_time(s_));

    using enum Fault::Kind;
    switch (fault.kind) {
    case Start:
    case Reset: return;
    case Leave: return lose(fault.nodes, fault.length);
    case Crash:
    case PowerOff:
        allow_takeover(0s, takeover_after_death(fault));
        lose(fault.nodes, fault.length);
        if (fault.new_address && s_.data_centers > 1) note_rebuilt_sites(fault.nodes);
        return;
    case CrashLoop:
        allow_takeover(fault.length,
                       fault.new_address ? slow_takeover() : s_.supervisor + takeover_after_restart_max);
        return lose(fault.nodes, fault.length);
    case Rollout:
        if (fault.amount == 0) return;
        // The deaths overlap, and a shard waits while any host is unreachable (all-guarantees.md).
        allow_takeover((fault.length + s_.stable_after) * std::ssize(fault.nodes),
                       fault.length * (std::ssize(fault.nodes) - 1) + slow_takeover());
        // Readiness sets the pace, so only one node at a time counts as lost.
        return lose({fault.nodes.front()}, (fault.length + s_.stable_after) * std::ssize(fault.nodes));
    case ScaleIn:
        if (fault.others.empty()) return;
        allow_takeover(fault.length, slow_takeover());
        return lose(fault.others, fault.length);
    case DnsOutage:
    case NoDescriptors:
    case NoNewConnections:
        allow_takeover(0s, fault.length + slow_takeover());
        extend(undialable_, fault.nodes, fault.length);
        // If it hits all nodes, no few of them are to blame.
        if (fault.nodes.size() < world_.running().size()) meet_outage(fault);
        return;
    case Pause:
    case Partition:
    case Reject:
    case ProxyRestart:
    case Blackout: return meet_outage(fault);
    case Starve: return meet_shortage(fault);
    case Lossy:
    case Slow: return meet_degraded_links(fault);
    default: return lose_all_quorums(fault.length);
    }
}

void Excuses::meet_degraded_links(const Fault& fault) {
    allow_takeover(fault.length, slow_takeover());
    extend(at_risk_, fault.nodes, fault.length);
    if (is_harmless_) return extend(absent_, fault.nodes, fault.length);
    extend(degraded_, fault.nodes, fault.length);
    lose(fault.nodes, fault.length);
}

/// Even a shortage that costs no member lets leases lapse.
void Excuses::meet_shortage(const Fault& fault) {
    meet_degraded_links(fault);
    lose(fault.nodes, fault.length);
}

bool Excuses::excuse_as_other_end(std::size_t node) {
    for (std::size_t end = 0; end < world_.size(); ++end) {
        if (!holds(degraded_, end) || center_of(end) != center_of(node) || holds(other_end_downed_, end))
            continue;
        extend(other_end_downed_, {end}, 0s);
        meet_outage({.kind = Fault::Kind::Partition, .nodes = {node}, .others = {}});
        return true;
    }
    return false;
}

void Excuses::meet_outage(const Fault& fault) {
    allow_takeover(fault.length, slow_takeover());
    extend(at_risk_, fault.nodes, fault.length);
    // Newcomers that start behind a firewall are the ones to blame, and never count.
    if (std::ranges::all_of(fault.nodes, [this](std::size_t node) { return world_[node].lives == 0; }))
        return;
    // The loss of one side resolves the cut, so `others` still count for this majority.
    lose(fault.nodes, fault.length);
    extend(at_risk_, fault.others, fault.length);
    // One broken link costs only one of its ends.
    if (fault.others.size() > 1) extend(absent_, fault.others, fault.length);
}

void Excuses::lose(const std::vector<std::size_t>& nodes, Duration fault_length) {
    extend(absent_, nodes, fault_length);
    const bool majority_wins = s_.strategy == "keep-majority" && s_.role.empty();
    for (std::size_t center = 0; center < s_.data_centers; ++center) {
        std::size_t present = 0;
        std::size_t absent = 0;
        Duration longest{};
        for (std::size_t node = 0; node < world_.size(); ++node) {
            if (center_of(node) != center) continue;
            if (holds(absent_, node)) {
                ++absent;
                longest = std::max(longest, absent_.at(node) - recovery_time(s_) - world_.now());
            } else if (world_[node].running() && !is_at_risk(node)) {
                ++present;
            }
        }
        if (absent != 0 && (present <= absent || !majority_wins)) lose_quorum(center, longest);
    }
}

void Excuses::lose_quorum(std::size_t center, Duration fault_length) {
    extend(without_quorum_, {center}, fault_length);
    for (std::size_t node = 0; node < world_.size(); ++node)
        if (center_of(node) == center) extend(at_risk_, {node}, fault_length);
}

void Excuses::lose_all_quorums(Duration fault_length) {
    for (std::size_t center = 0; center < s_.data_centers; ++center) lose_quorum(center, fault_length);
}

void Excuses::note_rebuilt_sites(const std::vector<std::size_t>& replaced) {
    for (std::size_t center = 0; center < s_.data_centers; ++center) {
        const auto is_there = [&](std::size_t node) { return center_of(node) == center; };
        const auto lost = std::ranges::count_if(replaced, is_there);
        if (lost != 0 && 2 * lost >= std::ranges::count_if(world_.running(), is_there))
            extend(rebuilt_, {center}, s_.fault_time - world_.elapsed());
    }
}

/// Beside another data center, a machine that is added after the loss must wait for the operator.
bool Excuses::is_at_risk(std::size_t node) const {
    return holds(at_risk_, node) || (s_.data_centers == 1 && may_lack_quorum(0));
}

bool Excuses::may_lack_quorum(std::size_t center) const { return holds(without_quorum_, center); }

bool Excuses::must_serve(std::size_t node) const {
    if (!world_[node].running() || is_at_risk(node) || holds(undialable_, node)) return false;
    const DaemonSnapshot snapshot = world_[node].snapshot();
    return snapshot.self_status() == MemberStatus::Up && !snapshot.shutdown_reason;
}

Duration Excuses::ownerless_max(Instant since) const {
    Duration sum{};
    for (const Takeover& takeover : takeovers_)
        if (takeover.expires >= since) sum += takeover.takes;
    return std::max(sum, graceful_hand_over_max);
}

bool Excuses::holds(const Expiries& expiries, std::size_t key) const {
    const auto found = expiries.find(key);
    return found != expiries.end() && world_.now() < found->second;
}

void Excuses::extend(Expiries& expiries, const std::vector<std::size_t>& keys, Duration fault_length) {
    for (const std::size_t key : keys)
        expiries[key] = std::max(expiries[key], world_.now() + fault_length + recovery_time(s_));
}

void Excuses::allow_takeover(Duration fault_length, Duration takes) {
    takeovers_.push_back({world_.now() + fault_length + takes, takes});
}

/// A dead member is gone within twice stable-after.
Duration Excuses::slow_takeover() const { return 2 * s_.stable_after + graceful_hand_over_max; }

Duration Excuses::takeover_after_death(const Fault& fault) const {
    const bool is_early = s_.failover_after != 0s && !s_.failover_mixed;
    if (is_early) return s_.failover_after + early_takeover_max;
    const bool has_crash_after = s_.crash_after != 0s && !s_.crash_mixed;
    return has_crash_after && fault.kind == Fault::Kind::Crash ? s_.crash_after + early_takeover_max
                                                               : slow_takeover();
}

} // namespace muster::sim
