// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How the frame MetadataGossip passes between a transport and its node (wire.md, Member metadata). The
/// transport does not look into it. Like the frames of sessions, it is not part of the public ClusterFrame.
#include "session_frames.hpp"
#include <cstddef>
#include <muster/address.hpp>
#include <span>

namespace muster::wire {

inline constexpr std::byte metadata_frame_number{49};
static_assert(frame_number_end <= std::to_integer<std::uint32_t>(metadata_frame_number));

inline bool is_metadata_frame(std::span<const std::byte> body) noexcept {
    return !body.empty() && body.front() == metadata_frame_number;
}

/// The transport's side. Runtime's thread.
class MetadataChannel {
public:
    /// Best effort, as a membership message. `fields` follow the frame's number. A peer without the feature
    /// is reported by TransportHandler::on_features_missing().
    virtual void send_metadata(const UniqueAddress& to, std::span<const std::byte> fields) = 0;

protected:
    ~MetadataChannel() = default;
};

/// The node's side, which a TransportHandler may implement. Runtime's thread. No call may use the transport.
class MetadataEndpoint {
public:
    /// When the transport starts. `channel` lives as long as the transport. True: offer the feature.
    virtual bool attach_metadata(MetadataChannel& channel) = 0;
    /// `peer` has answered a handshake at its address, so frames on an earlier connection may be lost.
    virtual void on_metadata_link(const UniqueAddress& peer, bool has_feature) = 0;
    virtual void on_metadata_frame(const UniqueAddress& peer, std::span<const std::byte> fields) = 0;

protected:
    ~MetadataEndpoint() = default;
};

} // namespace muster::wire
