// SPDX-License-Identifier: Apache-2.0
/// Connects the frames that the transport does not decode to the node's services.
#include "daemon_impl.hpp"
#include "metadata/service.hpp"
#include "node/common/previous_release.hpp"
#include "ownership/service.hpp"

namespace muster {

using Daemon = ClusterDaemonHandle::Daemon;

bool Daemon::attach_metadata(wire::MetadataChannel& channel) { return metadata_->attach(channel); }

void Daemon::on_metadata_link(const UniqueAddress& peer, bool has_feature) {
    metadata_->on_link(peer, has_feature);
}

void Daemon::on_metadata_frame(const UniqueAddress& peer, std::span<const std::byte> fields) {
    metadata_->on_frame(peer, fields);
}

bool Daemon::attach_grants(wire::GrantChannel& channel) { return ownership_->attach(channel); }

void Daemon::on_grant_frame(const UniqueAddress& peer, std::span<const std::byte> fields) {
    ownership_->on_grant_frame(peer, fields);
}

void Daemon::on_grant_unsent(const UniqueAddress& to, std::span<const std::byte> fields) {
    ownership_->send_as_tell(to, fields);
}

void disable_metadata_gossip(const ClusterDaemonHandle& node) {
    Daemon::of(node)->member_metadata().disable_gossip();
}

void disable_grant_frames(const ClusterDaemonHandle& node) {
    Daemon::of(node)->ownership()->disable_grant_frames();
}

} // namespace muster
