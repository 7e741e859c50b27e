// SPDX-License-Identifier: Apache-2.0
#include "handled_tells.hpp"

#include "entities/runtime/turns/turns.hpp"
#include <optional>
#include <utility>

namespace muster::sharding {

HandledTells::HandledTells(HandledTells&& other) noexcept
    : letters_(std::move(other.letters_)), bytes_(std::exchange(other.bytes_, 0)), memory_(other.memory_) {}

void HandledTells::add(Call& call, LoopMemory& memory) {
    std::optional<EntityLetter> tell =
        call.id() == 0 ? call.message().keep() : std::move(static_cast<Turn&>(call).tell);
    if (!tell) return; // it has begun as an ask
    const EntityLetter& letter = letters_.emplace_back(*std::move(tell));
    const std::size_t bytes = sizeof(letter) + letter.payload.size() + letter.trace_context.size();
    bytes_ += bytes;
    memory_ = &memory;
    memory.add(bytes);
}

std::vector<EntityLetter> HandledTells::take_all() {
    release_memory();
    return std::exchange(letters_, {});
}

void HandledTells::release_memory() noexcept {
    if (bytes_ > 0) memory_->remove(std::exchange(bytes_, 0));
}

} // namespace muster::sharding
