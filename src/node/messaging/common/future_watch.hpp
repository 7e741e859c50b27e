// SPDX-License-Identifier: Apache-2.0
#pragma once
/// FutureWatch: warns when use_future is used on a loop. Waiting for that future blocks the loop that may
/// have to complete it.
#include "net/runtime_gate.hpp"
#include <cstddef>
#include <memory>

namespace muster {

/// Warns once. An operation's initiation has only an executor, whose context may be destroyed by then. So the
/// watches of a process form a list, in which the address of the context is looked up.
class FutureWatch {
public:
    /// `context` is that of the loop's executor, and `index` as LoopMessaging::index().
    FutureWatch(std::shared_ptr<RuntimeGate> loop, const void* context, std::size_t index);
    ~FutureWatch();
    FutureWatch(const FutureWatch&) = delete;
    FutureWatch& operator=(const FutureWatch&) = delete;

    /// The calling thread makes a future for an operation of the loop with this context.
    static void note(const void* context);

private:
    /// Whether the calling thread runs this loop.
    bool warn_if_current();

    const std::shared_ptr<RuntimeGate> loop_;
    const void* const context_;
    const std::size_t index_;
    // Under the list's mutex.
    FutureWatch* next_ = nullptr;
    bool has_warned_ = false;
};

} // namespace muster
