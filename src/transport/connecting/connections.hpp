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
    bool is_refused = false; ///< by every address of the name
    /// Set if the name has further addresses: those tried so far, the connected one included.
    std::vector<net::Endpoint> tried;
    Duration round_trip{}; ///< how long the connect that succeeded took
};

/// Tries the addresses of a host in turn, each with its share of the time until options.deadline. Skips
/// `tried`, unless no other address is left. Reports a delayed lookup to the node.
net::Task<ConnectOutcome> connect_to(Context& context, Address address, net::ConnectOptions options,
                                     net::NamedBy by, std::vector<net::Endpoint> tried = {});
/// Sends `goodbye` on a connection that nothing else uses any more, and lingers, in a task of its own.
void leave_connection(Context& context, std::shared_ptr<net::Connection> connection, Slice goodbye);
/// The link with `peer` broke. Reports ProcessEnded if its process ends within a moment.
void expect_process_end(Context& context, const UniqueAddress& peer,
                        std::unique_ptr<net::PeerProcess> process);

} // namespace muster::transport
