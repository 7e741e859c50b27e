// SPDX-License-Identifier: Apache-2.0
#include "queue_calls.hpp"

#include "entities/store/row_names.hpp"
#include <algorithm>
#include <fmt/format.h>

namespace muster::store::test {
namespace {

std::string short_name(const std::string& name) {
    if (is_reply_name(name)) return '?' + name.substr(reply_name_front.size());
    if (!is_send_name(name)) return name;
    return name[sender_name_bytes - 1] + std::to_string(std::stoi(name.substr(sender_name_bytes)));
}

std::string whole_row(const StoredReminder& row) {
    return fmt::format("{}/{}#{}@{}={}", row.key, short_name(row.name), row.sequence, row.due.ms,
                       row.message);
}

std::string with_spaces(const std::vector<std::string>& words) {
    return fmt::format("{}", fmt::join(words, " "));
}

std::string sorted_words(std::vector<std::string> words) {
    std::ranges::sort(words);
    return with_spaces(words);
}

template <class T, class Describe>
std::string text_or_error(const Later<T>& call, Describe describe) {
    const result<T> outcome = call.get();
    if (outcome) return describe(*outcome);
    if (outcome.error() == Errc::fenced) return "error: fenced";
    return "error: " + outcome.error().message();
}

std::string sorted_rows(const Later<std::vector<StoredReminder>>& call) {
    return text_or_error(call, [](const std::vector<StoredReminder>& rows) {
        std::vector<std::string> words(rows.size());
        std::ranges::transform(rows, words.begin(), whole_row);
        return sorted_words(std::move(words));
    });
}

template <class Describe>
std::string page_text(EntityStore& store, WaitingRowQuery query, std::string key, Describe describe) {
    Later<WaitingRowPage> call;
    store.read_waiting_rows(owner(0, std::move(key)), std::move(query), call.done());
    return text_or_error(call, [&describe](const WaitingRowPage& page) {
        std::vector<std::string> words(page.rows.size());
        std::ranges::transform(page.rows, words.begin(), describe);
        if (page.is_cut) words.emplace_back("cut");
        return with_spaces(words);
    });
}

} // namespace

std::string send_name(char sender, int nth) {
    return std::string{send_name_front} + std::string(16, sender) + fmt::format("{:08}", nth);
}

std::string reply_name(const std::string& id) { return std::string{reply_name_front} + id; }

ReminderChange due_row(std::string name, std::int64_t due, std::string message) {
    return {.name = std::move(name), .due = WallTime{due}, .message = std::move(message)};
}

void add_sends(EntityStore& store, std::vector<ReminderChange> rows) {
    const std::uint64_t version = load_now(store, owner(1, "sender")).value().version;
    start_commit(store, owner(1, "sender"), version + 1, {.reminders = std::move(rows)}).get().value();
}

std::string entity_row(EntityStore& store, KeyClaim claim) {
    Later<StoredEntityRow> call;
    store.load_entity_row(std::move(claim), 7, call.done());
    return text_or_error(call, [](const StoredEntityRow& row) {
        return fmt::format("v{}{} shape {}, {} sends{}", row.stored.version,
                           row.stored.state ? ':' + *row.stored.state : "", row.shape, row.waiting_sends,
                           row.has_archived_replies ? ", archive" : "");
    });
}

Later<CommitVerdict> start_checked(EntityStore& store, KeyClaim claim, std::uint64_t version,
                                   CheckedTurnChanges changes) {
    Later<CommitVerdict> call;
    store.commit_checked_turns(std::move(claim), version, std::move(changes), call.done());
    return call;
}

std::string verdict_of(const Later<CommitVerdict>& commit) {
    return text_or_error(commit, [](CommitVerdict verdict) -> std::string {
        if (verdict == CommitVerdict::Applied) return "applied";
        return verdict == CommitVerdict::SendsChanged ? "sends changed" : "row behind";
    });
}

std::string commit_checked(EntityStore& store, KeyClaim claim, std::uint64_t version,
                           CheckedTurnChanges changes) {
    return verdict_of(start_checked(store, std::move(claim), version, std::move(changes)));
}

std::string waiting_names(EntityStore& store, WaitingRowQuery query, std::string key) {
    return page_text(store, std::move(query), std::move(key),
                     [](const StoredReminder& row) { return short_name(row.name); });
}

std::string waiting_rows(EntityStore& store, WaitingRowQuery query, std::string key) {
    return page_text(store, std::move(query), std::move(key), whole_row);
}

std::string row_counts(EntityStore& store, std::string key) {
    Later<WaitingRowCounts> call;
    store.count_waiting_rows(owner(0, std::move(key)), call.done());
    return text_or_error(call, [](const WaitingRowCounts& counts) {
        return fmt::format("{} reminders, {} sends of {} bytes, {} replies", counts.reminders, counts.sends,
                           counts.send_bytes, counts.kept_replies);
    });
}

std::string recent_replies(EntityStore& store, std::string key) {
    Later<std::vector<StoredReminder>> call;
    store.read_recent_replies(owner(0, std::move(key)), call.done());
    return sorted_rows(call);
}

std::string archived_replies(EntityStore& store, const std::vector<std::string>& ids, std::string key) {
    std::vector<std::string> names(ids.size());
    std::ranges::transform(ids, names.begin(), reply_name);
    Later<std::vector<StoredReminder>> call;
    store.find_archived_replies(owner(0, std::move(key)), std::move(names), call.done());
    return sorted_rows(call);
}

std::string taken_keys(EntityStore& store, std::int64_t now, std::int64_t retry_at, std::size_t count_max) {
    return sorted_words(due_keys(store, now, retry_at, count_max));
}

std::string taken_rows(EntityStore& store, const DueRowQuery& query) {
    Later<std::vector<DueRowName>> call;
    store.take_due_rows(accounts(), query, call.done());
    return text_or_error(call, [](const std::vector<DueRowName>& rows) {
        std::vector<std::string> words;
        words.reserve(rows.size());
        for (const DueRowName& row : rows) words.push_back(row.key + '/' + short_name(row.name));
        return sorted_words(words);
    });
}

std::vector<std::vector<std::string>> upcoming_pages(EntityStore& store, std::int64_t wake_by) {
    std::vector<std::vector<std::string>> pages;
    for (std::optional<std::string> from = ""; from;) {
        Later<UpcomingRowPage> call;
        store.list_upcoming_rows(accounts(), {WallTime{wake_by}, *from}, call.done());
        const UpcomingRowPage page = call.get().value();
        pages.emplace_back();
        for (const StoredReminder& row : page.rows)
            pages.back().push_back(row.key + '/' + short_name(row.name));
        from = page.next;
    }
    return pages;
}

std::string overdue_types(EntityStore& store, std::int64_t wake_by) {
    Later<std::vector<OverdueEntityType>> call;
    store.list_overdue_types(accounts(), WallTime{wake_by}, call.done());
    return text_or_error(call, [](const std::vector<OverdueEntityType>& types) {
        std::vector<std::string> words;
        words.reserve(types.size());
        for (const auto& [type, wake_at] : types) words.push_back(fmt::format("{}@{}", type, wake_at.ms));
        return sorted_words(std::move(words));
    });
}

} // namespace muster::store::test
