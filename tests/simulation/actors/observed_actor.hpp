// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The entities of the scenario "actors" and their messages.
#include "actor_stage.hpp"
#include <muster/sharding/actors.hpp>

namespace muster::sim::actors {

/// Its reply is its id.
struct Numbered {
    using Reply = ActorHistory::Id;

    static Numbered next(ActorStage& stage, ActorHistory::Id from) {
        return {from, stage.history.next_id(), stage.world.elapsed().count()};
    }
    template <class Archive>
    void serialize(Archive& archive, unsigned /*version*/) {
        archive& sender& id& sent_at_ns;
    }

    ActorHistory::Id sender = 0;
    ActorHistory::Id id = 0;
    std::int64_t sent_at_ns = 0;
};
/// A plain handler.
struct Count : Numbered {
    static constexpr auto manifest = "count";
    static constexpr bool interleaves = false;
};
/// A coroutine that sleeps, asks, saves, and sets timers and reminders.
struct Work : Numbered {
    static constexpr auto manifest = "work";
    static constexpr bool interleaves = false;
};
/// A plain handler.
struct Credit : Numbered {
    static constexpr auto manifest = "credit";
    static constexpr bool interleaves = true;
};
/// A coroutine.
struct Visit : Numbered {
    static constexpr auto manifest = "visit";
    static constexpr bool interleaves = true;
};
/// Of a single timer.
struct Ring : Numbered {
    static constexpr auto manifest = "ring";
};
/// Of a reminder.
struct Recall : Numbered {
    static constexpr auto manifest = "recall";
};
/// Of a periodic timer.
struct Tick {
    static constexpr auto manifest = "tick";
};

/// The process that hosts an entity.
struct Site {
    std::string name;
    std::function<std::size_t()> cluster;
};

/// Tells the history everything that it does. Its asks form no cycle of waiting turns:
///
/// | Turn | Awaits |
/// |---|---|
/// | Work of front | Work of back; Visit or Credit of its partners |
/// | Work of back | Work of the singleton; Visit or Credit of its partners |
/// | Visit of either | Work of the singleton; Credit of its partners |
/// | any of the singleton | Credit |
/// | a hook of front | Credit of back |
/// | on_stop of back, in a move | Credit of front |
class ObservedActor : public Actor<ObservedActor, Count, Work, Credit, Visit, Ring, Recall, Tick> {
public:
    using Id = ActorHistory::Id;
    template <class T = void>
    using Awaitable = boost::asio::awaitable<T>;

    struct State {
        template <class Archive>
        void serialize(Archive& archive, unsigned /*version*/) {
            archive& stamp& padding;
        }
        ActorHistory::Stamp stamp = 0;
        std::string padding;
    };

    ObservedActor(ActorStage& stage, ActorKey::Type type, const Site& site);
    ~ObservedActor();
    ObservedActor(const ObservedActor&) = delete;
    ObservedActor& operator=(const ObservedActor&) = delete;

    Awaitable<> on_start(StartReason reason);
    Awaitable<> on_stop(StopReason reason);
    Id on(const Count& message);
    Awaitable<Id> on(const Work& message);
    Id on(const Credit& message);
    Awaitable<Id> on(const Visit& message);
    Id on(const Ring& message);
    Awaitable<Id> on(const Recall& message);
    void on(Tick message);

    State state;

private:
    class TurnScope;

    void change() { state.stamp = stage_.history.changed(id_, state.stamp); }
    void take(const Numbered& message, bool interleaves);
    bool has_time_for(const Numbered& message) const;
    bool draws(std::uint64_t one_in) { return stage_.is_busy && stage_.random.chance(1, one_in); }
    ActorKey any_key(ActorKey::Type type);
    ActorKey partner();

    Awaitable<> nap(Duration longest);
    Awaitable<> call_others();
    template <class Message>
    Awaitable<> call(ActorKey to);
    void tell(ActorKey to);
    Awaitable<> store();
    Awaitable<> set_recall();

    ActorStage& stage_;
    const ActorKey key_;
    const std::string host_;
    const std::size_t cluster_;
    Id id_ = 0;
};

// Actors tells types apart by their classes.
struct Front : ObservedActor {
    using ObservedActor::ObservedActor;
};
struct Back : ObservedActor {
    using ObservedActor::ObservedActor;
};
struct Lone : ObservedActor {
    using ObservedActor::ObservedActor;
};

} // namespace muster::sim::actors
