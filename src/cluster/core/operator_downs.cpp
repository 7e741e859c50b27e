// SPDX-License-Identifier: Apache-2.0
#include "operator_downs.hpp"

#include "emit.hpp"
#include <algorithm>

namespace muster {

OperatorDowns::OperatorDowns(const FormerCluster* former) {
    if (former != nullptr) predecessors_.push_back(former->self.uid());
}

std::vector<DownNotice> OperatorDowns::on_command(const MembershipState& state, const Address& node,
                                                  Effects& out) {
    const Member* const self = state.latest().find(state.self);
    if (self == nullptr) return {};
    if (node == state.self.address()) {
        includes_self_ = true;
        return {};
    }

    std::vector<DownNotice> notices;
    for (const Member& member : state.latest().find_all(node)) {
        if (member.is_voting() && !self->is_voting()) continue; // the core ignores this command
        const UniqueAddress& downed = member.unique_address();
        notices.push_back({downed, downed.uid()});
        std::erase(downed_, downed);
        downed_.push_back(downed);
        if (downed_.size() <= remembered_max) continue;
        downed_.erase(downed_.begin());
        count(out, "cluster.rejoin.downs_forgotten");
    }
    return notices;
}

std::vector<DownNotice> OperatorDowns::on_published(const MembershipState& state) {
    std::vector<DownNotice> notices;
    std::erase_if(downed_, [&](const UniqueAddress& downed) {
        for (const Member& member : state.latest().find_all(downed.address())) {
            // Any earlier, the successor may not know this node as a member yet.
            const UniqueAddress& successor = member.unique_address();
            if (successor == downed || member.status() != MemberStatus::Up) continue;
            notices.push_back({successor, downed.uid()});
            return true;
        }
        return false;
    });
    return notices;
}

void OperatorDowns::on_new_incarnation(Uid former, Effects& out) {
    predecessors_.push_back(former);
    if (predecessors_.size() <= remembered_max) return;
    predecessors_.erase(predecessors_.begin());
    count(out, "cluster.rejoin.downs_forgotten");
}

void OperatorDowns::on_notice(const MembershipState& state, const UniqueAddress& from, Uid downed,
                              Effects& out) {
    if (!state.latest().has_member(from)) return;
    if (downed == state.self.uid()) includes_self_ = true;
    if (std::ranges::find(predecessors_, downed) == predecessors_.end()) return;

    includes_self_ = true;
    log(out, LogLevel::Error, "cluster.rejoin.refused", from.to_string(),
        {{"reason", "an operator had downed this node, so it leaves again"},
         {"advice", "restart the process to join"}});
    out.emplace_back(effect::Shutdown{ShutdownReason::Leaving});
}

} // namespace muster
