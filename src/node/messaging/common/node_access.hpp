// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The parts of a node that replies and mailboxes use from any thread, also after the node has ended.
#include "net/loop_context.hpp"
#include "net/runtime_gate.hpp"
#include "net/send_budget.hpp"
#include <functional>
#include <memory>
#include <muster/node/dispatcher.hpp>
#include <muster/time.hpp>

namespace muster {

class Sender;

struct NodeAccess {
    /// Calls `use(runtime, sender)` unless the node has ended; says whether it did.
    template <class Use>
    bool pass(Use use) const {
        return gate->pass([&](net::Runtime& runtime) { use(runtime, *sender); });
    }
    /// As RuntimeGate::pass_as_leaf(). Only the node's loop closes the gate, so that needs no guard.
    template <class Use>
    bool pass_as_leaf(const Use& use) const {
        return is_on_loop() ? gate->pass_as_owner(use) : gate->pass_as_leaf(use);
    }
    bool is_on_loop() const noexcept {
        const boost::asio::execution_context* const running = net::SendBudget::of_this_thread().loop();
        return running == loop;
    }

    std::shared_ptr<RuntimeGate> gate;
    ClusterTransport* transport = nullptr; ///< valid inside pass()
    const Sender* sender = nullptr;        ///< valid inside pass()
    /// As ClusterDaemonHandle::call_after: the callback runs on the Runtime's thread, never inside this call.
    std::function<Registration(Duration, SyncFunction<void()>)> call_after;
    const void* loop = nullptr; ///< the execution context of the node's loop; only compared
};

} // namespace muster
