// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Lets the reader of a Connection wait for bytes without a receive() (runtime.md, Callbacks).
#include "reusable_task.hpp"

namespace muster::net {

/// The connections of muster's Runtimes implement this too, and so does TLS around them.
class ReadableSignal {
public:
    /// Posts `reader` once, when bytes arrive or the stream ends, also by close(Close::Abort). Call it after
    /// try_receive() has returned false, and with no receive() in flight. False: the caller has to await
    /// receive(), for example to learn why the stream has ended.
    virtual bool post_when_readable(ReusableTask& reader) noexcept = 0;
    /// Withdraws post_when_readable(). A task that is posted already stays so.
    virtual void forget_reader() noexcept = 0;

protected:
    ~ReadableSignal() = default;
};

} // namespace muster::net
