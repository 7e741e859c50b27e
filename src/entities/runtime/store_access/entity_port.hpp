// SPDX-License-Identifier: Apache-2.0
#pragma once
/// EntityPort is the interface through which the code that stores an entity reaches the entity's Cell. The
/// interface keeps that code independent of the cell's queues and scheduling.
#include "entities/runtime/common/actor_loop.hpp"
#include "entities/runtime/life/life_cycle.hpp"
#include "entities/runtime/turns/call.hpp"
#include "entities/runtime/turns/turn_owner.hpp"
#include "storage.hpp"

namespace muster::sharding {

class EntityState;

class EntityPort : public TurnOwner {
public:
    /// Null once the entity has ended.
    static EntityPort* of(const ActorBase& actor) noexcept { return actor.port_; }

    virtual const ActorContext& context() const noexcept = 0;
    virtual ActorLoop& loop() const noexcept = 0;
    virtual EntityState& state() noexcept = 0;
    /// Gives the key a newly constructed entity, in place of one that has not started.
    virtual void construct_entity() = 0;
    /// Call it for each write of the state. Returns the tag of its shape.
    virtual std::uint64_t note_state_write(std::size_t bytes) = 0;
    virtual LifeCycle life() const noexcept = 0;
    /// `event` is one of the requests that the entity ends.
    virtual void request(LifeEvent event) noexcept = 0;
    /// A send has taken effect, so a later failure is not one more of a series.
    virtual void note_progress() noexcept = 0;
    virtual bool has_exclusive_turn() const noexcept = 0;
    /// It has no turn, no message and no timer that keeps it alive.
    virtual bool is_idle() const noexcept = 0;

    /// Above that of every earlier activation on this host. It lacks the generation.
    virtual KeyFence next_fence() = 0;
    /// RowPruner::sent_floor() of its shard.
    virtual KeyFence sent_floor() const = 0;
    /// Whether the shard's fence can take the place of this key's. A lent key of the shard has an earlier
    /// one.
    virtual bool may_release_claim() = 0;

    /// Runs work of the library as a turn of this key. `completion` may be called before this returns.
    virtual void run_task(const TurnPlan& plan, boost::asio::awaitable<void> task,
                          TurnCompletion completion) = 0;
    /// Runs the handler of a reminder or a send in an exclusive turn. `message.manifest` names that turn in
    /// the log, and must outlive it.
    virtual void run_stored_message(const detail::ActorHandler& handler, Incoming message,
                                    TurnCompletion completion) = 0;
    /// Starts the turns that may run. This may destroy the key, so call it last, and not from a turn.
    virtual void drive() = 0;
    /// The same, from the loop at that time.
    virtual void drive_at(Instant due) = 0;

    Shard shard() const noexcept { return static_cast<Shard>(shard_of_key(key(), context().options.count)); }
    /// As MajorityClock::read(). A type without a store has only this host's clock.
    TimeBounds wall_bounds() const noexcept {
        const Now own = loop().runtime().now();
        const auto& storage = context().storage;
        return storage ? storage->majority_clock().read(own) : TimeBounds{own.wall, own.wall};
    }
    /// The time by which stored messages are due.
    WallTime wall_now() const noexcept { return wall_bounds().earliest; }

protected:
    /// For an entity that outlives its activation, in an abandoned turn.
    static void detach(ActorBase& actor) noexcept { actor.port_ = nullptr; }
};

} // namespace muster::sharding
