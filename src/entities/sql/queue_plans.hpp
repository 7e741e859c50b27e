// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The arguments of calls on waiting rows as ranges of an index, which SQLite and PostgreSQL read alike.
#include "entities/store/call.hpp"

namespace muster::store {

/// A commit may consume its sends if, in each of these ranges, no row comes before `name`.
struct SendCheck {
    std::string from;
    std::string_view name;
    bool is_consumed = false; ///< then the row must exist; otherwise a ReminderChange removes it
    bool is_senders_last = false;
};
/// By name. They refer to `request`, which is a checked commit.
std::vector<SendCheck> send_checks(const Request& request);

/// The reminders from (`from_due`, `from_name`) on, with a due time of at most `due_by`.
struct ReminderRange {
    std::int64_t from_due = 0;
    std::string from_name;
    std::int64_t due_by = 0;
};
/// They leave out the due time 0, which all sends have.
std::vector<ReminderRange> reminder_ranges(const WaitingRowQuery::Reminders& query);

/// The first rows of the first senders, among the names from `from` on and below `end`. No count is 0.
struct SendRange {
    std::string from;
    std::string end;
    std::uint32_t senders_max = 0;
    std::uint32_t rows_per_sender = 0;
};
std::vector<SendRange> send_ranges(const WaitingRowQuery& query);

} // namespace muster::store
