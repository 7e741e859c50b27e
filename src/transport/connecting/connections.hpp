// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Opening and closing connections, whatever they are for.
#include "transport/common/context.hpp"
#include <vector>

namespace muster::transport {

struct ConnectOutcome {
    std::shared_ptr<net::Connection> connection; ///< decorated; null if there is none
    std::optional<Error> error;                  ///< empty if the decorator refused the connection
    bool is_resolved = false;
    bool is_refused = false; ///< by every address of the name at which the peer can listen
    /// The peer's likely addresses were all in `tried` already, so a failure is no news.
    bool had_only_fallbacks = false;
    /// Set if the name has further addresses: those tried so far, the connected one included.
    std::vector<net::Endpoint> tried;
    Duration round_trip{};  ///< how long the connect that succeeded took
    net::Endpoint endpoint; ///< of the connection
};

/// How long the other addresses of a name may take, once the likely ones have refused.
enum class FallbackWait : std::uint8_t { Brief, UntilDeadline };

/// Tries the addresses of a host: the last good one, its family or else this node's, and then the rest
/// (protocol.md §16). Skips `tried`, unless no other address is left. Reports a delayed lookup to the node.
/// With Context::pipes it opens a pipe, and looks no name up.
net::Task<ConnectOutcome> connect_to(Context& context, Address address, net::ConnectOptions options,
                                     net::NamedBy by, std::vector<net::Endpoint> tried = {},
                                     FallbackWait wait = FallbackWait::Brief);
/// After a handshake with `peer` at `endpoint`, which connect_to() then tries first.
void remember_endpoint(Context& context, const Address& peer, const net::Endpoint& endpoint);
/// An IPv4 address is the same whether or not a socket shows it as IPv6.
wire::Endpoints endpoints_of(const net::Endpoint& dialler, const net::Endpoint& acceptor) noexcept;
/// Sends `goodbye` on a connection that nothing else uses any more, and lingers, in a task of its own.
void leave_connection(Context& context, std::shared_ptr<net::Connection> connection, Slice goodbye);
/// The link with `peer` broke. Reports ProcessEnded if its process ends within a moment.
void expect_process_end(Context& context, const UniqueAddress& peer,
                        std::unique_ptr<net::PeerProcess> process);

} // namespace muster::transport
