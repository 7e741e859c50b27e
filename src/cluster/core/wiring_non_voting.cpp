// SPDX-License-Identifier: Apache-2.0
// How non-voting members end, and which of their gossip counts (protocol.md §24).
#include "cluster/state/voters.hpp"
#include "core_impl.hpp"

namespace muster {

bool ClusterCore::Impl::may_take(const UniqueAddress& from, const Gossip& remote, const Now& now,
                                 Effects& out) {
    const bool is_from_voter = !is_non_voting(gossip(), from);
    if (settings.voting == is_from_voter || remote.version_id() == gossip().version_id()) return true;
    if (settings.voting) {
        // A non-voting member must not bridge a partition, or bring back what a removed member has decided.
        if (!has_change_by_voter(remote, gossip()) && !has_decision_about_voter(remote, gossip()))
            return true;
        count(out, "cluster.non_voting.relay_ignored");
        return false;
    }
    if (has_change_by_voter(gossip(), remote) || !has_decision_about_voter(gossip(), remote)) return true;
    // No voting member would ever accept this node's gossip again.
    stop_as_cut_off("it has followed a decision of a member that the others have removed", now, out);
    return false;
}

void ClusterCore::Impl::stop_as_cut_off(std::string reason, const Now& now, Effects& out) {
    log(out, LogLevel::Error, "cluster.non_voting.cut_off", {},
        {{"reason", std::move(reason)},
         {"next", "this node stops; restart it to join again (run_service does that itself)"}});
    down({*gossip().find(self)}, now, out);
    stop(ShutdownReason::Downed, out);
}

void ClusterCore::Impl::tick_as_non_voting(const Now& now, Effects& out) {
    if (!is_member(self) || remove_unreachable.contains(self_status())) return;
    controls.look({}, now, out);
    if (self_status() == MemberStatus::Leaving) {
        // No count depends on this step, so it need not wait for a leader.
        const bool begins = core.begin_exiting_tasks();
        const Member exiting = gossip().find(self)->copy_with_status(MemberStatus::Exiting).value();
        change(gossip().update(std::span{&exiting, 1}), now, out);
        if (begins) run_exiting_tasks(out);
        sender.burst(out);
    } else if (auto reason = non_voting.cut_off(now.monotonic, controls.withheld())) {
        stop_as_cut_off(*std::move(reason), now, out);
    }
}

void ClusterCore::Impl::down_non_voting(const Now& now, Effects& out) {
    const std::vector<Member> members = non_voting.lost_members(now.monotonic);
    if (members.empty() || !state->is_leader(self)) return;
    const std::optional<LeaderMandate>& mandate = leadership.mandate();
    if (!state->convergence(excused()) && !(mandate && mandate->has_quorum)) return;
    count(out, "cluster.non_voting.downed", members.size());
    log(out, LogLevel::Warning, "cluster.non_voting.downed", {},
        {{"members", std::to_string(members.size())},
         {"reason", "they have been out of reach for stable-after"}});
    down(members, now, out);
}

} // namespace muster
