// SPDX-License-Identifier: Apache-2.0
#include "move_steps.hpp"

#include <algorithm>
#include <span>

namespace muster::sim {

const MoveStep* find_move_step(std::string_view name) noexcept {
    for (const auto steps : {std::span<const MoveStep>{move_steps}, std::span<const MoveStep>{loan_steps}})
        if (const auto found = std::ranges::find(steps, name, &MoveStep::name); found != steps.end())
            return &*found;
    return nullptr;
}

void StepWatch::on_next(const MoveStep& step, std::function<void(std::size_t)> callback) {
    update(watches_.emplace_back(Watch{step.counter, std::move(callback), std::vector<Seen>(world_.size())}));
}

void StepWatch::poll() {
    watches_.remove_if([this](Watch& watch) {
        const auto node = update(watch);
        if (node) watch.callback(*node);
        return node.has_value();
    });
}

/// Returns a node whose counter has risen.
std::optional<std::size_t> StepWatch::update(Watch& watch) const {
    std::optional<std::size_t> found;
    for (std::size_t index = 0; index < watch.seen.size(); ++index) {
        const World::Node& node = world_[index];
        if (!node.running()) continue;
        const Seen now{node.lives, node.runtime->metrics().value(watch.counter)};
        const Seen before = std::exchange(watch.seen[index], now);
        if (now.count > (before.life == now.life ? before.count : 0)) found = index;
    }
    return found;
}

} // namespace muster::sim
