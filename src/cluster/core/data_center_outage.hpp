// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A data center that no other one can reach, and the wait of the nodes that join it (protocol.md §13).
///
/// Its old members, those that have been Up, may only be cut off, so only an operator downs them. Its
/// joiners have no quorum and own nothing, so they may keep running until the operator decides.
#include <muster/cluster/protocol/effects.hpp>
#include <muster/cluster/protocol/settings.hpp>
#include <muster/cluster/state/membership.hpp>
#include <muster/error.hpp>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace muster {

struct DataCenterOutage {
    std::string data_center;
    std::vector<UniqueAddress> old_members; ///< in member order

    /// Names the old members, and the command that removes them.
    std::string advice() const;
};

/// Whether `member` votes and has been Up.
bool is_old_member(const Member& member) noexcept;

/// In the order of their names.
std::vector<DataCenterOutage> data_center_outages(const MembershipState& state);

/// The members that operators see as out with their data center, although other data centers monitor only
/// the oldest. A joiner or a non-voting member is left out if it is known to run, or if this node's own data
/// center monitors it.
std::set<UniqueAddress> members_in_outages(const MembershipState& state);

/// The outage of this node's data center, if this node has never been Up and is not Down.
std::optional<DataCenterOutage> outage_of_joiner(const MembershipState& state);

/// Decides which members an operator's request to down a data center may down. Other data centers monitor
/// only its oldest members, so each member is probed first. The silent ones are downed, joiners too, unless
/// an old member still runs.
///
/// A refusal has its whole text in `advice`. Its code is not_found for a data center without members, io if
/// a probe has failed for another reason than silence, and otherwise mismatch.
class DataCenterDowning {
public:
    explicit DataCenterDowning(std::string data_center) noexcept : data_center_(std::move(data_center)) {}
    const std::string& data_center() const noexcept { return data_center_; }

    result<std::vector<Member>> members_to_probe(const MembershipState& state) const;
    /// `from` is the incarnation that has replied at the address of `member`.
    void on_reply(const Member& member, const UniqueAddress& from);
    void on_failed_probe(const Member& member, const Error& why);
    /// After the last probe, with the state of that moment: a link may have returned. In address order.
    result<std::vector<UniqueAddress>> members_to_down(const MembershipState& state) const;

private:
    std::optional<Error> refusal_by(const MembershipState& state) const;

    std::string data_center_;
    std::vector<UniqueAddress> silent_;
    std::optional<Error> refusal_; ///< because of a probe
};

/// Decides whether a joiner's resolver pauses, and logs why.
class OutageWait {
public:
    /// Call it before each tick of the resolver, and skip that tick if it returns true.
    bool tick(const MembershipState& state, const MultiDcSettings& settings, Instant now, Effects& out);
    /// In place of tick(), for a strategy with a lease. A joiner cannot win a vote alone, but it does win a
    /// lease for which the old members do not compete, because they do not know it. So it waits without an
    /// outage too.
    bool tick_with_lease(const MembershipState& state, const MultiDcSettings& settings, Instant now,
                         Effects& out);
    bool is_waiting(const MembershipState& state, Instant now) const;

private:
    Instant waits_until_ = Instant::min();
    Instant next_log_at_ = Instant::min();
    std::optional<Instant> cut_off_log_at_; ///< set while old members are unreachable without an outage
};

} // namespace muster
