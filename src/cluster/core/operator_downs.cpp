// SPDX-License-Identifier: Apache-2.0
#include "operator_downs.hpp"

#include "emit.hpp"
#include <string>

namespace muster {
namespace {

/// Receivers compare this text, so it is a part of the wire format.
std::string operator_down_reason(const UniqueAddress& downed) {
    return "an operator has downed uid " + std::to_string(downed.uid().value);
}

} // namespace

OperatorDowns::OperatorDowns(const FormerCluster* former) {
    if (former != nullptr) predecessor_ = former->self;
}

void OperatorDowns::on_command(const MembershipState& state, const Address& node, Effects& out) {
    const Member* const self = state.latest().find(state.self);
    if (self == nullptr) return;
    if (node == state.self.address()) {
        includes_self_ = true;
        return;
    }

    for (const Member& member : state.latest().find_all(node)) {
        if (member.is_voting() && !self->is_voting()) continue; // the core ignores this command
        const UniqueAddress& downed = member.unique_address();
        send(out, downed, JoinRefused{state.self, downed, operator_down_reason(downed)});
        std::erase(downed_, downed);
        downed_.push_back(downed);
        if (downed_.size() <= remembered_max) continue;
        downed_.erase(downed_.begin());
        count(out, "cluster.rejoin.downs_forgotten");
    }
}

void OperatorDowns::on_published(const MembershipState& state, Effects& out) {
    std::erase_if(downed_, [&](const UniqueAddress& downed) {
        for (const Member& member : state.latest().find_all(downed.address())) {
            // Any earlier, a new process could take the refusal for the reply to its Join.
            const UniqueAddress& successor = member.unique_address();
            if (successor == downed || member.status() != MemberStatus::Up) continue;
            send(out, successor, JoinRefused{state.self, successor, operator_down_reason(downed)});
            return true;
        }
        return false;
    });
}

void OperatorDowns::on_refusal(const MembershipState& state, const JoinRefused& m, Effects& out) {
    if (m.to != state.self || !state.latest().has_member(m.from)) return;
    if (m.reason == operator_down_reason(state.self)) includes_self_ = true;
    if (!predecessor_ || m.reason != operator_down_reason(*predecessor_)) return;

    includes_self_ = true;
    log(out, LogLevel::Error, "cluster.rejoin.refused", m.from.to_string(),
        {{"reason", "an operator had downed this node, so it leaves again"},
         {"advice", "restart the process to join"}});
    out.emplace_back(effect::Shutdown{ShutdownReason::Leaving});
}

} // namespace muster
