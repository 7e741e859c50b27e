// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the layers above may know of the queues behind a route of the TCP transport. The answers are false
/// for any other route, and so for one that a node with workers has wrapped. Any thread.
#include <muster/transport/transport.hpp>

namespace muster::transport {

/// Whether both nodes had fair-queues at their last handshake. False for a node's route to itself.
bool has_fair_queues(const TellRoute& route) noexcept;

} // namespace muster::transport
