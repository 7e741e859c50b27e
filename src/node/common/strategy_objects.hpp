// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Turns objects of the built-in strategies, and a SplitBrainResolver, into the settings that they stand for.
///
/// A program of atomr-cluster passes such objects. The daemon treats any object as a custom rule, which gets
/// no vote, no electorate and no quorum for leases. As settings, the built-in strategies keep all three, and
/// the node can join nodes that name the same strategy in their settings.
#include <muster/error.hpp>
#include <muster/node/daemon.hpp>

namespace muster {

/// Leaves other strategies, subclasses and providers as they are. A provider first replaces a
/// DaemonConfig::sbr in which nothing was changed.
/// Errors: invalid_argument if DaemonConfig::sbr contradicts an object.
result<void> adopt_strategy_objects(DaemonConfig& config);

} // namespace muster
