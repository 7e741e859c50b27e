// SPDX-License-Identifier: Apache-2.0
#include "row_tasks.hpp"

#include "entities/runtime/common/back_off.hpp"
#include "entities/store/row_names.hpp"
#include "start_mark.hpp"
#include <set>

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

/// Those of the named reminders and sends that exist.
boost::asio::awaitable<std::vector<StoredRow>> find_messages(Row& row, std::vector<std::string> names) {
    std::set<std::string> reminders;
    std::set<std::string> sends;
    for (std::string& name : names)
        if (!store::is_send_name(name))
            reminders.insert(std::move(name));
        else if (name.size() > store::sender_name_bytes)
            sends.insert(std::move(name));

    std::vector<StoredRow> found;
    if (!reminders.empty()) {
        auto visiting = visit_reminders(row, end_of_time, [&reminders, &found](ReminderMessage reminder) {
            if (reminders.erase(reminder.name) > 0) found.emplace_back(std::move(reminder));
            return !reminders.empty();
        });
        co_await std::move(visiting);
    }
    for (bool is_cut = true; is_cut && !sends.empty();) {
        WaitingRowQuery query;
        for (const std::string& name : sends) query.sends.push_back({name_just_before(name), 1});
        auto reading = row.read_waiting_rows(std::move(query));
        WaitingRowPage page = co_await std::move(reading);
        is_cut = page.is_cut;
        for (StoredReminder& stored : page.rows) {
            const bool is_named = sends.contains(stored.name);
            // A page follows the order of the names, so the ones before this row do not exist.
            sends.erase(sends.begin(), sends.upper_bound(stored.name));
            if (is_named) found.push_back(parse_row(std::move(stored)));
        }
    }
    co_return found;
}

StoredMessage& message_of_row(StoredRow& row) {
    auto* const send = std::get_if<SentMessage>(&row);
    return send ? static_cast<StoredMessage&>(*send) : std::get<ReminderMessage>(row);
}

ReminderChange without_pause(StoredRow& row, WallTime now) {
    StoredMessage& message = message_of_row(row);
    message.next_attempt_at = std::min(message.next_attempt_at, now);
    message.postponed_to = {};
    const auto* const send = std::get_if<SentMessage>(&row);
    return send ? row_of(*send) : row_of(std::get<ReminderMessage>(row));
}

void report_discarded(const EntityPort& entity, StoredRow& row) {
    const ActorContext& context = entity.context();
    const auto* const send = std::get_if<SentMessage>(&row);
    const std::string title = send ? title_of(*send) : title_of(std::get<ReminderMessage>(row));
    context.meter->note_attempt(entity.key(), title, std::nullopt);
    context.node.count("sharding.stored.discarded");
    context.node.log(LogLevel::Warning, "sharding.stored.discarded",
                     {{"name", context.options.name},
                      {"key", std::string{entity.key()}},
                      {"during", title},
                      {"sender", send ? send->sender_type + '/' + send->sender_key : ""},
                      {"attempts", std::to_string(message_of_row(row).attempts)},
                      {"error", message_of_row(row).last_error}});
}

/// The change that postpones `message`; nothing if the message is not due, or is postponed already. The error
/// replaces the mark of the failed start.
template <class Message>
std::optional<ReminderChange> postponed(Message message, const Error& why, WallTime now) {
    if (std::max(message.next_attempt_at, message.postponed_to) > now &&
        message.attempts + message.postponements > 0 && !has_start_mark(message))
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
        has_more = page.is_cut || page.rows.size() >= task_page_rows;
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

bool has_failed(const StoredMessage& message) noexcept {
    return message.attempts > 0 || message.postponements > 0 || message.unreadable;
}

boost::asio::awaitable<void> resolve(EntityPort& entity, Row& row, RowWrites writes, Resolution resolution) {
    auto finding = find_messages(row, resolution.names);
    std::vector<StoredRow> found = co_await std::move(finding);
    if (resolution.action != Resolution::Action::RetryFailing && found.empty())
        throw ErrorException{
            {Errc::not_found, {}, "this key has no such reminder or send; it may have run meanwhile"}};
    // A periodic reminder keeps its id when it recovers.
    if (!resolution.is_forced)
        std::erase_if(found, [](StoredRow& one) { return !has_failed(message_of_row(one)); });
    const bool discards = resolution.action == Resolution::Action::Discard;
    if (discards && found.empty())
        throw ErrorException{{Errc::invalid_argument,
                              {},
                              "this reminder or send is not failing; it may have succeeded meanwhile, or "
                              "wait for its first attempt; add --force to discard it"}};

    std::vector<ReminderChange> changes;
    std::vector<std::string> manifests;
    for (StoredRow& one : found) {
        changes.push_back(discards ? removal_of(message_of_row(one).name)
                                   : without_pause(one, entity.wall_now()));
        manifests.push_back(message_of_row(one).manifest);
    }
    auto writing = write_rows(row, writes, std::move(changes), entity.wall_now());
    co_await std::move(writing);
    if (discards)
        for (StoredRow& one : found) report_discarded(entity, one);
    resolution.done(manifests);
}

boost::asio::awaitable<void> postpone_stored_messages(EntityPort& entity, Row& row, Error why,
                                                      std::optional<SenderSet> senders) {
    const WallTime now = entity.wall_now();
    WaitingRowQuery query;
    query.reminders = {now, std::nullopt, task_page_rows};
    if (!senders) query.senders = {{}, task_page_rows, 1};
    for (std::size_t pages = 0; pages < postponed_pages_max; ++pages) {
        // Those that a cut page leaves out are offered again.
        query.sends.clear();
        while (senders && !senders->empty() && query.sends.size() < task_page_rows)
            query.sends.push_back({std::move(senders->extract(senders->begin()).value()), 1});
        auto reading = row.read_waiting_rows(query);
        WaitingRowPage page = co_await std::move(reading);
        const bool has_more =
            page.is_cut || page.rows.size() >= task_page_rows || (senders && !senders->empty());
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
