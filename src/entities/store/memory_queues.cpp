// SPDX-License-Identifier: Apache-2.0
/// Commits and the calls on waiting rows in MemoryTables. The cost of each follows the rows that it returns
/// or changes.
#include "memory_tables.hpp"
#include "row_names.hpp"
#include <algorithm>

namespace muster::store {
namespace {

/// False once the page is full.
bool add_to_page(WaitingRowPage& page, std::uint64_t& bytes_left, const StoredReminder& row) {
    page.rows.push_back(row);
    bytes_left -= std::min<std::uint64_t>(bytes_left, row.message.size());
    page.is_cut = bytes_left == 0;
    return !page.is_cut;
}

} // namespace

Outcome MemoryTables::commit_checked(Request request) {
    const CommitChecks& checks = *request.checks();
    Scope& scope = scopes_[*request.claim.scope];
    const auto found = scope.entities.find(request.claim.key);
    if (found == scope.entities.end() || found->second.fence < request.claim.fence)
        return Reply{CommitVerdict::RowBehind};
    Entity& entity = found->second;
    if (entity.fence != request.claim.fence) return refuse();
    if (entity.stored.version >= request.number) return Reply{CommitVerdict::Applied};
    if (entity.stored.version < checks.base_version) return Reply{CommitVerdict::RowBehind};
    if (!may_consume(entity, request)) return Reply{CommitVerdict::SendsChanged};

    if (checks.erased_reply) erase_rows(scope, entity, *checks.erased_reply);
    for (const std::string& name : checks.consumed_sends) remove_reminder(scope, entity, name);
    commit(scope, entity, request);
    for (const std::string& name : checks.archived_replies) archive_reply(scope, entity, name);

    for (const std::string& name : checks.consumed_sends)
        wake_first_send(scope, entity, sender_of(name), checks.next_send_wake_at);
    for (const ReminderChange& change : request.reminders)
        if (removes_send(change))
            wake_first_send(scope, entity, sender_of(change.name), checks.next_send_wake_at);
    return Reply{CommitVerdict::Applied};
}

bool MemoryTables::may_consume(const Entity& entity, const Request& request) {
    std::set<std::string_view> removed;
    for (const ReminderChange& change : request.reminders)
        if (removes_send(change)) removed.insert(change.name);
    std::string_view sender;
    auto row = entity.reminders.end();
    for (const std::string& name : request.checks()->consumed_sends) {
        if (std::exchange(sender, sender_of(name)) != sender_of(name))
            row = entity.reminders.lower_bound(sender);
        while (row != entity.reminders.end() && removed.contains(row->first)) ++row;
        if (row == entity.reminders.end() || row->first != name) return false;
        ++row;
    }
    return true;
}

void MemoryTables::erase_rows(Scope& scope, Entity& entity, const std::string& erased_reply) {
    for (const auto& [due, name] : Dues{entity.reminder_dues}) remove_reminder(scope, entity, name);
    for (auto row = entity.reminders.lower_bound(reply_name_front);
         row != entity.reminders.end() && is_reply_name(row->first); ++row)
        row->second.stored.message = erased_reply;
    for (auto& named : entity.archive) named.second.message = erased_reply;
}

void MemoryTables::archive_reply(Scope& scope, Entity& entity, const std::string& name) {
    const auto recent = entity.reminders.find(name);
    if (recent == entity.reminders.end()) return;
    StoredReminder& archived = entity.archive[name];
    scope.expiries.erase({archived.due, archived.key, archived.name});
    archived = recent->second.stored;
    scope.expiries.emplace(archived.due, archived.key, name);
    remove_reminder(scope, entity, name);
}

void MemoryTables::wake_first_send(Scope& scope, Entity& entity, std::string_view sender, WallTime wake_at) {
    const auto first = entity.reminders.lower_bound(sender);
    if (first != entity.reminders.end() && first->first.starts_with(sender) &&
        first->second.wake_at > wake_at)
        set_wake(scope, first->second, wake_at);
}

void MemoryTables::set_wake(Scope& scope, Reminder& row, WallTime wake_at) {
    auto wake = scope.wakes.extract({row.wake_at, row.stored.key, row.stored.name});
    row.wake_at = std::max(row.stored.due, wake_at);
    std::get<WallTime>(wake.value()) = row.wake_at;
    scope.wakes.insert(std::move(wake));
}

bool MemoryTables::is_behind_earlier_send(const Entity& entity, const std::string& name) {
    return is_send_name(name) && entity.reminders.lower_bound(sender_of(name))->first != name;
}

WaitingRowPage MemoryTables::read_waiting(const Entity& entity, const WaitingRowQuery& query) {
    WaitingRowPage page;
    std::uint64_t bytes_left = query.bytes_max;
    const Rows& rows = entity.reminders;
    const Dues& dues = entity.reminder_dues;
    auto due = query.reminders.after ? dues.upper_bound(*query.reminders.after) : dues.begin();
    for (std::uint32_t count = 0; count < query.reminders.rows_max; ++count, ++due) {
        if (due != dues.end() && due->first == WallTime{}) due = dues.lower_bound({WallTime{1}, {}});
        if (due == dues.end() || due->first > query.reminders.due_by) break;
        if (!add_to_page(page, bytes_left, rows.at(due->second).stored)) return page;
    }

    const auto add_sends = [&](Rows::const_iterator row, std::string_view sender, std::uint32_t rows_max) {
        for (; rows_max > 0 && row != rows.end() && row->first.starts_with(sender); --rows_max, ++row)
            if (!add_to_page(page, bytes_left, row->second.stored)) return false;
        return true;
    };
    std::string from =
        query.senders.after.empty() ? std::string{send_name_front} : sender_end(query.senders.after);
    for (std::uint32_t count = 0; count < query.senders.senders_max; ++count) {
        const auto first = rows.lower_bound(from);
        if (first == rows.end() || !is_send_name(first->first)) break;
        if (!add_sends(first, sender_of(first->first), query.senders.rows_per_sender)) return page;
        from = sender_end(first->first);
    }
    for (const WaitingRowQuery::Sends& sends : query.sends)
        if (!add_sends(rows.upper_bound(sends.after), sender_of(sends.after), sends.rows_max)) break;
    return page;
}

std::vector<StoredReminder> MemoryTables::recent_replies(const Entity& entity) {
    std::vector<StoredReminder> replies;
    for (auto row = entity.reminders.lower_bound(reply_name_front);
         row != entity.reminders.end() && is_reply_name(row->first); ++row)
        replies.push_back(row->second.stored);
    return replies;
}

std::vector<StoredReminder> MemoryTables::find_archived(const Entity& entity,
                                                        const std::vector<std::string>& names) {
    std::vector<StoredReminder> replies;
    for (const std::string& name : names)
        if (const auto found = entity.archive.find(name); found != entity.archive.end())
            replies.push_back(found->second);
    return replies;
}

std::vector<DueRowName> MemoryTables::take_due_rows(const Request& request) {
    Scope& scope = scopes_[*request.claim.scope];
    expire_archive(scope, request.reply_expiry().by);
    std::vector<Wake> taken;
    std::size_t swept = 0;
    auto next = scope.wakes.begin();
    while (next != scope.wakes.end() && std::get<WallTime>(*next) <= request.time &&
           taken.size() < request.number && swept < swept_rows_max) {
        Wake wake = *next++; // a copy, since a sweep removes the entry
        if (sweep(scope, wake, request))
            swept += is_send_name(std::get<2>(wake)) ? parking_cost : 1;
        else
            taken.push_back(std::move(wake));
    }

    if (swept >= swept_rows_max) {
        const auto seen = taken.empty() ? scope.wakes.begin() : scope.wakes.upper_bound(taken.back());
        auto newest = scope.wakes.lower_bound({request.time, std::string(key_bytes_max + 1, '\xff'), {}});
        for (std::size_t count = 0;
             count < newest_rows_max && newest != seen && taken.size() < request.number; ++count) {
            const auto& [wake_at, key, name] = *--newest;
            if (!is_reply_name(name) && !is_behind_earlier_send(scope.entities.at(key), name))
                taken.push_back(*newest);
        }
    }

    std::vector<DueRowName> rows;
    for (const Wake& wake : taken) {
        postpone(scope, wake, request.retry_at);
        rows.push_back({std::get<1>(wake), std::get<2>(wake)});
    }
    return rows;
}

void MemoryTables::expire_archive(Scope& scope, WallTime now) {
    for (std::size_t count = 0; count < swept_rows_max && !scope.expiries.empty(); ++count) {
        const auto& [due, key, name] = *scope.expiries.begin();
        if (due > now) return;
        scope.entities.at(key).archive.erase(name);
        scope.expiries.erase(scope.expiries.begin());
    }
}

bool MemoryTables::sweep(Scope& scope, const Wake& wake, const Request& request) {
    const auto& [wake_at, key, name] = wake;
    Entity& entity = scope.entities.at(key);
    Reminder& row = entity.reminders.at(name);
    if (is_reply_name(name) && row.stored.due <= request.reply_expiry().by)
        remove_reminder(scope, entity, name);
    else if (is_reply_name(name))
        set_wake(scope, row, request.reply_expiry().parked_until);
    else if (is_behind_earlier_send(entity, name))
        set_wake(scope, row, parked_until(request.time));
    else
        return false;
    return true;
}

void MemoryTables::postpone(Scope& scope, const Wake& wake, WallTime retry_at) {
    const auto& [wake_at, key, name] = wake;
    Entity& entity = scope.entities.at(key);
    Reminder& row = entity.reminders.at(name);
    if (row.stored.due == WallTime{} && !is_send_name(name)) {
        entity.reminder_dues.erase({row.stored.due, name});
        row.stored.due = WallTime{1};
        entity.reminder_dues.emplace(row.stored.due, name);
    }
    set_wake(scope, row, retry_at);
}

UpcomingRowPage MemoryTables::list_upcoming(const Request& request) {
    const Scope& scope = scopes_[*request.claim.scope];
    UpcomingRowPage page;
    std::size_t count = 0;
    std::size_t scanned = 0;
    std::size_t bytes = 0;
    for (auto wake = scope.wakes.lower_bound({request.retry_at, request.claim.key, request.name});
         wake != scope.wakes.end(); ++wake) {
        const auto& [wake_at, key, name] = *wake;
        if (wake_at > request.time) break;
        if (count == request.number || scanned++ == upcoming_scan_max || bytes >= upcoming_bytes_max)
            return {std::move(page.rows), upcoming_cursor(wake_at, key, name)};
        const Entity& entity = scope.entities.at(key);
        if (is_reply_name(name)) continue;
        ++count;
        if (is_behind_earlier_send(entity, name)) continue;
        page.rows.push_back(entity.reminders.at(name).stored);
        bytes += page.rows.back().message.size();
    }
    return page;
}

std::vector<OverdueEntityType> MemoryTables::list_overdue(const Request& request) const {
    const StoreScope& asked = *request.claim.scope;
    std::vector<OverdueEntityType> types;
    for (auto at = scopes_.lower_bound({asked.cluster, asked.data_center, {}});
         at != scopes_.end() && at->first.cluster == asked.cluster &&
         at->first.data_center == asked.data_center;
         ++at) {
        std::size_t replies = 0;
        for (const auto& [wake_at, key, name] : at->second.wakes) {
            if (wake_at > request.time || replies++ > overdue_replies_max) break;
            if (is_reply_name(name)) continue;
            types.push_back({at->first.type, wake_at});
            break;
        }
    }
    return types;
}

} // namespace muster::store
