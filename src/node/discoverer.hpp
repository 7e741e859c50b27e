// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Discoverer polls DaemonConfig::discovery, and passes its answers to the core (protocol.md §5.8).
#include "cluster/core/core.hpp"
#include <functional>
#include <muster/net/task_group.hpp>
#include <muster/node/daemon.hpp>
#include <string>
#include <utility>
#include <vector>

namespace muster {

/// The part of DaemonConfig::validate() that concerns discovery.
result<void> validate_discovery(const DaemonConfig& config);

/// The node's loop. Everything that it refers to must outlive it. Without a source it lists no node.
class Discoverer {
public:
    using Input = std::function<void(const Now&, Effects&)>;
    /// Calls an input of the core, and carries out its effects.
    using Feed = std::function<void(const Input&)>;

    /// The lookups run in `tasks`, and end with it.
    Discoverer(net::Runtime& runtime, net::TaskGroup& tasks, const DaemonConfig& config, ClusterCore& core,
               Feed feed)
        : runtime_(runtime), tasks_(tasks), config_(config), core_(core), feed_(std::move(feed)) {}

    /// Begins to join through the source, if there is one.
    void start();
    /// Whether the last answer has this node.
    bool lists(const Address& node) const;
    /// Only the source knows what a terminating node is called.
    void advise_on_terminating(std::vector<BootstrapHold>& holds) const;
    /// Empty if the source knows no more than the core.
    std::string advice_on(const std::vector<BootstrapHold>& awaited) const;

private:
    net::Task<void> poll();
    void on_discovered(const std::vector<Address>& nodes, const std::vector<Address>& terminating);
    void log_bootstrap_holds() const;
    Duration lookup_pause() const;

    net::Runtime& runtime_;
    net::TaskGroup& tasks_;
    const DaemonConfig& config_;
    ClusterCore& core_;
    const Feed feed_;
    std::vector<Address> discovered_; ///< the last answer; sorted
};

} // namespace muster
