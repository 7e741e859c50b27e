// SPDX-License-Identifier: Apache-2.0
/// Connects the transport's metadata frames to the node's metadata::Service.
#include "daemon_impl.hpp"
#include "metadata/service.hpp"
#include "node/common/previous_release.hpp"

namespace muster {

using Daemon = ClusterDaemonHandle::Daemon;

bool Daemon::attach_metadata(wire::MetadataChannel& channel) { return metadata_->attach(channel); }

void Daemon::on_metadata_link(const UniqueAddress& peer, bool has_feature) {
    metadata_->on_link(peer, has_feature);
}

void Daemon::on_metadata_frame(const UniqueAddress& peer, std::span<const std::byte> fields) {
    metadata_->on_frame(peer, fields);
}

void disable_metadata_gossip(const ClusterDaemonHandle& node) {
    Daemon::of(node)->member_metadata().disable_gossip();
}

} // namespace muster
