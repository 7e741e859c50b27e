// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the faults so far excuse in an orchestrated run. A fault puts its own nodes at risk, and their whole
/// data center if it leaves no majority. Every excuse expires, and all other service must go on.
#include "../runner/replicas.hpp"
#include <map>

namespace muster::sim {

/// The time after a fault within which its victims are removed, have stopped, and are back.
inline Duration recovery_time(const Scenario& scenario) {
    return 2 * scenario.stable_after + std::chrono::seconds(20);
}

class Excuses {
public:
    Excuses(World& world, const Scenario& scenario, const Replicas& replicas)
        : world_(world), s_(scenario), replicas_(replicas) {}

    /// `fault` names machines, and is about to begin.
    void meet(const Fault& fault);

    std::size_t center_of(std::size_t node) const { return replicas_.replica_on(node) % s_.data_centers; }
    /// Whether the node may fail to serve now.
    bool is_at_risk(std::size_t node) const;
    /// The same, unless the only recent fault is one that costs no member.
    bool may_be_downed(std::size_t node) const { return !is_harmless_ && is_at_risk(node); }
    /// A healthy node has been downed. Returns whether it may be the other end of a degraded node's link
    /// (all-guarantees.md, Partitions), and then puts it at risk. That excuses one node at a time.
    bool excuse_as_other_end(std::size_t node);
    /// Whether may_lack_quorum() has ever held.
    bool has_excused_center() const noexcept { return !without_quorum_.empty(); }
    /// Whether the data center may be unable to decide now.
    bool may_lack_quorum(std::size_t center) const;
    /// Whether the data center has lost half of its nodes or more to new addresses at once, beside another
    /// one. It then needs the operator, who comes when the faults have ended.
    bool may_await_operator(std::size_t center) const { return holds(rebuilt_, center); }
    /// Whether the node is Up, and must exchange messages with every other such node.
    bool must_serve(std::size_t node) const;
    /// For how long a shard may lack the owner that it last had at `since`. Overlapping faults add up.
    Duration ownerless_max(Instant since) const;

private:
    using Expiries = std::map<std::size_t, Instant>;
    struct Takeover {
        Instant expires;
        Duration takes;
    };

    bool holds(const Expiries& expiries, std::size_t key) const;
    void extend(Expiries& expiries, const std::vector<std::size_t>& keys, Duration fault_length);
    void allow_takeover(Duration fault_length, Duration takes);
    Duration tolerated_refusals(const Fault& fault) const;
    bool costs_no_member(const Fault& fault) const;
    void meet_outage(const Fault& fault);
    void meet_degraded_links(const Fault& fault);
    void meet_shortage(const Fault& fault);
    void lose_all_quorums(Duration fault_length);
    void lose(const std::vector<std::size_t>& nodes, Duration fault_length);
    void lose_quorum(std::size_t center, Duration fault_length);
    void note_rebuilt_sites(const std::vector<std::size_t>& replaced);
    Duration slow_takeover() const;
    Duration takeover_after_death(const Fault& fault) const;

    World& world_;
    const Scenario& s_;
    const Replicas& replicas_;
    Instant calm_from_ = Instant::min(); ///< all faults so far are over, and so is the recovery
    bool is_harmless_ = false;
    Expiries at_risk_;                ///< by machine
    Expiries absent_;                 ///< by machine: it may count against a quorum
    Expiries undialable_;             ///< by machine
    Expiries degraded_;               ///< by machine: its links are lossy or slow
    Expiries other_end_downed_;       ///< by degraded machine
    Expiries without_quorum_;         ///< by data center
    Expiries rebuilt_;                ///< by data center
    std::vector<Takeover> takeovers_; ///< a few per fault
};

} // namespace muster::sim
