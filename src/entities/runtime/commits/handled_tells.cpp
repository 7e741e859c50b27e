// SPDX-License-Identifier: Apache-2.0
#include "handled_tells.hpp"

#include <utility>

namespace muster::sharding {

HandledTells::HandledTells(HandledTells&& other) noexcept
    : letters_(std::move(other.letters_)), coroutines_(std::exchange(other.coroutines_, 0)),
      bytes_(std::exchange(other.bytes_, 0)), memory_(other.memory_) {}

void HandledTells::add(const Call& call, LoopMemory& memory) {
    if (call.id() != 0) {
        ++coroutines_;
        return;
    }
    const EntityLetter& letter = letters_.emplace_back(call.message().keep());
    const std::size_t bytes = sizeof(letter) + letter.payload.size() + letter.trace_context.size();
    bytes_ += bytes;
    memory_ = &memory;
    memory.add(bytes);
}

std::vector<EntityLetter> HandledTells::take_repeatable() {
    release_memory();
    return std::exchange(letters_, {});
}

void HandledTells::release_memory() noexcept {
    if (bytes_ > 0) memory_->remove(std::exchange(bytes_, 0));
}

} // namespace muster::sharding
