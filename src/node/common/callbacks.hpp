// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Callbacks of the application, which may throw.
#include "base/what_of.hpp"
#include "net/application_calls.hpp"
#include "net/runtime_gate.hpp"
#include <exception>
#include <memory>
#include <utility>

namespace muster {

/// Counts and logs what a callback of the application threw; nothing once the node has ended.
inline void note_thrown(RuntimeGate& gate, const std::exception_ptr& thrown) {
    gate.pass([&](net::Runtime& runtime) {
        runtime.metrics().counter("node.subscribers.threw").add();
        runtime.log().warning("node.subscriber.threw", {}, {{"what", what_of(thrown)}});
    });
}

/// `callback` in a form that throws nothing: what it throws goes to note_thrown().
template <class Callback>
auto guarded(std::shared_ptr<RuntimeGate> gate, Callback callback) {
    return [gate = std::move(gate), callback = std::move(callback)](auto&&... told) mutable {
        try {
            net::note_application_call();
            callback(std::forward<decltype(told)>(told)...);
        } catch (...) {
            note_thrown(*gate, std::current_exception());
        }
    };
}

} // namespace muster
