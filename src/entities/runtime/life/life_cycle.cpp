// SPDX-License-Identifier: Apache-2.0
#include "life_cycle.hpp"

#include "base/ensure.hpp"
#include <algorithm>

namespace muster::sharding {
namespace {

LifeCycle with_ending(LifeCycle life, LifeCycle::Ending ending) noexcept {
    if (life.is_inactive()) return life; // there is no entity to end
    // Handle the waiting messages first. Otherwise an on_start that calls passivate() would restart for ever.
    if (ending == LifeCycle::Ending::Passivate && life.is_activating())
        ending = LifeCycle::Ending::PassivateWhenDrained;
    life.ending = std::max(life.ending, ending);
    return life;
}

LifeCycle::Stop stop_of(LifeCycle life) noexcept {
    if (life.ending >= LifeCycle::Ending::Passivate || life.shard == LifeCycle::ShardState::Stays)
        return LifeCycle::Stop::Passivation;
    return life.shard == LifeCycle::ShardState::Leaves ? LifeCycle::Stop::Move : LifeCycle::Stop::Shutdown;
}

std::optional<LifeCycle> enter_if(bool is_possible, LifeCycle life, LifeCycle::Phase phase) noexcept {
    life.phase = phase;
    return is_possible ? std::optional{life} : std::nullopt;
}

} // namespace

bool is_consistent(LifeCycle life) noexcept {
    using Phase = LifeCycle::Phase;
    using Stop = LifeCycle::Stop;
    const bool has_stopped =
        life.phase == Phase::Stopping || life.phase == Phase::Stopped || life.phase == Phase::Deactivating;
    return (life.stop != Stop::None) == has_stopped &&
           (!life.is_inactive() || life.ending == LifeCycle::Ending::None) &&
           (life.stop <= Stop::Passivation || life.shard != LifeCycle::ShardState::Stays);
}

std::optional<LifeCycle> next_state(LifeCycle life, LifeEvent event) noexcept {
    using Phase = LifeCycle::Phase;
    using Ending = LifeCycle::Ending;
    using ShardState = LifeCycle::ShardState;
    switch (event) {
    case LifeEvent::Activate:
        return enter_if(life.is_inactive() && life.shard != ShardState::Leaves, life, Phase::Activating);
    case LifeEvent::Activated:
        return enter_if(life.is_activating() && !life.is_discarded(), life, Phase::Active);
    case LifeEvent::CallStopHook:
        life.stop = stop_of(life);
        return enter_if(life.is_active() && life.must_end(false) && !life.is_discarded(), life,
                        Phase::Stopping);
    case LifeEvent::StopHookEnded: return enter_if(life.phase == Phase::Stopping, life, Phase::Stopped);
    case LifeEvent::Deactivate:
        // on_stop, or an interleaving turn, may have passivated an entity that was to move.
        if (life.ending >= Ending::Passivate) life.stop = LifeCycle::Stop::Passivation;
        return enter_if(life.phase == Phase::Stopped && !life.is_discarded(), life, Phase::Deactivating);
    case LifeEvent::Deactivated: {
        const bool skips_steps = life.is_discarded() && life.phase != Phase::Stopping;
        return enter_if(life.is_in_transition() || skips_steps, {.shard = life.shard}, Phase::Inactive);
    }
    case LifeEvent::Reserve:
        return enter_if(life.is_inactive() && life.shard == ShardState::Stays, life, Phase::Reserved);

    case LifeEvent::PassivateWhenDrained: return with_ending(life, Ending::PassivateWhenDrained);
    case LifeEvent::Passivate: return with_ending(life, Ending::Passivate);
    case LifeEvent::Erase: return with_ending(life, Ending::Erase);
    case LifeEvent::Reload: return with_ending(life, Ending::Reload);
    case LifeEvent::Restart: return with_ending(life, Ending::Restart);
    case LifeEvent::Fence: return with_ending(life, Ending::Fence);

    case LifeEvent::ShardLeaves: life.shard = ShardState::Leaves; return life;
    case LifeEvent::ShardCloses: life.shard = ShardState::Closes; return life;
    }
    return std::nullopt;
}

void apply(LifeCycle& life, LifeEvent event) noexcept {
    const std::optional<LifeCycle> next = next_state(life, event);
    MUSTER_ENSURE(next.has_value(), "an entity takes the steps of its life cycle in their order");
    MUSTER_ENSURE(is_consistent(*next), "a transition keeps the invariants of the life cycle");
    life = *next;
}

} // namespace muster::sharding
