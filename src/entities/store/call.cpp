// SPDX-License-Identifier: Apache-2.0
#include "call.hpp"

#include "row_names.hpp"
#include <algorithm>
#include <charconv>
#include <fmt/format.h>
#include <limits>

namespace muster::store {
namespace {

constexpr std::uint64_t stored_number_max = std::numeric_limits<std::int64_t>::max();
/// Of each list in a call.
constexpr std::size_t changes_max = 65'536;
constexpr std::size_t archive_lookups_max = 256;

template <class T>
Call typed_call(Request request, EntityStore::Done<T> done) {
    auto untyped = [done = std::move(done)](Outcome outcome) mutable {
        if (!outcome) return done(outcome.error());
        if constexpr (std::is_void_v<T>)
            done(result<void>{});
        else
            done(std::get<T>(std::move(*outcome)));
    };
    return {std::move(request), std::move(untyped)};
}

result<void> check_reminders(const std::vector<ReminderChange>& reminders, const KeyClaim& claim) {
    if (reminders.size() > changes_max || bytes_of(reminders) > value_bytes_max)
        return Error{Errc::too_large, "entity store: the reminders and sends of one commit",
                     fmt::format("use at most {}, with {} bytes together", changes_max, value_bytes_max)};
    for (const ReminderChange& change : reminders) {
        if (change.scope && !change.message)
            return Error{Errc::invalid_argument, "entity store", "a send has no message"};
        const Request alone{
            Kind::SetReminder, {change.scope ? change.scope : claim.scope, change.key, {}}, 0, change.name};
        if (auto ok = check_limits(alone); !ok) return ok;
    }
    return {};
}

Error invalid_call(std::string advice) { return {Errc::invalid_argument, "entity store", std::move(advice)}; }

bool is_whole_send_name(std::string_view name) {
    return is_send_name(name) && name.size() >= sender_name_bytes && name.size() <= name_bytes_max;
}

result<void> check_reply_names(const std::vector<std::string>& names, std::size_t count_max) {
    if (names.size() > count_max)
        return Error{Errc::too_large, fmt::format("entity store: {} names of replies", names.size()),
                     fmt::format("use at most {} in one call", count_max)};
    for (const std::string& name : names)
        if (!is_reply_name(name) || name.size() > name_bytes_max)
            return invalid_call("only the name of a kept reply can be in the archive");
    return {};
}

result<void> check_commit(const CommitChecks& checks, const std::vector<ReminderChange>& reminders) {
    const auto& consumed = checks.consumed_sends;
    if (std::max(checks.base_version, checks.shape) > stored_number_max)
        return Error{Errc::too_large, "entity store: base version or shape", "use numbers below 2^63"};
    if (consumed.size() > changes_max)
        return Error{Errc::too_large, fmt::format("entity store: {} consumed sends", consumed.size()),
                     fmt::format("use at most {} in one commit", changes_max)};
    if (checks.erased_reply && checks.erased_reply->size() > value_bytes_max)
        return Error{Errc::too_large, "entity store: the message of erased replies",
                     fmt::format("use at most {} bytes", value_bytes_max)};
    if (!std::ranges::all_of(consumed, is_whole_send_name))
        return invalid_call("a consumed send does not have the name of a send");
    const auto is_consumed = [&consumed](const ReminderChange& change) {
        return !change.scope && std::ranges::binary_search(consumed, change.name);
    };
    if (std::ranges::adjacent_find(consumed) != consumed.end() || std::ranges::any_of(reminders, is_consumed))
        return invalid_call("a commit names a consumed send twice");
    return check_reply_names(checks.archived_replies, changes_max);
}

result<void> check_query(const WaitingRowQuery& query) {
    if (query.sends.size() > changes_max)
        return Error{Errc::too_large, fmt::format("entity store: a query of {} senders", query.sends.size()),
                     fmt::format("use at most {}", changes_max)};
    if ((!query.senders.after.empty() && !is_whole_send_name(query.senders.after)) ||
        !std::ranges::all_of(query.sends, is_whole_send_name, &WaitingRowQuery::Sends::after))
        return invalid_call("`after` is not the name of a send");
    return {};
}

result<void> check_prune(const PruneQuery& query) {
    if (query.rows.size() > pruned_rows_max)
        return Error{Errc::too_large, fmt::format("entity store: {} rows to prune", query.rows.size()),
                     fmt::format("use at most {} in one call", pruned_rows_max)};
    if (std::ranges::any_of(query.rows, [&query](const UnusedRow& row) { return row.fence >= query.floor; }))
        return invalid_call("the floor must be above the fence of each pruned row");
    return {};
}

result<void> check_details(const Request& request) {
    if (const CommitChecks* checks = request.checks()) return check_commit(*checks, request.reminders);
    if (const auto* query = std::get_if<WaitingRowQuery>(&request.details)) return check_query(*query);
    if (const auto* names = std::get_if<std::vector<std::string>>(&request.details))
        return check_reply_names(*names, archive_lookups_max);
    if (const auto* query = std::get_if<PruneQuery>(&request.details)) return check_prune(*query);
    if (std::holds_alternative<ScanPosition>(request.details) && request.number == 0)
        return invalid_call("`from` is not the `next` of a page of this scan");
    if (request.kind == Kind::ListUpcoming && request.number == 0)
        return invalid_call("`from` is not the `next` of a page of upcoming rows");
    return {};
}

Request commit_request(KeyClaim claim, std::uint64_t version, TurnChanges changes) {
    Request request{changes.erases ? Kind::Erase : (changes.state ? Kind::Save : Kind::Touch),
                    std::move(claim), version};
    if (request.kind == Kind::Save) request.value = std::move(*changes.state);
    request.reminders = std::move(changes.reminders);
    for (ReminderChange& change : request.reminders) {
        change.wake_at = std::max(change.wake_at, change.due);
        if (!change.scope) change.key = request.claim.key;
    }
    return request;
}

std::vector<std::string> sorted_set(std::vector<std::string> names) {
    std::ranges::sort(names);
    names.erase(std::unique(names.begin(), names.end()), names.end());
    return names;
}

/// Removes a number and the colon after it.
template <class Number>
bool take_cursor_number(std::string_view& text, Number& number) {
    const auto [end, problem] = std::from_chars(text.data(), text.data() + text.size(), number);
    text.remove_prefix(static_cast<std::size_t>(end - text.data()));
    if (problem != std::errc{} || !text.starts_with(':')) return false;
    text.remove_prefix(1);
    return true;
}

bool read_cursor(std::string_view cursor, Request& request) {
    std::size_t key_bytes = 0;
    if (!take_cursor_number(cursor, request.retry_at.ms) || !take_cursor_number(cursor, key_bytes) ||
        key_bytes > cursor.size())
        return false;
    request.claim.key = cursor.substr(0, key_bytes);
    request.name = cursor.substr(key_bytes);
    return true;
}

/// Without a number of rows, check_limits() refuses it. No cluster has an empty name, so the empty position
/// is before all rows.
Request scan_request(Kind kind, std::shared_ptr<const StoreScope> scope, std::string_view cursor) {
    Request request{.kind = kind, .claim = {std::move(scope), {}, {}}, .details = ScanPosition{}};
    if (!cursor.empty())
        for (std::string& part : std::get<ScanPosition>(request.details)) {
            std::size_t bytes = 0;
            if (!take_cursor_number(cursor, bytes) || bytes > cursor.size()) return request;
            part = cursor.substr(0, bytes);
            cursor.remove_prefix(bytes);
        }
    request.number = kind == Kind::ListUnused ? listed_rows_max : scanned_rows_max;
    return request;
}

} // namespace

bool removes_send(const ReminderChange& change) noexcept {
    return !change.scope && !change.message && is_send_name(change.name);
}

std::size_t detail_bytes(const Request& request) noexcept {
    std::size_t bytes = 0;
    const auto add = [&bytes](const std::string& text) { bytes += sizeof(std::string) + text.size(); };
    if (const CommitChecks* checks = request.checks()) {
        std::ranges::for_each(checks->consumed_sends, add);
        std::ranges::for_each(checks->archived_replies, add);
        if (checks->erased_reply) add(*checks->erased_reply);
    } else if (const auto* query = std::get_if<WaitingRowQuery>(&request.details)) {
        std::ranges::for_each(query->sends, add, &WaitingRowQuery::Sends::after);
    } else if (const auto* names = std::get_if<std::vector<std::string>>(&request.details)) {
        std::ranges::for_each(*names, add);
    } else if (const auto* prune = std::get_if<PruneQuery>(&request.details)) {
        std::ranges::for_each(prune->rows, add, &UnusedRow::key);
    }
    return bytes;
}

std::size_t bytes_of(const std::vector<ReminderChange>& reminders) noexcept {
    std::size_t bytes = 0;
    for (const ReminderChange& change : reminders)
        bytes += change.key.size() + change.name.size() + (change.message ? change.message->size() : 0);
    return bytes;
}

Call generation(std::string cluster, std::string identity, EntityStore::Done<std::uint64_t> done) {
    auto scope = std::make_shared<const StoreScope>(StoreScope{std::move(cluster), {}, {}});
    return typed_call<std::uint64_t>({Kind::Generation, {std::move(scope), std::move(identity), {}}},
                                     std::move(done));
}

Call load(KeyClaim claim, EntityStore::Done<StoredState> done) {
    return typed_call<StoredState>({Kind::Load, std::move(claim)}, std::move(done));
}

Call release_claim(KeyClaim claim, std::uint64_t shard, EntityStore::Done<void> done) {
    return typed_call<void>({.kind = Kind::Release, .claim = std::move(claim), .shard = shard},
                            std::move(done));
}

Call save(KeyClaim claim, std::uint64_t version, std::string state, EntityStore::Done<void> done) {
    return typed_call<void>({Kind::Save, std::move(claim), version, {}, std::move(state)}, std::move(done));
}

Call erase(KeyClaim claim, std::uint64_t version, EntityStore::Done<void> done) {
    return typed_call<void>({Kind::Erase, std::move(claim), version}, std::move(done));
}

Call set_reminder(KeyClaim claim, StoredReminder reminder, EntityStore::Done<void> done) {
    return typed_call<void>({Kind::SetReminder, std::move(claim), reminder.sequence, std::move(reminder.name),
                             std::move(reminder.message), reminder.due},
                            std::move(done));
}

Call clear_reminder(KeyClaim claim, std::string name, std::uint64_t sequence, EntityStore::Done<void> done) {
    return typed_call<void>({Kind::ClearReminder, std::move(claim), sequence, std::move(name)},
                            std::move(done));
}

Call list_stored_keys(std::shared_ptr<const StoreScope> scope, const StoredKeyQuery& query,
                      EntityStore::Done<StoredKeyPage> done) {
    return typed_call<StoredKeyPage>({.kind = Kind::List,
                                      .claim = {std::move(scope), std::max(query.prefix, query.from), {}},
                                      .number = query.count_max,
                                      .value = query.prefix + std::string(key_bytes_max + 1, '\xff')},
                                     std::move(done));
}

Call load_unclaimed(KeyClaim claim, EntityStore::Done<StoredState> done) {
    return typed_call<StoredState>({Kind::Peek, std::move(claim)}, std::move(done));
}

Call load_entity_row(KeyClaim claim, std::uint64_t shard, EntityStore::Done<StoredEntityRow> done) {
    return typed_call<StoredEntityRow>({.kind = Kind::LoadRow, .claim = std::move(claim), .shard = shard},
                                       std::move(done));
}

Call commit_checked_turns(KeyClaim claim, std::uint64_t version, CheckedTurnChanges changes,
                          EntityStore::Done<CommitVerdict> done) {
    Request request = commit_request(std::move(claim), version, std::move(changes.changes));
    std::ranges::sort(changes.consumed_sends);
    request.details = CommitChecks{changes.base_version.value_or(0),
                                   request.kind == Kind::Save ? changes.shape : 0,
                                   std::move(changes.consumed_sends),
                                   changes.next_send_wake_at,
                                   sorted_set(std::move(changes.archived_replies)),
                                   std::move(changes.erased_reply)};
    return typed_call<CommitVerdict>(std::move(request), std::move(done));
}

Call read_waiting_rows(KeyClaim claim, WaitingRowQuery query, EntityStore::Done<WaitingRowPage> done) {
    query.bytes_max = std::clamp<std::uint64_t>(query.bytes_max, 1, stored_number_max);
    if (query.senders.rows_per_sender == 0) query.senders.senders_max = 0;
    Request request{Kind::ReadWaiting, std::move(claim)};
    request.details = std::move(query);
    return typed_call<WaitingRowPage>(std::move(request), std::move(done));
}

Call count_waiting_rows(KeyClaim claim, EntityStore::Done<WaitingRowCounts> done) {
    return typed_call<WaitingRowCounts>({Kind::CountWaiting, std::move(claim), counted_rows_max},
                                        std::move(done));
}

Call read_recent_replies(KeyClaim claim, EntityStore::Done<std::vector<StoredReminder>> done) {
    return typed_call<std::vector<StoredReminder>>({Kind::RecentReplies, std::move(claim)}, std::move(done));
}

Call find_archived_replies(KeyClaim claim, std::vector<std::string> names,
                           EntityStore::Done<std::vector<StoredReminder>> done) {
    Request request{Kind::FindArchived, std::move(claim)};
    request.details = sorted_set(std::move(names));
    return typed_call<std::vector<StoredReminder>>(std::move(request), std::move(done));
}

Call take_due_rows(std::shared_ptr<const StoreScope> scope, const DueRowQuery& query,
                   EntityStore::Done<std::vector<DueRowName>> done) {
    const WallTime expired_by = std::min(query.replies_expired_by, query.now);
    // Unsigned, because the difference may exceed 63 bits.
    const std::uint64_t lead_ms =
        static_cast<std::uint64_t>(query.now.ms) - static_cast<std::uint64_t>(expired_by.ms);
    const auto parking_ms_max = static_cast<std::uint64_t>(parked_until(query.now).ms - query.now.ms);
    const WallTime parked_to{query.now.ms + static_cast<std::int64_t>(std::min(lead_ms, parking_ms_max))};
    return typed_call<std::vector<DueRowName>>(
        {.kind = Kind::TakeDueRows,
         .claim = {std::move(scope), {}, {}},
         .number = std::min<std::uint64_t>(query.count_max, stored_number_max),
         .time = query.now,
         .retry_at = query.retry_at,
         .details = ReplyExpiry{expired_by, parked_to}},
        std::move(done));
}

Call list_upcoming_rows(std::shared_ptr<const StoreScope> scope, const UpcomingRowQuery& query,
                        EntityStore::Done<UpcomingRowPage> done) {
    Request request{.kind = Kind::ListUpcoming,
                    .claim = {std::move(scope), {}, {}},
                    .time = query.wake_by,
                    .retry_at = WallTime{std::numeric_limits<std::int64_t>::min()}};
    // Without a number of rows, check_limits() refuses it.
    if (query.from.empty() || read_cursor(query.from, request)) request.number = upcoming_rows_max;
    return typed_call<UpcomingRowPage>(std::move(request), std::move(done));
}

Call list_overdue_types(std::shared_ptr<const StoreScope> scope, WallTime wake_by,
                        EntityStore::Done<std::vector<OverdueEntityType>> done) {
    return typed_call<std::vector<OverdueEntityType>>(
        {.kind = Kind::ListOverdue, .claim = {std::move(scope), {}, {}}, .time = wake_by}, std::move(done));
}

Call count_state_shapes(std::shared_ptr<const StoreScope> scope, std::string from,
                        EntityStore::Done<StateShapePage> done) {
    return typed_call<StateShapePage>({.kind = Kind::CountShapes,
                                       .claim = {std::move(scope), std::move(from), {}},
                                       .number = shape_scan_max,
                                       .value = std::string(key_bytes_max + 1, '\xff')},
                                      std::move(done));
}

Call list_unused_rows(std::shared_ptr<const StoreScope> scope, std::string_view from,
                      EntityStore::Done<UnusedRowPage> done) {
    return typed_call<UnusedRowPage>(scan_request(Kind::ListUnused, std::move(scope), from), std::move(done));
}

Call list_waiting_senders(std::shared_ptr<const StoreScope> scope, std::string_view from,
                          EntityStore::Done<WaitingSenderPage> done) {
    return typed_call<WaitingSenderPage>(scan_request(Kind::ListSenders, std::move(scope), from),
                                         std::move(done));
}

Call prune_rows(std::shared_ptr<const StoreScope> scope, PruneQuery query,
                EntityStore::Done<PruneOutcome> done) {
    Request request{.kind = Kind::Prune, .claim = {std::move(scope), {}, query.floor}, .shard = query.shard};
    request.details = std::move(query);
    return typed_call<PruneOutcome>(std::move(request), std::move(done));
}

std::string scan_cursor(const ScanPosition& last) {
    std::string cursor;
    for (const std::string& part : last) cursor.append(std::to_string(part.size())).append(":").append(part);
    return cursor;
}

std::string upcoming_cursor(WallTime wake_at, std::string_view key, std::string_view name) {
    return fmt::format("{}:{}:", wake_at.ms, key.size()).append(key).append(name);
}

WallTime parked_until(WallTime now) noexcept {
    constexpr std::int64_t hour_ms = 3'600'000;
    return WallTime{std::min(now.ms, std::numeric_limits<std::int64_t>::max() - hour_ms) + hour_ms};
}

result<void> check_limits(const Request& request) {
    const auto& [scope, key, fence] = request.claim;
    if (!scope) return Error{Errc::invalid_argument, "entity store", "the call has no scope"};
    if (request.kind == Kind::List && (request.number == 0 || request.number > StoredKeyQuery{}.count_max))
        return Error{Errc::invalid_argument, "entity store", "list 1 to 1000 keys at a time"};
    struct Size {
        std::string_view what;
        std::size_t bytes;
        std::size_t limit;
    };
    for (const Size& size :
         {Size{"cluster name", scope->cluster.size(), name_bytes_max},
          Size{"data center name", scope->data_center.size(), name_bytes_max},
          Size{"type name", scope->type.size(), name_bytes_max}, Size{"key", key.size(), key_bytes_max},
          Size{"reminder name", request.name.size(), name_bytes_max},
          Size{request.kind == Kind::Save ? "state" : "reminder message", request.value.size(),
               value_bytes_max}})
        if (size.bytes > size.limit)
            return Error{Errc::too_large, fmt::format("entity store: {} of {} bytes", size.what, size.bytes),
                         fmt::format("use at most {} bytes", size.limit)};
    if (std::max({fence.generation, fence.token.epoch, fence.token.counter, fence.activation,
                  request.number}) > stored_number_max)
        return Error{Errc::too_large, "entity store: fence, version or sequence", "use numbers below 2^63"};
    if (auto ok = check_details(request); !ok) return ok;
    return check_reminders(request.reminders, request.claim);
}

Error fenced_error() { return {Errc::fenced, "entity store", {}}; }

Error closed_error() { return {Errc::closed, "entity store", {}}; }

Error backlog_error() {
    return {Errc::limit_reached, "entity store", "too many calls wait for the database; try again later"};
}

} // namespace muster::store
