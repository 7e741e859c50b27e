// SPDX-License-Identifier: Apache-2.0
#pragma once
/// EntityState: the application's entity, and the bytes of its `state`.
#include <muster/sharding/actor_base.hpp>

namespace muster::sharding {

/// Never 0.
std::uint64_t digest_of_state(std::string_view bytes);

class EntityState {
public:
    /// Null without an entity.
    const std::shared_ptr<ActorBase>& actor() const noexcept { return actor_; }
    /// Returns the previous one.
    std::shared_ptr<ActorBase> replace(std::shared_ptr<ActorBase> actor) noexcept;

    /// Decodes or converts the bytes into the entity. Throws ErrorException.
    void adopt(const detail::ActorType& type, std::string_view bytes, bool is_inherited);
    /// An unchanged state keeps the bytes that it came in, if they have fields which this program lacks.
    /// Throws ErrorException if the Serializer refuses it.
    std::string encode(const detail::ActorType& type) const;
    bool has_unknown_fields() const noexcept { return original_ != nullptr; }
    void forget_unknown_fields() noexcept { original_.reset(); }

private:
    struct Original {
        std::string bytes;
        std::uint64_t digest = 0; ///< of this program's encoding of them
    };

    std::shared_ptr<ActorBase> actor_;
    std::unique_ptr<Original> original_;
};

} // namespace muster::sharding
