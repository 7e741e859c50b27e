// SPDX-License-Identifier: Apache-2.0
#pragma once
/// HandledTells keeps the tells whose turns wait for one commit, so that they can follow their shard if the
/// commit fails (internals/actors.md, Durable turns). They count in their loop's memory.
#include "entities/runtime/common/loop_memory.hpp"
#include "entities/runtime/common/records.hpp"
#include "entities/runtime/turns/call.hpp"
#include <cstddef>
#include <vector>

namespace muster::sharding {

class HandledTells {
public:
    HandledTells() = default;
    HandledTells(HandledTells&& other) noexcept;
    HandledTells& operator=(HandledTells&&) = delete;
    ~HandledTells() { release_memory(); }

    /// The tell of a turn that has succeeded, at the end of that turn.
    void add(Call& call, LoopMemory& memory);
    std::size_t size() const noexcept { return letters_.size(); }
    /// They have as many bytes as make a key busy.
    bool is_full() const noexcept { return bytes_ >= limits::busy_bytes; }
    /// Oldest first.
    std::vector<EntityLetter> take_all();

private:
    void release_memory() noexcept;

    std::vector<EntityLetter> letters_;
    std::size_t bytes_ = 0;
    LoopMemory* memory_ = nullptr;
};

} // namespace muster::sharding
