// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The queue calls of a store as functions that block, and return text. An error is "error: " and its code.
#include "support.hpp"

namespace muster::store::test {

/// The name of the nth send of a sender. The texts below show it as "a1".
std::string send_name(char sender, int nth);
/// The texts below show it as "?id".
std::string reply_name(const std::string& id);

/// Sets a reminder or a kept reply of the committing key.
ReminderChange due_row(std::string name, std::int64_t due, std::string message = "m");
/// Commits `rows` as the next version of the key "sender", and throws if that fails.
void add_sends(EntityStore& store, std::vector<ReminderChange> rows);

/// "vVERSION[:STATE] shape SHAPE, N sends[, archive]"
std::string entity_row(EntityStore& store, KeyClaim claim);
Later<CommitVerdict> start_checked(EntityStore& store, KeyClaim claim, std::uint64_t version,
                                   CheckedTurnChanges changes);
/// "applied", "sends changed" or "row behind"
std::string verdict_of(const Later<CommitVerdict>& commit);
std::string commit_checked(EntityStore& store, KeyClaim claim, std::uint64_t version,
                           CheckedTurnChanges changes);
/// The names with spaces between them, and " cut" if the page is.
std::string waiting_names(EntityStore& store, WaitingRowQuery query, std::string key = "alice");
/// As waiting_names(), but each row is "KEY/NAME#SEQUENCE@DUE=MESSAGE".
std::string waiting_rows(EntityStore& store, WaitingRowQuery query, std::string key = "alice");
/// "N reminders, N sends of N bytes, N replies"
std::string row_counts(EntityStore& store, std::string key = "alice");
// These three sort their rows or keys.
std::string recent_replies(EntityStore& store, std::string key = "alice");
std::string archived_replies(EntityStore& store, const std::vector<std::string>& ids,
                             std::string key = "alice");
std::string taken_keys(EntityStore& store, std::int64_t now, std::int64_t retry_at,
                       std::size_t count_max = 1000);
/// "KEY/NAME" for each, sorted.
std::string taken_rows(EntityStore& store, const DueRowQuery& query);
/// The pages of accounts(), each with "KEY/NAME" for its rows.
std::vector<std::vector<std::string>> upcoming_pages(EntityStore& store, std::int64_t wake_by);
/// "TYPE@WAKE_AT" for each.
std::string overdue_types(EntityStore& store, std::int64_t wake_by);

/// Reads all sends and reminders of a small key.
inline const WaitingRowQuery all_waiting{.reminders = {.due_by = WallTime{1'000'000}, .rows_max = 100},
                                         .senders = {.senders_max = 100, .rows_per_sender = 100}};

} // namespace muster::store::test
