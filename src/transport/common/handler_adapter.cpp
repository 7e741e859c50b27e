// SPDX-License-Identifier: Apache-2.0
#include "handler_adapter.hpp"

namespace muster::transport {
namespace {

struct CallHandler {
    TransportHandler& handler;
    NodeHooks& hooks;
    const ServiceTable& services;

    void operator()(event::Message& e) const { handler.on_message(e.peer, std::move(e.message), e.received); }
    void operator()(event::FrameReceived& e) const { e.service->on_frame(e.peer, e.fields.bytes()); }
    void operator()(event::FrameUnsent& e) const { e.service->on_unsent(e.peer, e.fields.bytes()); }

    void operator()(event::LinkChanged& e) const { handler.on_link(e.peer, e.what); }
    void operator()(event::FeaturesAgreed& e) const {
        for (const auto& [frame, service] : services.entries())
            service->on_link(e.peer, (e.features & frame.feature) != 0);
    }
    void operator()(event::SessionEnded& e) const { handler.on_session_ended(e.end); }
    void operator()(event::LastTellDelivered& e) const { hooks.on_last_tell_delivered(e.peer); }
    void operator()(event::AsksDropped& e) const { hooks.on_asks_dropped(e.asks); }
    void operator()(event::StallEnded& e) const { handler.on_stall_ended(e.peer); }

    void operator()(event::ConnectRefused& e) const { handler.on_connect_refused(e.peer); }
    void operator()(event::HandshakeRefused& e) const { handler.on_handshake_refused(e.peer, e.why); }
    void operator()(event::HandshakeFailed& e) const { hooks.on_handshake_failed(e.peer, e.cause); }
    void operator()(event::DialLackedResources& e) const { hooks.on_dial_lacked_resources(e.peer, e.lack); }
    void operator()(event::OtherAddress& e) const { handler.on_other_address(e.dialled, e.advertised); }
    void operator()(event::LookupDelayed& e) const { handler.on_lookup_delayed(e.peer); }
    void operator()(event::QuarantinedBy& e) const { handler.on_quarantined_by(e.peer); }
    void operator()(event::QuarantinedSeen& e) const { handler.on_quarantined_seen(e.peer); }
    void operator()(event::QuarantineClaimed& e) const { hooks.on_quarantine_claimed(e.peer); }
    void operator()(event::SideReported& e) const { hooks.on_side_report(e.peer, *e.report); }
    void operator()(event::FeaturesMissing& e) const {
        for (const auto& [frame, service] : services.entries())
            if ((e.features & frame.feature) != 0) service->on_link(e.peer, false);
    }
    void operator()(event::Stalled& e) const { handler.on_stalled(e.peer); }
    void operator()(event::LaneBacklog& e) const { handler.on_lane_backlog(e.sample); }
};

} // namespace

HandlerAdapter::HandlerAdapter(TransportHandler& handler, const ServiceTable& services) noexcept
    : handler_(handler), services_(services) {
    // The handler is all that a decorator of the transport passes on from the node.
    if (auto* const own = dynamic_cast<NodeHooks*>(&handler)) hooks_ = own;
}

void HandlerAdapter::report(Event&& event) { std::visit(CallHandler{handler_, *hooks_, services_}, event); }

} // namespace muster::transport
