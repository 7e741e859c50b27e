// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Entity stores in SQLite and PostgreSQL (operations/entity-store.md). Part of libmuster-store.
#include <muster/sharding/entity_store.hpp>
#include <string_view>

namespace muster {

/// Opens `sqlite:PATH`, or a `postgresql://` or `postgres://` URL of libpq. One store serves all entity types
/// of a process. It runs on two threads of its own, or up to five with a backlog, and reaches the database
/// with its first call; so opening neither blocks nor fails while the database is away. No error contains a
/// password. Its destructor waits up to 250 ms for each thread. One that is stuck ends later, as may a `done`
/// that it runs.
///
/// Errors: invalid_argument for an empty, unknown or malformed location; not_supported in a forked child for
/// an SQLite file that was open at the fork; those of starting a thread.
/// SQLite cannot lock such a file in the child, so destroy its store and close your own connections to it
/// before the fork.
result<std::shared_ptr<EntityStore>> open_entity_store(std::string_view location);

} // namespace muster
