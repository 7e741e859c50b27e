// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Rooms in two releases of an application. Release 2 appends `bonus` to a message and to the state.
#include "journal.hpp"
#include <boost/serialization/version.hpp>

namespace actor_load {

struct Open {
    static constexpr auto manifest = "open";
    unsigned ticks = 0;
    void serialize(auto& archive, unsigned) { archive& ticks; }
};
struct Tick {
    static constexpr auto manifest = "tick";
};

template <int release>
struct Score {
    static constexpr auto manifest = "score";
    using Reply = bool; // false once the room has ended
    long points = 0;
    long bonus = 0;
    void serialize(auto& archive, unsigned version) {
        archive& points;
        if (release == 2 && version >= 1) archive& bonus;
    }
};
template <int release>
struct Match {
    unsigned ticks_left = 0;
    long points = 0;
    long bonus = 0;
    void serialize(auto& archive, unsigned version) {
        archive& ticks_left& points;
        if (release == 2 && version >= 1) archive& bonus;
    }
};

} // namespace actor_load

BOOST_CLASS_VERSION(actor_load::Score<2>, 1)
BOOST_CLASS_VERSION(actor_load::Match<2>, 1)

namespace actor_load {

template <int release>
struct Room : muster::Actor<Room<release>, Open, Score<release>, Tick> {
    explicit Room(const Journal& to) : journal(to) {}

    void on_start(muster::StartReason reason) const { journal.add("start", this->key(), name_of(reason)); }
    void on(Open open) {
        state.ticks_left = open.ticks;
        this->start_periodic_timer("tick", Tick{}, 50ms);
    }
    awaitable<bool> on(Score<release> score) {
        co_await this->sleep(10ms);
        if (state.ticks_left == 0) co_return false;
        state.points += score.points;
        state.bonus += score.bonus;
        journal.add("scored", this->key(), release);
        co_return true;
    }
    void on(Tick) {
        if (--state.ticks_left > 0) return;
        this->cancel_timer("tick");
        journal.add("ended", this->key(), state.points, state.bonus, release);
    }

    const Journal& journal;
    Match<release> state;
};

/// Opens one room after another. It scores in every second one, and leaves the others to their timers.
template <int release>
awaitable<void> play(Client client, muster::ActorsRef<Room<release>> rooms) {
    for (unsigned round = 0; client.goes_on; ++round) {
        const std::string key = client.key(client.number) + '-' + std::to_string(round);
        const Open open{20 + client.number};
        const auto opened = co_await rooms.ask(key, open, patience);
        if (!client.journal.check(key, opened)) co_return;
        long points = 0;
        for (const Score<release> score{1, 1};; ++points) {
            if (round % 2 == 0) break;
            const auto scored = co_await rooms.ask(key, score, patience);
            if (!client.journal.check(key, scored) || !*scored) break;
        }
        client.journal.add("played", key, points, release);
    }
}

} // namespace actor_load
