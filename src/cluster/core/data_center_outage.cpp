// SPDX-License-Identifier: Apache-2.0
#include "data_center_outage.hpp"

#include "cluster/failure/cross_dc_heartbeats.hpp"
#include "emit.hpp"
#include "listed.hpp"
#include <algorithm>
#include <map>
#include <set>

namespace muster {
namespace {

/// A single observer may have a broken link. Further ones leave out their records (§12.4).
constexpr std::size_t outage_observers_min = 2;
constexpr Duration outage_log_interval = std::chrono::minutes{1};

/// What the members outside one data center report.
class OutsideReports {
public:
    OutsideReports(const MembershipState& state, std::string_view data_center) {
        for (const Reachability::Record& record : state.latest().reachability().records()) {
            const Member* const observer = state.latest().find(record.observer);
            if (record.status != ReachabilityStatus::Reachable && observer != nullptr &&
                observer->status() != MemberStatus::Down && observer->data_center() != data_center)
                observers_[record.subject].insert(observer->data_center());
        }
        for (const auto& [name, oldest] : monitored_across(state.members(), state.cross_dc_connections))
            for (const Member& member : oldest) {
                if (name == data_center)
                    monitored_.insert(member.unique_address());
                else if (!remove_unreachable.contains(member.status()) && !accuse(member.unique_address()))
                    ++live_monitors_[name];
            }
    }

    bool accuse(const UniqueAddress& node) const { return observers_.contains(node); }

