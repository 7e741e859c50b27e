// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Moves an open connection from the loop that accepted it to an I/O loop of the same Runtime.
#include <memory>
#include <muster/net/runtime.hpp>

namespace muster::net {

/// An open connection that belongs to no loop. It may be destroyed on any thread, also after the Runtime,
/// which resets the connection.
class DetachedConnection {
public:
    virtual ~DetachedConnection() = default;
    /// Once, on the thread of the I/O loop `loop`. The connection first gives the bytes that its former loop
    /// had received and nobody had read, so the stream has no gap. Errors: no_memory, limit_reached.
    virtual result<std::unique_ptr<Connection>> attach(Runtime& loop) = 0;
};

/// The connections of every Runtime that has I/O loops implement this too.
class DetachableConnection {
public:
    /// No receive or send may be in flight. Afterwards the Connection acts as a closed one, and its end does
    /// nothing to the socket. Errors: cancelled, after which the connection is as usable as before; closed.
    virtual Task<result<std::unique_ptr<DetachedConnection>>> detach() = 0;

protected:
    ~DetachableConnection() = default;
};

} // namespace muster::net
