// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Turns tells into messages in CAF's mailboxes.
#include "remote_actors.hpp"

namespace caf_bridge {

/// Handles a batch of RemoteMessageSink::deliver_batch. Call it inside Context::if_running. Tells that are
/// not the bridge's, or cannot be read, are counted as caf.dropped.unreadable.
void receive_tells(Context& context, RemoteActors& remotes, std::span<const muster::ReceivedTell> tells);

} // namespace caf_bridge