    /// Whether `node` is monitored from outside, and some data center has not confirmed its silence.
    bool vouch_for(const UniqueAddress& node) const {
        if (!monitored_.contains(node)) return false;
        return !accuse(node) || std::ranges::any_of(live_monitors_, [&](const auto& monitors) {
            return observers_.at(node).count(monitors.first) <
                   std::min(outage_observers_min, monitors.second);
        });
    }

private:
    std::map<UniqueAddress, std::multiset<std::string_view>> observers_; ///< their data centers, by subject
    std::map<std::string_view, std::size_t> live_monitors_;              ///< by data center
    std::set<UniqueAddress> monitored_;
};

bool is_known_to_run(const Member& member, const MembershipState& state, const OutsideReports& reports) {
    const UniqueAddress& node = member.unique_address();
    return !remove_unreachable.contains(member.status()) &&
           (node == state.self || state.latest().seen_by(node) || reports.vouch_for(node));
}

std::optional<DataCenterOutage> outage_of(const MembershipState& state, std::string_view data_center) {
    const OutsideReports reports{state, data_center};
    DataCenterOutage outage{std::string{data_center}, {}};
    bool is_reported = false;
    for (const Member& member : state.latest().members()) {
        if (member.data_center() != data_center || !is_old_member(member)) continue;
        if (is_known_to_run(member, state, reports)) return std::nullopt;
        is_reported = is_reported || reports.accuse(member.unique_address());
        outage.old_members.push_back(member.unique_address());
    }
    if (!is_reported) return std::nullopt;
    return outage;
}

/// Also while it leaves again: its resolver would make all the other joiners stop.
bool joins_old_members(const MembershipState& state) {
    if (state.is_all_own_dc()) return false;
    const Member* const self = state.latest().find(state.self);
    return self != nullptr && self->up_number() == Member::never_up && self->status() != MemberStatus::Down &&
           std::ranges::any_of(state.latest().members(), [&](const Member& member) {
               return state.is_own_dc(member) && is_old_member(member);
           });
}

Error downing_refused_for(const Member& member, const std::string& reason, Errc code = Errc::mismatch) {
    const std::string text =
        "no member of data center " + std::string{member.data_center()} + " was downed: ";
    return {code, {}, text + member.address().host_port() + ' ' + reason};
}

} // namespace

std::string DataCenterOutage::advice() const {
    return "data center " + data_center + " is unreachable: " +
           listed(old_members, [](const UniqueAddress& node) { return node.address().host_port(); }) +
           " may have stopped, or may only be cut off; once you are sure that they have stopped, run "
           "`muster down --data-center " +
           data_center + '`';
}

bool is_old_member(const Member& member) noexcept {
    return member.is_voting() && member.up_number() != Member::never_up;
}

std::vector<DataCenterOutage> data_center_outages(const MembershipState& state) {
    if (state.is_all_own_dc()) return {};
    std::set<std::string_view> names;
    for (const UniqueAddress& node : state.unreachable_addresses())
        names.insert(state.latest().find(node)->data_center());
    std::vector<DataCenterOutage> outages;
    for (const std::string_view name : names)
        if (auto outage = outage_of(state, name)) outages.push_back(*std::move(outage));
    return outages;
}

std::set<UniqueAddress> members_in_outages(const MembershipState& state) {
    std::set<UniqueAddress> members;
    for (const DataCenterOutage& outage : data_center_outages(state)) {
        const OutsideReports reports{state, outage.data_center};
        for (const Member& member : state.latest().members())
            if (member.data_center() == outage.data_center && member.unique_address() != state.self &&
                (is_old_member(member) ||
                 (!state.is_own_dc(member) && !is_known_to_run(member, state, reports))))
                members.insert(member.unique_address());
    }
    return members;
}

std::optional<DataCenterOutage> outage_of_joiner(const MembershipState& state) {
    if (!joins_old_members(state)) return std::nullopt;
    return outage_of(state, state.self_data_center);
}

std::optional<Error> DataCenterDowning::refusal_by(const MembershipState& state) const {
    if (std::ranges::count(state.latest().members(), data_center_, &Member::data_center) == 0)
        return Error{Errc::not_found, {}, "data center '" + data_center_ + "' has no members"};
    const Member* const self = state.latest().find(state.self);
    if (self == nullptr || !self->is_voting() || self->status() == MemberStatus::Down)
        return Error{Errc::mismatch,
                     {},
                     "this node does not vote, so it cannot down a data center; ask a voting member"};

    const OutsideReports reports{state, data_center_};
    for (const Member& member : state.latest().members())
        if (member.data_center() == data_center_ && is_old_member(member) &&
            is_known_to_run(member, state, reports))
            return downing_refused_for(member, "is still reachable; if it has just stopped, try again later");
    return std::nullopt;
}

result<std::vector<Member>> DataCenterDowning::members_to_probe(const MembershipState& state) const {
    if (auto refusal = refusal_by(state)) return *std::move(refusal);
    std::vector<Member> members;
    for (const Member& member : state.members())
        if (member.data_center() == data_center_ && member.unique_address() != state.self)
            members.push_back(member);
    return members;
}

void DataCenterDowning::on_reply(const Member& member, const UniqueAddress& from) {
    if (from != member.unique_address())
        silent_.push_back(member.unique_address());
    else if (is_old_member(member))
        refusal_ = downing_refused_for(member, "has replied to a probe, so it still runs");
}

void DataCenterDowning::on_failed_probe(const Member& member, const Error& why) {
    if (why == Errc::timed_out || why == Errc::reset || why == Errc::not_found || why == Errc::unreachable)
        silent_.push_back(member.unique_address());
    else
        refusal_ = downing_refused_for(member, "could not be probed: " + why.message(), Errc::io);
}

result<std::vector<UniqueAddress>> DataCenterDowning::members_to_down(const MembershipState& state) const {
    if (auto refusal = refusal_ ? refusal_ : refusal_by(state)) return *std::move(refusal);
    std::vector<UniqueAddress> nodes = silent_;
    // The address of a removed member may have a new one by now.
    std::erase_if(nodes, [&state](const UniqueAddress& node) { return !state.latest().has_member(node); });
    std::ranges::sort(nodes);
    return nodes;
}

bool OutageWait::is_waiting(const MembershipState& state, Instant now) const {
    return now < waits_until_ && joins_old_members(state);
}

bool OutageWait::tick(const MembershipState& state, const MultiDcSettings& settings, Instant now,
                      Effects& out) {
    const std::optional<DataCenterOutage> outage = outage_of_joiner(state);
    if (!outage) return is_waiting(state, now);

    // The reports lapse when a removal gives the monitors a new member to miss. When a link returns, they
    // may end before this node's own records do. So the wait outlasts them by a detection and its gossip.
    waits_until_ = now + 2 * (settings.expected_response_after + settings.heartbeat_interval +
                              settings.acceptable_heartbeat_pause);
    if (now >= next_log_at_) {
        next_log_at_ = now + outage_log_interval;
        log(out, LogLevel::Warning, "cluster.data_center.waiting", {},
            {{"data_center", outage->data_center}, {"advice", outage->advice()}});
    }
    return true;
}

bool OutageWait::tick_with_lease(const MembershipState& state, const MultiDcSettings& settings, Instant now,
                                 Effects& out) {
    if (tick(state, settings, now, out)) return true;
    if (!joins_old_members(state)) return false;

    bool may_old_member_run = false;
    std::vector<UniqueAddress> unreachable;
    for (const Member& member : state.latest().members()) {
        if (!state.is_own_dc(member) || !is_old_member(member) ||
            remove_unreachable.contains(member.status()))
            continue;
        may_old_member_run = true;
        if (!state.latest().reachability().is_reachable(member.unique_address()))
            unreachable.push_back(member.unique_address());
    }
    if (unreachable.empty()) {
        cut_off_log_at_.reset();
        return may_old_member_run;
    }

    // Within the first interval an outage may yet be reported, or the old members may decide.
    const Instant due = cut_off_log_at_.value_or(now + outage_log_interval);
    cut_off_log_at_ = now < due ? due : now + outage_log_interval;
    if (now < due) return true;
    const std::string names =
        listed(unreachable, [](const UniqueAddress& node) { return node.address().host_port(); });
    log(out, LogLevel::Warning, "cluster.data_center.waiting", {},
        {{"data_center", state.self_data_center},
         {"advice",
          "this node cannot reach " + names +
              ", and takes no lease before it has been Up; check firewalls and routes in both directions"}});
    return true;
}

} // namespace muster
