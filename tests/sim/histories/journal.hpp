// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Journal merges the logs of all incarnations with the player's own notes, so that one text tells what
/// happened in a history. "n2#3" is the third incarnation on machine 2.
#include "history.hpp"
#include <memory>
#include <muster/sim/world.hpp>
#include <utility>

namespace muster::histories {

std::string name_of(const sim::World::Node& node);

class Journal {
public:
    explicit Journal(const sim::World& world) : world_(world) {}

    void note(std::string text) { notes_.emplace_back(world_.now(), std::move(text)); }
    /// Keeps the log of the node's current incarnation beyond its end.
    void follow(const sim::World::Node& node);
    /// The lines from `origin` on, each with the seconds since then.
    std::string text_since(Instant origin) const;

private:
    using Line = std::pair<Instant, std::string>;

    const sim::World& world_;
    std::vector<Line> notes_;
    std::vector<std::pair<std::string, std::shared_ptr<MemoryLogSink>>> logs_;
};

} // namespace muster::histories
