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
    DaemonConfig daemon;
    AtomrOptions atomr{}; ///< tells to and from atomr-cluster nodes; off by default

    /// Whether these settings are good, each by itself and with the others: start() refuses what this
    /// refuses. Errors: invalid_argument, with "setting <name>" as subject and a right value as advice;
    /// mismatch when the node's certificate does not have its roles or its data center.
    result<void> validate() const;
};

/// A configuration with the values that `release` recommends (reference/defaults.md). They are starting
/// values, so what you assign afterwards wins. Assign single fields of `*daemon.sbr`, because a new
/// SbrSettings lacks the recommended times. The values of a release never change. A program that loads its
/// settings uses config::Program::release_defaults. Errors: invalid_argument for an unknown release.
///
///     auto config = muster::release_defaults("0.14").value();
///     muster::sim::EntityKit kit{{.nodes = 3, .config = config}};
result<RemoteAdapterConfig> release_defaults(std::string_view release);

/// The node of most applications: listens, then runs a daemon on that transport. Everything that
/// ClusterDaemonHandle can do is a function of this object, too; daemon() is the reference's way to say so.
class ClusterRemoteAdapter : public ClusterDaemonHandle {
public:
    /// Errors: settings, and the listener's (address_in_use, ..). Nothing is left behind on an error.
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

/// Starts a node of the cluster `cluster` with the settings that most have. It listens at `listen`,
/// "host:port" with a literal address that the others can dial, and joins through `seeds`: the same list on
/// every node, each entry exactly as that node has it in `listen`. The first one founds the cluster when no
/// other lets it in, so a list of two or more brings it back to its cluster when it starts again. Without
/// seeds a node founds a cluster whenever it starts. Of a split cluster the majority goes on (keep-majority).
/// A seed without a port takes that of `listen`, unless that is 0. For anything else fill a
/// RemoteAdapterConfig. Errors: an address that is none, and those of ClusterRemoteAdapter::start.
///
///     auto ada = muster::start_node(*runtime, "demo", "127.0.0.1:2551").value();
///     auto bob = muster::start_node(*runtime, "demo", "127.0.0.1:2552", {"127.0.0.1:2551"}).value();
result<ClusterRemoteAdapter> start_node(net::Runtime& runtime, std::string_view cluster,
                                        std::string_view listen, const std::vector<std::string>& seeds = {});

} // namespace muster
