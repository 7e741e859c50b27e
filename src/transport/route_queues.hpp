// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the layers above may know of the queues behind a route of a HubTransport. The answers are false
/// for any other route, and so for one that a node with workers has wrapped. Any thread.
#include <muster/transport/transport.hpp>

namespace muster::transport {

/// A tell with a larger frame is fragmented, and takes no room from smaller ones.
inline constexpr std::size_t unfragmented_bytes_max = 256 * 1024;

/// True for every route of a HubTransport, also for the one to the node itself. A backlog then delays
/// only its own recipient, and a watch's notice stays behind all tells that are queued or wait for room.
bool has_lane_queues(const TellRoute& route) noexcept;
/// Whether it has accepted messages about watches that still wait behind a full queue or fragmented tells.
bool has_waiting_watch_messages(const TellRoute& route) noexcept;
/// Whether the peer has paused the recipient of `tell`.
bool is_recipient_paused(const TellRoute& route, const Tell& tell);
/// Whether the route refuses the application's tells because its node leaves.
bool is_peer_leaving(const TellRoute& route) noexcept;

} // namespace muster::transport
