// SPDX-License-Identifier: Apache-2.0
#include "row_tasks.hpp"

#include "entity_store/row_names.hpp"
#include "sharding/actors/common/back_off.hpp"

namespace muster::sharding {
namespace {

/// The rows of one commit of turns.
constexpr std::uint32_t task_page_rows = 1024;
/// Askers wait for the postponement. Rows beyond these pages are offered again after the first pause.
constexpr std::size_t postponed_pages_max = 32;

/// A name of the same sender, with no other send between it and `name`.
std::string name_just_before(std::string name) {
    if (name.back() == '\0') return name.substr(0, name.size() - 1);
    name.back() = static_cast<char>(static_cast<unsigned char>(name.back()) - 1);
    return name;
}

boost::asio::awaitable<std::optional<StoredRow>> find_message(Row& row, std::string name) {
    std::optional<StoredRow> found;
    if (!store::is_send_name(name)) {
        auto visiting = visit_reminders(row, end_of_time, [&name, &found](ReminderMessage reminder) {
            if (reminder.name == name) found = std::move(reminder);
            return !found;
        });
        co_await std::move(visiting);
    } else if (name.size() > store::sender_name_bytes) {
        WaitingRowQuery query;
        query.sends.push_back({name_just_before(name), 1});
        auto reading = row.read_waiting_rows(std::move(query));
        WaitingRowPage page = co_await std::move(reading);
        for (StoredReminder& stored : page.rows)
            if (stored.name == name) found = parse_row(std::move(stored));
    }
    co_return found;
}

/// Nothing if it is not due, or is postponed already.
template <class Message>
std::optional<ReminderChange> postponed(Message message, const Error& why, WallTime now) {
    if (std::max(message.next_attempt_at, message.postponed_to) > now &&
        message.attempts + message.postponements > 0)
        return std::nullopt;
    message.postponed_to = now + reminder_back_off.after(message.attempts + message.postponements);
    ++message.postponements;
    note_error(message, why);
    return row_of(message);
}

} // namespace

boost::asio::awaitable<void> visit_reminders(Row& row, WallTime due_by,
                                             std::function<bool(ReminderMessage)> visit) {
    WaitingRowQuery query;
    query.reminders = {due_by, std::nullopt, task_page_rows};
    for (bool has_more = true; has_more;) {
        auto reading = row.read_waiting_rows(query);
        WaitingRowPage page = co_await std::move(reading);
        has_more = row.has_queue_calls() && (page.is_cut || page.rows.size() >= task_page_rows);
        if (has_more) query.reminders.after = {page.rows.back().due, page.rows.back().name};
        for (StoredReminder& stored : page.rows)
            if (!visit(std::get<ReminderMessage>(parse_row(std::move(stored))))) co_return;
    }
}

boost::asio::awaitable<void> write_rows(Row& row, RowWrites writes, std::vector<ReminderChange> changes,
                                        WallTime now) {
    if (changes.empty()) co_return;
    if (writes == RowWrites::InOneCommit) {
        CheckedTurnChanges commit{.changes = {.reminders = std::move(changes)}, .next_send_wake_at = now};
        auto committing = row.commit(std::move(commit));
        co_await std::move(committing);
        co_return;
    }
    for (ReminderChange& change : changes) {
        auto writing = row.write_reminder(std::move(change));
        co_await std::move(writing);
    }
}

boost::asio::awaitable<void> resolve(EntityPort& entity, Row& row, RowWrites writes, Resolution resolution) {
    auto finding = find_message(row, resolution.name);
    std::optional<StoredRow> found = co_await std::move(finding);
    if (!found)
        throw ErrorException{
            {Errc::not_found, {}, "this key has no such reminder or send; it may have run meanwhile"}};
    auto* const send = std::get_if<SentMessage>(&*found);
    StoredMessage& message = send ? static_cast<StoredMessage&>(*send) : std::get<ReminderMessage>(*found);
    const bool discards = resolution.action == Resolution::Action::Discard;
    message.next_attempt_at = std::min(message.next_attempt_at, entity.wall_now());
    message.postponed_to = {};

    std::vector<ReminderChange> changes;
    changes.push_back(discards ? removal_of(message.name)
                      : send   ? row_of(*send)
                               : row_of(std::get<ReminderMessage>(*found)));
    auto writing = write_rows(row, writes, std::move(changes), entity.wall_now());
    co_await std::move(writing);

    if (discards) {
        const ActorContext& context = entity.context();
        const std::string title = send ? title_of(*send) : title_of(std::get<ReminderMessage>(*found));
        context.meter->note_attempt(entity.key(), title, std::nullopt);
        context.node.count("sharding.stored.discarded");
        context.node.log(LogLevel::Warning, "sharding.stored.discarded",
                         {{"name", context.options.name},
                          {"key", std::string{entity.key()}},
                          {"during", title},
                          {"sender", send ? send->sender_type + '/' + send->sender_key : ""},
                          {"attempts", std::to_string(message.attempts)},
                          {"error", message.last_error}});
    }
    resolution.done(message.manifest);
}

boost::asio::awaitable<void> remove_recent_replies(Row& row, RowWrites writes, WallTime expire_by) {
    auto reading = row.read_recent_replies();
    std::vector<StoredReminder> replies = co_await std::move(reading);
    std::vector<ReminderChange> removals;
    for (StoredReminder& reply : replies)
        if (reply.due <= expire_by) removals.push_back(removal_of(std::move(reply.name)));
    auto writing = write_rows(row, writes, std::move(removals), {});
    co_await std::move(writing);
}

boost::asio::awaitable<void> postpone_stored_messages(EntityPort& entity, Row& row, Error why) {
    const WallTime now = entity.wall_now();
    WaitingRowQuery query;
    query.reminders = {now, std::nullopt, task_page_rows};
    query.senders = {{}, task_page_rows, 1};
    for (std::size_t pages = 0; pages < postponed_pages_max; ++pages) {
        auto reading = row.read_waiting_rows(query);
        WaitingRowPage page = co_await std::move(reading);
        const bool has_more = page.is_cut || page.rows.size() >= task_page_rows;
        std::vector<ReminderChange> changes;
        for (StoredReminder& stored : page.rows) {
            if (store::is_send_name(stored.name))
                query.senders.after = stored.name;
            else
                query.reminders.after = {stored.due, stored.name};
            StoredRow parsed = parse_row(std::move(stored));
            auto* const send = std::get_if<SentMessage>(&parsed);
            auto change = send ? postponed(std::move(*send), why, now)
                               : postponed(std::get<ReminderMessage>(std::move(parsed)), why, now);
            if (change) changes.push_back(*std::move(change));
        }
        auto writing = write_rows(row, RowWrites::InOneCommit, std::move(changes), now);
        co_await std::move(writing);
        if (!has_more) break;
    }
}

} // namespace muster::sharding
