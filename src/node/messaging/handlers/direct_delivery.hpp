// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The Dispatcher's part on an I/O loop (internals/workers.md, Delivery on I/O loops).
///
/// A tell goes the *direct way* if the I/O loop itself hands it to a mailbox, a DirectRecipient or the
/// application's sink. All others take the detour through the node's loop (transport/loop_receiver.hpp).
/// A detoured tell finds its handler only when it arrives there. So once the handlers have changed, no tell
/// goes the direct way until the detour of its lane is empty.
#include "delivery_port.hpp"
#include "handler_table.hpp"
#include "transport/loop_receiver.hpp"
#include <memory>

namespace muster {

/// An I/O loop holds a guard from its choice of the sink until the sink has returned.
using SinkCalls = StripedGate<16>;

/// What an I/O loop uses of a Dispatcher. It is valid inside the gate of that Dispatcher's node.
struct DispatcherParts {
    HandlerTable* table = nullptr;
    RemoteMessageSink* sink = nullptr; ///< null if there is none
    SinkCalls* sink_calls = nullptr;   ///< null unless the sink accepts calls on I/O loops
};

/// The receiver does not own the Dispatcher, so that no handler ends with it.
std::unique_ptr<transport::LoopReceiver> make_direct_receiver(net::Runtime& io_loop,
                                                              std::shared_ptr<Delivery::Port> port,
                                                              const DispatcherParts& parts);

} // namespace muster
