// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What an ActorAddress caches for the transport.
#include <muster/actor_address.hpp>

namespace muster::detail {

struct ActorAccess {
    /// hash_value(actor.node()).
    static std::size_t node_hash(const ActorAddress& actor) noexcept { return actor.rep_->node->hash; }
    /// A hint that any lane of any transport may overwrite, so each use checks it against the path.
    static std::atomic<std::uint32_t>& path_number(const ActorAddress& actor) noexcept {
        return actor.rep_->path_number;
    }
};

} // namespace muster::detail
