// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Which members lack descriptors or memory for new connections (protocol.md §15.4, Shortages).
///
/// Such a member may have no link to the leader. So it tells the members that it monitors, and they pass that
/// on to whoever polls them for a verdict. Only a member's own word is passed on, so every report expires
/// soon after the shortage. There is at most one report for each voter of this data center.
#include <map>
#include <muster/cluster/protocol/effects.hpp>
#include <muster/cluster/state/membership.hpp>
#include <optional>
#include <span>
#include <vector>

namespace muster {

struct ShortageNotice {
    UniqueAddress to;
    std::vector<UniqueAddress> members; ///< that have a shortage

    bool operator==(const ShortageNotice&) const = default;
};

class Shortages {
public:
    /// This node's shortage begins when its tests have failed over this time.
    static constexpr Duration begins_after = std::chrono::seconds{2};
    /// It ends when none has failed for this time, and so does a report that is not repeated.
    static constexpr Duration ends_after = std::chrono::seconds{5};
    /// Between the tests of a healthy node while all members are reachable.
    static constexpr Duration idle_test_interval = std::chrono::seconds{5};

    bool is_test_due(const MembershipState& state, Instant now) const;
    /// `lack`: why this node can open no socket now.
    void on_test(std::optional<Errc> lack, Instant now, Effects& out);
    /// Once a second. Returns the notices to send.
    std::vector<ShortageNotice> tick(const MembershipState& state, std::span<const UniqueAddress> monitored,
                                     Instant now);
    void on_notice(const MembershipState& state, const UniqueAddress& from,
                   std::span<const UniqueAddress> members, Instant now, Effects& out);

    /// All members that are known to have a shortage, sorted.
    std::vector<UniqueAddress> members(const UniqueAddress& self, Instant now) const;
    /// Those of them that have said so themselves.
    std::vector<UniqueAddress> first_hand(const UniqueAddress& self, Instant now) const;
    /// The leader, if it has a shortage and this node is joining. Such a leader may be unable to make this
    /// node Up, and no record would show that unless this node monitors it.
    std::optional<UniqueAddress> leader_to_monitor(const MembershipState& state) const;

private:
    struct Report {
        Instant expires = Instant::min();
        Instant first_hand_expires = Instant::min();
    };
    std::vector<UniqueAddress> select(Instant Report::*expiry, const UniqueAddress& self, Instant now) const;

    Instant next_idle_test_ = Instant::min();
    std::optional<Instant> first_failure_;
    Instant last_failure_{};
    bool has_shortage_ = false;
    std::map<UniqueAddress, Report> reports_;
};

} // namespace muster
