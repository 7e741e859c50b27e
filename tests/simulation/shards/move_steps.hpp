// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Faults aimed at a step of a shard's move (Fault::step).
#include <array>
#include <functional>
#include <list>
#include <muster/sim/world.hpp>

namespace muster::sim {

struct MoveStep {
    std::string_view name;
    std::string_view counter; ///< it rises on the node that takes the step
};
inline constexpr std::array move_steps = {
    MoveStep{"offer", "sharding.offers.sent"},      MoveStep{"accept", "sharding.offers.accepted"},
    MoveStep{"commit", "sharding.moves"},           MoveStep{"arrival", "sharding.offers.committed"},
    MoveStep{"resend", "sharding.messages.resent"}, MoveStep{"abort", "sharding.offers.aborted"},
    MoveStep{"survey", "sharding.surveys"},
};
/// Those of a key that follows its shard later (internals/actors.md, Loans).
inline constexpr std::array loan_steps = {
    MoveStep{"loan", "sharding.keys.lent"},
    MoveStep{"relay", "sharding.relays"},
    MoveStep{"return", "sharding.keys.returned"},
    MoveStep{"census", "sharding.censuses"},
};
/// Null for an unknown name.
const MoveStep* find_move_step(std::string_view name) noexcept;

class StepWatch {
public:
    explicit StepWatch(const World& world) : world_(world) {}

    /// Calls back once, from poll(), with the node that takes this step next.
    void on_next(const MoveStep& step, std::function<void(std::size_t node)> callback);
    /// Call it after each step of the World.
    void poll();

private:
    struct Seen {
        std::uint64_t life = 0;
        std::int64_t count = 0;
    };
    struct Watch {
        std::string_view counter;
        std::function<void(std::size_t)> callback;
        std::vector<Seen> seen; ///< by node
    };

    std::optional<std::size_t> update(Watch& watch) const;

    const World& world_;
    std::list<Watch> watches_;
};

} // namespace muster::sim
