// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The parts of a node that replies and mailboxes use from any thread, also after the node has ended.
#include "net/runtime_gate.hpp"
#include "sender.hpp"
#include <functional>
#include <memory>
#include <muster/node/dispatcher.hpp>
#include <muster/time.hpp>

namespace muster {

struct NodeAccess {
    /// Calls `use(runtime, sender)` unless the node has ended; says whether it did.
    template <class Use>
    bool pass(Use use) const {
        return gate->pass([&](net::Runtime& runtime) { use(runtime, *sender); });
    }

    std::shared_ptr<RuntimeGate> gate;
    ClusterTransport* transport = nullptr; ///< valid inside pass()
    const Sender* sender = nullptr;        ///< valid inside pass()
    /// As ClusterDaemonHandle::call_after: the callback runs on the Runtime's thread, never inside this call.
    std::function<Registration(Duration, SyncFunction<void()>)> call_after;
};

} // namespace muster
