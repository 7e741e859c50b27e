// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A node's limits on sending, for layers that buffer messages before they know the receiver.
#include <cstddef>
#include <muster/error.hpp>

namespace muster {

class ClusterDaemonHandle;

/// The largest body of a tell to any peer. SIZE_MAX on a transport of the application, whose limit is
/// unknown.
std::size_t tell_bytes_max_of(const ClusterDaemonHandle& node);
void note_send_limits(const ClusterDaemonHandle& node, std::size_t tell_bytes_max,
                      std::size_t association_bytes_max);

/// Whether an ask was refused because the queue to its receiver is full. A full table of asks has the same
/// code, but says nothing about the receiver.
bool is_queue_full(const Error& refusal);

} // namespace muster
