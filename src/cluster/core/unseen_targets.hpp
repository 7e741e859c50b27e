// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Queries about unseen_gossip_targets() that do not build the list. Defined in gossip_targets.cpp.
#include "gossip_targets.hpp"
#include <functional>
#include <muster/cluster/state/membership.hpp>

namespace muster {

/// Whether `holds` is true of every unseen gossip target. Asks in member order, until the first false.
bool all_unseen_targets(const MembershipState& state, const std::function<bool(const UniqueAddress&)>& holds);

bool has_unseen_target(const MembershipState& state);

/// As select_gossip_target(), but a member without a link is not preferred for lacking the version.
std::optional<UniqueAddress> select_linked_gossip_target(const MembershipState& state,
                                                         const ClusterSettings& settings,
                                                         const RandomSource& random,
                                                         std::span<const UniqueAddress> linked);

} // namespace muster
