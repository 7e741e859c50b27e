// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the library knows of an ActorAddress beyond its public interface.
#include "actor_arena.hpp"
#include <muster/actor_address.hpp>

namespace muster::detail {

struct ActorAccess {
    /// The same object for all live addresses of one node; null for nobody. Usually touches no memory of
    /// the address itself.
    static const ActorNode* node(const ActorAddress& actor) noexcept {
        if (actor.is_nobody()) return nullptr;
        const ActorSlab* const slab = ActorSlab::of(actor.text_);
        return slab ? slab->node : ActorCell::of(actor.text_).node;
    }
    /// The address whose text() or path() `text` is, if it has an ActorPlace; else nobody. Whoever keeps a
    /// tell for later keeps this instead of a copy of the text, which the transport would have to look up.
    static ActorAddress owner_of(std::string_view text) noexcept;
    /// ActorAddress::of(node.address(), path), with nobody for an error.
    static ActorAddress of_or_nobody(const UniqueAddress& node, std::string_view path);
    /// Takes over a reference to `cell`.
    static ActorAddress adopt(ActorCell& cell) noexcept {
        const std::size_t path_at = cell.node->text.size();
        return {{cell.text(), path_at + cell.path_bytes}, path_at};
    }
};

} // namespace muster::detail
