// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a database returns for a call, and the outcome that follows from it.
#include "entities/store/call.hpp"
#include <span>

namespace muster::store {

/// | Call           | Rows         | number                          | time         | name        | value   |
/// |----------------|--------------|---------------------------------|--------------|-------------|---------|
/// | Generation     | 1            | generation                      |              |             |         |
/// | Load           | 1            | version                         |              |             | state   |
/// | LoadRow        | first        | version                         | shape        |             | state   |
/// |                | second       | sends                           | has archive  |             |         |
/// | a read of rows | per row      | sequence                        | due          | name        | message |
/// | CountWaiting   | first        | sends                           | their bytes  |             |         |
/// |                | second       | reminders                       | replies      |             |         |
/// | TakeDueRows    | per row      |                                 |              | key         | name    |
/// | Peek           | 0 or 1       | version                         |              |             | state   |
/// | List           | per key      | version                         | size         | key         |         |
/// | CountShapes    | per shape    | rows                            | shape        |             |         |
/// |                | next page    | -1                              |              | key         |         |
/// | ListUpcoming   | two per row  |                                 |              | key         |         |
/// |                |              | sequence                        | due          | name        | message |
/// |                | next page    | -1                              | wake_at      | name        | key     |
/// | ListOverdue    | per type     |                                 | wake_at      | type        |         |
/// | ListUnused     | per row      | version                         | type's bytes | type, key   | fence   |
/// | ListSenders    | per sender   |                                 |              | sender      |         |
/// | either scan    | once         | -1                              | rows read    | server      |         |
/// |                | its last row | -2                              | column       | its bytes   |         |
/// | Prune          | 1            | deleted rows                    |              | floor       |         |
/// | a write        | 0            |                                 |              |             |         |
/// | a refused call | 1            | prior_version or prior_sequence | verdict or 0 | prior_fence |         |
///
/// The index mixes the keys of all types, so a List passes at most 50 000 of its entries. A last row with the
/// number -1 has the key at which it stopped.
struct Row {
    std::size_t call = 0;   ///< its index in the batch
    bool is_fenced = false; ///< or refused with a CommitVerdict
    std::int64_t number = 0;
    std::int64_t time = 0;
    std::string name{};
    std::optional<std::string> value{};
};

/// A fence as it is stored: four big-endian numbers of 8 bytes, which compare as the fence does.
std::string fence_bytes(const KeyFence& fence);

/// The name that statements get: a reminder's, or the key of the shard's row of the type muster.shards. That
/// row's fence is the shard's floor.
std::string name_parameter(const Request& request);

/// Moves from `rows`, which are those of this call. `is_repeated`: an earlier attempt may have been
/// committed.
Outcome outcome_of(const Request& request, std::span<Row> rows, bool is_repeated);

} // namespace muster::store
