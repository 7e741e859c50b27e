// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the simulated entities and their callers share.
#include "../scenario.hpp"
#include "actor_history.hpp"
#include <muster/sim/world.hpp>

namespace muster::sim {

/// The keys are numbered: first those of the type "front", then those of "back", then the singleton.
struct ActorKey {
    enum class Type : std::uint8_t { Front, Back, Singleton };
    static constexpr std::size_t per_type = 6;
    static constexpr std::size_t count = 2 * per_type + 1;

    static constexpr ActorKey of(Type type, std::size_t index = 0) noexcept {
        return {static_cast<std::size_t>(type) * per_type + index};
    }
    Type type() const noexcept { return static_cast<Type>(number / per_type); }
    std::size_t index() const noexcept { return number % per_type; }
    /// Within its type.
    std::string text() const { return std::to_string(index()); }
    std::string name() const {
        return type() == Type::Singleton ? "the singleton"
                                         : (type() == Type::Front ? "front " : "back ") + text();
    }

    std::size_t number = 0;
};

/// It outlives the World, because an abandoned turn may keep its entity beyond the Actors.
struct ActorStage {
    /// Far above the time for which the entities keep a message waiting.
    static constexpr std::chrono::seconds ask_timeout{40};

    ActorStage(World& in, const Scenario& of);

    /// In whole milliseconds.
    std::chrono::milliseconds draw_time(Duration longest) {
        return std::chrono::milliseconds{random.between(0, longest / std::chrono::milliseconds{1})};
    }
    /// Reports it unless a fault may be the cause.
    void note_failure(const std::string& sender, ActorKey to, const Error& why);
    void check_reply(const std::string& sender, ActorKey to, ActorHistory::Id message,
                     const result<ActorHistory::Id>& reply);

    World& world;
    const Scenario& scenario;
    const Scenario::ActorSettings settings;
    Random random;
    ActorHistory history;
    bool is_busy = true;      ///< false: entities begin nothing of their own any more
    bool is_finished = false; ///< the cluster is about to stop
    std::uint64_t singleton_ticks = 0;
};

} // namespace muster::sim
