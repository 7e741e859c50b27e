// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The host that a node advertises if it listens on all addresses and was given no --advertise (settings.md).
///
/// load() chooses it, and run_service() chooses again: before each restart, and while the node has not
/// joined. It is no setting: the effective settings leave it out, so that replicas can share them, and a
/// reload does not look at the network interfaces.
#include "peer_routes.hpp"
#include <functional>
#include <memory>
#include <muster/node/remote_adapter.hpp>
#include <optional>
#include <string>

namespace muster::config {

/// Makes the resolver's lease for a node that advertises `host`. Blocks while it reads files.
using LeaseMaker = std::function<result<std::shared_ptr<Lease>>(const std::string& host)>;

struct HostChoice {
    std::string host{};
    bool lacks_route = false; ///< it leads to no peer so far
    bool is_guess = false;    ///< it lacks a route, and the machine has other candidates
    /// A peer has reached this process there, so the host is kept for as long as the machine has it.
    bool is_proven = false;
};

/// A choice, what it was made from, and what was derived from it.
struct ChosenHost : HostChoice {
    FirstPeers peers{};
    std::weak_ptr<Lease> lease{}; ///< names `host` as its owner
    LeaseMaker make_lease{};      ///< empty if the settings ask for no lease
};

/// Whether the node listens on 0.0.0.0 or [::].
bool listens_on_all_addresses(const TcpTransportOptions& transport);

/// Errors: invalid_argument if the node advertises an address of this machine, but listens on all addresses
/// of the other family.
result<void> check_advertised_family(const TcpTransportOptions& transport);

/// Chooses among this machine's addresses in the family of `listen_host`, apart from loopback and link-local
/// ones. It takes the one that `peers` list beside another machine, or the one that leads to them, or else
/// `previous`. Blocks for the lookups, unless the machine has only one address.
///
/// Errors: address_not_available if the machine has no usable address yet, or if the names of all peers have
/// only addresses of the other family; invalid_argument if the seeds are such addresses, or if the routes do
/// not decide among the candidates, which its advice then lists; those of the system.
result<HostChoice> choose_host(const std::string& listen_host, const FirstPeers& peers,
                               const HostChoice& previous = {});

/// Another address of this machine, if the peers decide for it and `present` need not be kept. The
/// lookups run on `runtime`, and do not block it.
net::Task<std::optional<std::string>> find_better_host(net::Runtime& runtime, std::string listen_host,
                                                       ChosenHost present);

/// Before a restart: updates `chosen`, and the advertised host and the lease of `node`. An error changes
/// nothing. Blocks. Errors: those of the LeaseMaker, and invalid_argument if the host changes under a lease
/// of the program's own.
result<void> adopt_host(ChosenHost& chosen, HostChoice choice, RemoteAdapterConfig& node);
/// The same with a new choice. Further errors: address_not_available if there is none, and those of the
/// system.
result<void> choose_host_again(ChosenHost& chosen, RemoteAdapterConfig& node);

} // namespace muster::config
