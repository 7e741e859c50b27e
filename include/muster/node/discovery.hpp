// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Finds the nodes of a cluster without a seed list (operations/deployment.md, protocol.md §5.8).
/// libmuster-platform has sources for DNS, files and Kubernetes: muster/platform/discovery.hpp.
#include <cstddef>
#include <cstdint>
#include <muster/address.hpp>
#include <muster/cluster/core/bootstrap.hpp>
#include <muster/net/runtime.hpp>
#include <string>
#include <vector>

namespace muster {

/// A place where a node of this cluster may run.
struct DiscoveredNode {
    std::string host; ///< an IP address or a name; preferably the one that the node advertises
    std::uint16_t port = 0;
    /// The node is being shut down and may still be a member. No cluster is bootstrapped unless it answers.
    bool is_terminating = false;
    /// Voters with ClusterSettings::bootstrap_expect_all treat the node as not listed: it does not join, and
    /// no bootstrap waits for it. Set this only if the node's own lookups do too, and never again once any
    /// lookup has returned false. Otherwise a second cluster can form (protocol.md §5.12).
    bool has_never_started = false;
    bool operator==(const DiscoveredNode&) const = default;
};

/// A source of addresses, for DaemonConfig::discovery. Answers may be late, partial or stale, unless
/// node_coverage() promises more.
class Discovery {
public:
    using Nodes = result<std::vector<DiscoveredNode>>;
    /// A longer answer counts as a failed lookup.
    static constexpr std::size_t nodes_max = 4096;

    virtual ~Discovery() = default;
    /// Names the deployment, such as "dns:muster.example:2551". It must be equal on all nodes of a cluster:
    /// two clusters heal into one only if their cluster names and these names are equal.
    virtual std::string name() const = 0;
    /// Lists all nodes, including the caller, whose advertised address is `self`. A node runs one lookup at a
    /// time, on the thread of `runtime`. The lookup must not block that thread. It must complete by
    /// `deadline`, and soon after a cancellation. An exception counts as an error.
    virtual net::Task<Nodes> lookup(net::Runtime& runtime, Address self, Instant deadline) = 0;
    /// Tells an operator what the terminating node at `node` is called and how to remove it, for the log and
    /// `muster why`. Called on the thread of a lookup, which it must not block. Must not throw.
    virtual std::string advice_on_terminating(const Address& node) const {
        return "if " + node.host_port() + " has stopped for good, remove it from " + name();
    }
    /// What this source promises about its answers; always the same. ClusterSettings::bootstrap_expect_all
    /// needs more than Partial, and a broken promise can then form a second cluster.
    virtual DiscoveryCoverage node_coverage() const noexcept { return DiscoveryCoverage::Partial; }
    /// Tells an operator how to end the wait for these nodes under ClusterSettings::bootstrap_expect_all. It
    /// replaces JoinWait::advice, unless it is empty. Called as advice_on_terminating() is.
    virtual std::string advice_on_awaited_nodes(const std::vector<BootstrapHold>& /*nodes*/) const {
        return {};
    }
};

} // namespace muster
