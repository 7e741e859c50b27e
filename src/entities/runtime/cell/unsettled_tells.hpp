// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A shard may move while a commit of turns is repeated. The tells of that commit then wait at the front of
/// their key's backlog, as one letter, until a host has claimed the row. The claim fences the commit, so the
/// row's version shows from then on whether it has landed (internals/actors.md, Durable turns).
///
/// No turn of the key runs before that claim, so a key has at most one such letter.
#include "entities/runtime/commits/saving.hpp"
#include "entities/runtime/common/records.hpp"
#include "pending_work.hpp"
#include <vector>

namespace muster::sharding {

/// For an entity whose commit has failed. The `later` tells have run after those of
/// the commit, and were in none.
void requeue_tells(const EntityPort& key, PendingWork& pending, UnsettledTells unsettled,
                   std::vector<EntityLetter> later);

/// After a claim, and before the entity starts. Unsettled tells wait again if their commit is absent. They
/// are forgotten if it has landed, and reported if the row proves neither.
void settle_tells(const EntityPort& key, PendingWork& pending, const StartingState& claimed);

} // namespace muster::sharding
