// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A letter or a timer that moves with its entity takes along the shapes of its first host, because the next
/// one may run another build (internals/actors.md, Shapes).
#include "entities/runtime/common/actor_context.hpp"
#include "entities/runtime/common/records.hpp"
#include <string_view>

namespace muster::sharding {

// For a message that leaves this host. The mark of an earlier host stays.
void mark_as_moved(const ActorContext& context, EntityLetter& letter);
void mark_as_moved(const ActorContext& context, TimerRecord& timer);

/// Whether a marked letter fits `handler`. After false, it is a dead letter and its ask has failed.
bool admits_moved(const ActorContext& context, std::string_view key, const detail::ActorHandler& handler,
                  const EntityLetter& letter);

} // namespace muster::sharding
