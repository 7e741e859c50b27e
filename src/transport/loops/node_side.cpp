// SPDX-License-Identifier: Apache-2.0
#include "node_side.hpp"

namespace muster::transport {

void NodeSide::deliver(Event&& event, std::uint64_t loop_renewals) {
    if (std::holds_alternative<event::SessionEnded>(event)) {
        if (adapter != nullptr) adapter->report(std::move(event));
        return;
    }

    const bool is_for_former_uid = loop_renewals != renewals;
    if (is_for_former_uid && (std::holds_alternative<event::QuarantinedBy>(event) ||
                              std::holds_alternative<event::SideReported>(event)))
        return;
    if (kind_of(event) == event::Kind::Traffic) {
        if (!context.reporter.is_open()) return context.counters.messages_shutdown.add();
        if (is_for_former_uid) return context.counters.messages_other_incarnation.add();
        if (context.quarantine_of(peer_of_traffic(event)) != Quarantined::No)
            return context.counters.messages_quarantined.add();
    }

    if (const auto* const link = std::get_if<event::LinkChanged>(&event)) look_at(link->peer);
    // An address where nobody lives becomes inactive only if the cache has it.
    if (const auto* const refused = std::get_if<event::ConnectRefused>(&event)) look_at(refused->peer);
    // The loop may have taken a seed for a non-member.
    if (const auto* const refused = std::get_if<event::HandshakeRefused>(&event)) look_at(refused->peer);
    context.reporter.report(std::move(event));
}

} // namespace muster::transport
