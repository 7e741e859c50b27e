// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Which of the leader's actions the electorate allows (protocol.md §9.5). Pure functions.
#include "cluster/protocol/electorate.hpp"
#include <muster/cluster/state/membership.hpp>
#include <span>

namespace muster {

/// Whether the leader of `state` may act at all. `excused` is as for MembershipState::convergence().
bool may_act_under(const LeaderMandate& mandate, const MembershipState& state,
                   std::span<const UniqueAddress> excused);

/// Drops the actions that have to wait for a decree, or for convergence. New Up members keep consecutive
/// numbers.
void restrict_to(const LeaderMandate& mandate, const MembershipState& state,
                 std::span<const UniqueAddress> excused, LeaderActions& actions);

} // namespace muster
