// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What threads other than its loop's may use of a transport, for as long as there is one.
#include "counters.hpp"
#include "net/loop_loan.hpp"
#include "net/runtime_gate.hpp"
#include <atomic>
#include <muster/net/runtime.hpp>

namespace muster::transport {

/// A RuntimeGate to one loop of a transport, with the things that lie behind it. A route may be told through
/// while, and after, its transport and Runtime die on another thread. cut() waits for whoever is inside
/// use(), and use() does nothing afterwards.
class Lifeline {
public:
    /// `node` runs the application's callbacks. It is `loop`, unless that is an I/O loop.
    Lifeline(net::Runtime& loop, net::Runtime& node, Counters& counters)
        : gate_(loop), node_(node), counters_(counters), loan_(net::LoopLoan::of(loop.executor())) {}

    /// Calls `use(loop, counters)` unless the transport is gone.
    template <class Use>
    void use(Use&& what) {
        gate_.pass([&](net::Runtime& loop) { what(loop, counters_); });
    }
    /// Posts a callback of the application, unless the transport is gone.
    void post_callback(UniqueFunction<void()> callback) {
        gate_.pass([&](net::Runtime&) { node_.post(std::move(callback)); });
    }
    /// Also valid after cut().
    net::LoopLoan& loan() const noexcept { return *loan_; }
    void cut() { gate_.close(); }

private:
    RuntimeGate gate_;
    net::Runtime& node_;
    Counters& counters_;
    const std::shared_ptr<net::LoopLoan> loan_;
};

} // namespace muster::transport
