// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Membership messages as self-contained bytes, for an application's own GossipTransport (wire.md, Gossip
/// packets). A frame relies on the handshake of its connection for the wire version, the receiver and the
/// sender of a Beat. A packet carries all three. The functions are pure, and any thread may call them.
#include <cstddef>
#include <muster/buffer.hpp>
#include <muster/cluster/protocol/messages.hpp>
#include <muster/error.hpp>
#include <span>

namespace muster {

/// The arguments of one call of GossipTransport::send().
struct GossipPacket {
    Destination to;
    ClusterMessage message;
};

/// The bytes have no checksum and no signature. A message with gossip holds the whole membership state, so
/// its size grows with the cluster (porting.md).
/// Errors: too_large above 16 MiB, invalid_argument for a text or an address that has no wire form.
result<Slice> encode_gossip_packet(const Destination& to, const ClusterMessage& message);

/// Reads exactly one packet. Any bytes are safe, and the result does not refer to them. Errors: malformed,
/// too_large, mismatch (no common wire version, or too old a release), not_supported (a message that only a
/// later release knows).
result<GossipPacket> decode_gossip_packet(std::span<const std::byte> bytes);

} // namespace muster
