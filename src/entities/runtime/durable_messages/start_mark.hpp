// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A start that ends the process cannot record its own failure. So before a key starts for a suspect reminder
/// or send, the host *marks* the row of that message. Any outcome of the start or of the message's turn
/// replaces the mark, and a host that still finds the mark counts a failed start (internals/actors.md,
/// Failures).
///
/// The mark is a postponement with a fixed error text, so it needs no format of its own. A first mark counts
/// no failure, and no mark changes when the message is due. These functions do no I/O.
#include "stored_row.hpp"

namespace muster::sharding {

bool has_start_mark(const StoredMessage& message) noexcept;
/// Starts for this message have repeatedly not finished, and the pause after the last one is not over.
bool forbids_start(const StoredMessage& message, WallTime now) noexcept;
void set_start_mark(StoredMessage& message, std::string_view key, WallTime now);

} // namespace muster::sharding
