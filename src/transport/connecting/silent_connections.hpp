// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The connections by whose end a few monitors learn that this process has exited (transport.md, Silent
/// connections).
///
/// Nothing is sent on one between its handshake and its Goodbye, so the kernel closes it with a FIN however
/// busy the process was. This class never closes one with a FIN, unless a Goodbye has gone ahead.
#include "acceptor.hpp"
#include "transport/common/context.hpp"
#include <span>
#include <vector>

namespace muster::transport {

/// The dialling side. The other one is a Link in Phase::Silent. The node's loop, also with I/O loops.
class SilentConnections {
public:
    /// A verdict needs two witnesses, and one may fail together with this node.
    static constexpr std::size_t connections_max = 3;

    SilentConnections(Context& context, Acceptor& acceptor);

    /// As TransportControl::keep_silent_connections().
    void keep(std::span<const UniqueAddress> monitors);
    /// Says Goodbye on all of them.
    void close_all() { keep({}); }
    /// Dials no more. A connection that is still open is reset when the transport's tasks are cancelled.
    void stop();
    net::Task<void> join() { return dials_.join(); }

private:
    struct Witness {
        UniqueAddress peer;
        std::shared_ptr<net::Connection> connection; ///< null until the peer has agreed to keep it
        std::optional<AbortAt> linger;               ///< from the Goodbye on
    };

    net::Task<void> open(std::shared_ptr<Context> keep, std::shared_ptr<Witness> witness);
    /// Null if there is no reply, or the peer does not keep the connection.
    net::Task<std::shared_ptr<net::Connection>> dial(UniqueAddress peer);
    net::Task<void> await_end(std::shared_ptr<Context> keep, std::shared_ptr<Witness> witness);
    void close(Witness& witness);

    Context& context_;
    Acceptor& acceptor_;
    net::TaskGroup dials_;
    std::vector<std::shared_ptr<Witness>> witnesses_; ///< open or being dialled; at most connections_max
    std::vector<UniqueAddress> monitors_;             ///< of the last keep()
    /// After a failed dial. It is one for all peers, because the usual causes are a proxy or a lack of CPU.
    /// A new monitor ends it.
    Duration pause_{};
    Instant next_dial_ = Instant::min();
};

} // namespace muster::transport
