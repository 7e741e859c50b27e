// SPDX-License-Identifier: Apache-2.0
#include "pass.hpp"

#include "entities/store/row_names.hpp"
#include <algorithm>

namespace muster::sharding {
namespace {

/// The turns of one commit.
constexpr std::uint32_t page_reminders_max = 1024;

} // namespace

std::optional<WaitingRowQuery> Pass::next_query() {
    if (!needs_read()) return std::nullopt;
    WaitingRowQuery query;
    if (reminders_.empty() && has_more_reminders_)
        query.reminders = {due_by_, last_reminder_, page_reminders_max};
    if (sends_.needs_read()) sends_.add_to(query);
    return query;
}

void Pass::take(const WaitingRowQuery& query, WaitingRowPage page, WallTime now) {
    const auto first_send = std::ranges::find_if(
        page.rows, [](const StoredReminder& row) { return store::is_send_name(row.name); });
    const std::span<StoredReminder> reminders{page.rows.begin(), first_send};
    const std::span<StoredReminder> sends{first_send, page.rows.end()};
    if (query.reminders.rows_max > 0)
        has_more_reminders_ = reminders.size() >= query.reminders.rows_max || (page.is_cut && sends.empty());
    if (!reminders.empty()) last_reminder_ = {reminders.back().due, reminders.back().name};
    for (StoredReminder& row : reminders) {
        if (row.due > now)
            early_reminder_ = row.due;
        else
            reminders_.push_back(std::get<ReminderMessage>(parse_row(std::move(row))));
    }
    skip_changed_reminders();
    sends_.take(query, sends, page.is_cut, now);
}

ReminderMessage Pass::pop_reminder() {
    ReminderMessage reminder = std::move(reminders_.front());
    reminders_.pop_front();
    skip_changed_reminders();
    return reminder;
}

const ReminderMessage* Pass::find_reminder(const MessageFilter& matches) const {
    const auto found = std::ranges::find_if(reminders_, matches);
    return found == reminders_.end() ? nullptr : &*found;
}

void Pass::note_changed(const std::string& name) {
    changed_.insert(name);
    skip_changed_reminders();
}

void Pass::note_all_changed() {
    are_all_changed_ = true;
    skip_changed_reminders();
}

void Pass::skip_changed_reminders() {
    while (!reminders_.empty() && has_changed(reminders_.front().name)) reminders_.pop_front();
}

} // namespace muster::sharding
