// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a node that is in no cluster waits for, and how an operator ends the wait (protocol.md §5.12, §5.13).
#include <cstdint>
#include <muster/cluster/core/report.hpp>
#include <string>
#include <string_view>
#include <vector>

namespace muster {

/// What a discovery source promises about its lists. ClusterSettings::bootstrap_expect_all relies on it.
enum class DiscoveryCoverage : std::uint8_t {
    /// A list may omit running nodes, as a cached DNS reply does.
    Partial,
    /// A list has every node of all data centers, but one machine may read an old one for a while. A
    /// rejoining node therefore still waits for the voters of its last cluster.
    Complete,
    /// As Complete, and a lookup returns the list as it was at one instant during that lookup. A node that
    /// has been listed stays listed until its process has ended.
    CompleteAndCurrent,
};

/// Why a node is in no cluster.
enum class JoinWaitCause : std::uint8_t {
    Starting,        ///< it has no seeds, join command or application version yet
    DiscoveryFailed, ///< its last lookup has failed, or none has ended
    NotListed,       ///< discovery does not list it
    Admission,       ///< it has sent a Join
    Nodes,           ///< it waits for the replies or commits of other nodes
    NoBootstrap,     ///< all nodes that it knows are in no cluster, but it may not form one
    TooFewNodes,     ///< all nodes that it knows are in no cluster, but fewer than bootstrap-expect agree
    Bootstrapping,   ///< a bootstrap is under way
};
/// "starting", "discovery-failed", "not-listed", "admission", "nodes", "no-bootstrap", "too-few-nodes" or
/// "bootstrapping".
std::string_view to_string(JoinWaitCause cause) noexcept;

/// What keeps a node out of a cluster, at one moment. The texts are for people, and may change.
struct JoinWait {
    JoinWaitCause cause = JoinWaitCause::Starting;
    std::string reason{};               ///< one clause, which names no node of `nodes`
    std::string advice{};               ///< the step that helps; empty if the wait ends by itself
    std::vector<BootstrapHold> nodes{}; ///< whom it waits for, sorted by address
    bool can_force_bootstrap = false;   ///< ClusterDaemonHandle::force_bootstrap() would begin an attempt
};

/// What an operator confirms to ClusterDaemonHandle::force_bootstrap_with().
struct ForcedBootstrapOptions {
    std::vector<Address> confirmed_off{}; ///< the nodes that do not run
    /// A connection that is accepted and then closed during the handshake counts as silence, so its node can
    /// be confirmed as off. A proxy closes like that for a dead machine. **So does a running member that has
    /// other credentials, or is at its limit of connections.**
    bool closed_is_off = false;
};

/// The outcome of ClusterDaemonHandle::force_bootstrap(), if no node has objected.
struct ForcedBootstrap {
    bool is_formed = false; ///< this node has formed a cluster; otherwise nothing has changed
    /// The nodes that do not reply and were not confirmed to be off, sorted. Empty if `is_formed`.
    std::vector<BootstrapHold> silent{};
};

} // namespace muster
