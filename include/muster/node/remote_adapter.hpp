// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ClusterRemoteAdapter: daemon, TCP transport, heartbeats and split-brain resolution tied into one node.
#include <muster/node/daemon.hpp>
#include <muster/transport/atomr.hpp>
#include <muster/transport/tcp.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace muster {

/// The configuration of a node.
struct RemoteAdapterConfig {
    TcpTransportOptions transport;
    /// Starts with the resolver keep-majority, which `daemon.sbr.reset()` turns off. If you replace it by a
    /// new DaemonConfig without `sbr`, the node gets that resolver when it starts.
    DaemonConfig daemon = [] { // a designated initialiser would warn in programs that use -Wextra
        DaemonConfig first;
        first.sbr.emplace();
        first.began_with_sbr = true;
        return first;
    }();
    AtomrOptions atomr{}; ///< tells to and from atomr-cluster nodes; off by default

    /// Whether these settings are good, each by itself and with the others: start() refuses what this
    /// refuses. Errors: invalid_argument, with "setting <name>" as subject and a right value as advice;
    /// mismatch when the node's certificate does not have its roles or its data center.
    result<void> validate() const;
};

/// The node of most applications: listens, then runs a daemon on that transport. Everything that
/// ClusterDaemonHandle can do is a function of this object, too; daemon() is the reference's way to say so.
class ClusterRemoteAdapter : public ClusterDaemonHandle {
public:
    /// Errors: settings, and the listener's (address_in_use, ..). Nothing is left behind on an error.
    /// Beyond loopback, except in the simulator, a node needs Tls::Require or TlsOptions::insecure, and one
    /// that is its own only seed needs ClusterSettings::bootstrap_expect. validate() does not check these.
    /// It waits briefly for a port that is in use, as net::Runtime::listen does.
    MUSTER_SAME_FLAGS
    static result<ClusterRemoteAdapter> start(net::Runtime& runtime, RemoteAdapterConfig config,
                                              std::shared_ptr<RemoteMessageSink> sink = nullptr);

    ClusterDaemonHandle& daemon() noexcept { return *this; }
    const ClusterDaemonHandle& daemon() const noexcept { return *this; }
    const Address& address() const noexcept { return address_; }
    /// The address of an actor of this node: the sender of its tells. Throws ErrorException for a path that
    /// ActorAddress::check_path refuses.
    ActorAddress actor(std::string_view path) const { return ActorAddress::of(address_, path).value(); }
    /// The address to which atomr-cluster nodes send. Absent without AtomrOptions::listen_host.
    const std::optional<Address>& atomr_address() const noexcept { return atomr_address_; }

private:
    ClusterRemoteAdapter(Address address, ClusterDaemonHandle daemon);
    Address address_;
    std::optional<Address> atomr_address_;
};

/// A running node, as start_node() and config::Service make it.
using Node = ClusterRemoteAdapter;

/// Starts a node of the cluster `cluster` on this machine alone, without TLS. It listens at `listen`,
/// "host:port" with a loopback address or one of the simulator, and joins through `seeds`: the same list on
/// every node, each entry exactly as that node has it in `listen`. A new cluster forms once all seeds run.
/// With two or more, a seed that starts again returns to its cluster. Without seeds a node forms a cluster
/// whenever it starts. Of a split cluster the majority goes on (keep-majority). A downed node stays stopped.
/// A seed without a port takes that of `listen`, unless that is 0. For anything else fill a
/// RemoteAdapterConfig. Errors: an invalid address, one beyond loopback, and those of Node::start.
///
///     auto ada = muster::start_node(*runtime, "demo", "127.0.0.1:2551").value();
///     auto bob = muster::start_node(*runtime, "demo", "127.0.0.1:2552", {"127.0.0.1:2551"}).value();
result<ClusterRemoteAdapter> start_node(net::Runtime& runtime, std::string_view cluster,
                                        std::string_view listen, const std::vector<std::string>& seeds = {});

} // namespace muster
