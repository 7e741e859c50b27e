// SPDX-License-Identifier: Apache-2.0
#include "entity_state.hpp"

#include "sharding/actors/common/encoded.hpp"
#include <muster/hash.hpp>

namespace muster::sharding {

std::uint64_t digest_of_state(std::string_view bytes) {
    return Hasher{"entity state"}.add(bytes).finish().low | 1U;
}

std::shared_ptr<ActorBase> EntityState::replace(std::shared_ptr<ActorBase> actor) noexcept {
    original_.reset();
    return std::exchange(actor_, std::move(actor));
}

std::string EntityState::encode(const detail::ActorType& type) const {
    std::string state = type.state_of ? Encoded{type.state_of(*actor_)}.text() : std::string{};
    if (original_ && original_->digest == digest_of_state(state)) return original_->bytes;
    return state;
}

void EntityState::adopt(const detail::ActorType& type, std::string_view bytes, bool is_inherited) {
    const auto decoded = type.decode_state ? type.decode_state(*actor_, payload_of(bytes)) : result<void>{};
    // A key that has not started since it left a host of 0.4.0 lacks `is_stateless`, however often it moves.
    if (!decoded && !(bytes.empty() && is_inherited)) {
        const auto converted = type.convert_state ? type.convert_state(*actor_, payload_of(bytes)) : decoded;
        if (converted) return;
        throw ErrorException{{Errc::malformed,
                              {},
                              "its state cannot be decoded: " + converted.error().message() +
                                  "; convert it in on_unreadable_state, or use `muster entity erase`"}};
    }
    const Encoded own{type.state_of ? type.state_of(*actor_) : detail::Encodable{}};
    if (!own.error() && own.view().size() < bytes.size())
        original_ = std::make_unique<Original>(Original{std::string{bytes}, digest_of_state(own.view())});
}

} // namespace muster::sharding
