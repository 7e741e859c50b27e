// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The live ActorAddresses of the process. Equal ones share a cell, so a lane knows each text at one place.
#include "actor_arena.hpp"

namespace muster::detail {

/// The cell of `path` on `node`, with a reference for the caller. Any thread.
ActorCell& register_actor(const Address& node, std::string_view path);
/// The same for node.address(), but faster when it is repeated. The uid has no effect.
ActorCell& register_actor(const UniqueAddress& node, std::string_view path);
/// Frees a cell whose last reference is gone. Any thread.
void unregister_actor(ActorCell& cell) noexcept;
/// The nodes that have addresses, and up to 512 that have had some. For tests.
std::size_t registered_actor_nodes() noexcept;

} // namespace muster::detail
