// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The state that a discovery source keeps between the lookups of each node that uses it.
#include "net/runtime_gate.hpp"
#include <map>
#include <muster/address.hpp>
#include <muster/net/runtime.hpp>
#include <mutex>
#include <utility>

namespace muster::platform {

/// Thread-safe. Only the node's own thread uses the State that it gets.
template <class State>
class PerNode {
public:
    /// Makes it from `runtime` and `arguments` at the first call. It is destroyed with this object, or by the
    /// first call after the end of its Runtime, whose address a later Runtime may have.
    template <class... Arguments>
    State& of(net::Runtime& runtime, const Address& self, const Arguments&... arguments) {
        const std::lock_guard lock{mutex_};
        std::erase_if(runtimes_, [](const auto& entry) { return entry.second.has_ended(); });
        OfRuntime& entry = runtimes_.try_emplace(&runtime).first->second;
        if (!entry.alive) entry.alive = lifetime_gate(runtime);
        return entry.states.try_emplace(self, runtime, arguments...).first->second;
    }

private:
    struct OfRuntime {
        std::shared_ptr<RuntimeGate> alive;
        std::map<Address, State> states;

        /// A forked child leaves its parent's states alone.
        bool has_ended() const noexcept { return alive && alive->is_closed() && !alive->is_orphaned(); }
    };

    std::mutex mutex_;
    std::map<const net::Runtime*, OfRuntime> runtimes_;
};

} // namespace muster::platform
