// SPDX-License-Identifier: Apache-2.0
#include "reporter.hpp"

#include "base/backlog.hpp"
#include <fmt/format.h>

#include <muster/wire/handshake.hpp>

namespace muster::transport {

void Reporter::link(const UniqueAddress& peer, LinkEvent event) {
    if (handler_) handler_->on_link(peer, event);
}
void Reporter::features(const UniqueAddress& peer, std::uint64_t agreed) {
    const std::uint64_t missing = (wire::feature_sessions | wire::feature_release_0_7) & ~agreed;
    if (handler_ && missing != 0) handler_->on_features_missing(peer, missing);
    if (wire::MetadataEndpoint* const endpoint = metadata())
        endpoint->on_metadata_link(peer, (agreed & wire::feature_metadata_gossip) != 0);
}
void Reporter::connect_refused(const Address& peer) {
    if (handler_) handler_->on_connect_refused(peer);
}
void Reporter::handshake_refused(const Address& peer, const Error& why) {
    if (handler_) handler_->on_handshake_refused(peer, why);
}
void Reporter::other_address(const Address& dialled, const Address& advertised) {
    if (handler_) handler_->on_other_address(dialled, advertised);
}
void Reporter::lookup_delayed(const Address& peer) {
    if (handler_) handler_->on_lookup_delayed(peer);
}
void Reporter::quarantined_by(const UniqueAddress& peer) {
    if (handler_) handler_->on_quarantined_by(peer);
}
void Reporter::quarantined_seen(const UniqueAddress& peer) {
    if (handler_) handler_->on_quarantined_seen(peer);
}
void Reporter::stalled(const Address& peer) {
    if (handler_) handler_->on_stalled(peer);
}
void Reporter::stall_ended(const Address& peer) {
    if (handler_) handler_->on_stall_ended(peer);
}
void Reporter::asks_dropped(const muster::detail::DroppedAsks& asks) {
    if (handler_) handler_->on_asks_dropped(asks);
}

void Reporter::lane_full(wire::Lane lane, std::string_view direction, const Address& peer, std::size_t bytes,
                         std::uint64_t refused) {
    if (!handler_) return;
    static constexpr wire::PerLane<std::string_view> contents{{"priority tells", "replies", "tells"}};
    handler_->on_lane_backlog({.kind = muster::detail::Backlog::Kind::Lane,
                               .name = fmt::format("{} {} {}", contents[lane], direction, peer.host_port()),
                               .bytes = bytes,
                               .dropped = refused});
}

void Reporter::report_sessions() {
    for (const SessionEnd& end : std::exchange(ended_, {}))
        if (session_handler_) session_handler_->on_session_ended(end);
}

} // namespace muster::transport
