// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The state that a discovery source keeps between the lookups of each node that uses it.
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
    /// Makes it from `runtime` and `arguments` at the first call. It lives as long as this object.
    template <class... Arguments>
    State& of(net::Runtime& runtime, const Address& self, const Arguments&... arguments) {
        const std::lock_guard lock{mutex_};
        return states_[&runtime].try_emplace(self, runtime, arguments...).first->second;
    }

private:
    std::mutex mutex_;
    std::map<const net::Runtime*, std::map<Address, State>> states_;
};

} // namespace muster::platform
