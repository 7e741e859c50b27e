// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How a worker's Outlet sends to one node.
#include <memory>
#include <muster/transport/transport.hpp>

namespace muster {

/// Gathers one thread's tells to one node, and locks the queue once for all. The tells keep their order among
/// themselves, and with calls of TellRoute that come after a flush().
class Teller {
public:
    virtual ~Teller() = default; ///< flushes
    /// As TellRoute::tell(), but the tell leaves with flush(), or earlier when about 32 KiB have gathered.
    virtual TellResult tell(const Tell& tell) = 0;
    /// Sends the gathered tells. Call it when the thread has no more to tell at once.
    virtual void flush() = 0;
};

/// Never null. Each thread needs its own. It gathers only if `route` leads straight to the queues of an
/// association, and else sends each tell at once.
std::unique_ptr<Teller> teller_for(const TellRoute& route);

} // namespace muster
