// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A Pass is one walk over the sends and the due reminders of a key. A key may have more rows than fit the
/// memory, so the pass asks for them page by page. The class does no I/O.
#include "send_queue.hpp"
#include <deque>

namespace muster::sharding {

class Pass {
public:
    /// Reminders that are due after `due_by` are left to a later pass. The rest is for SendQueue.
    Pass(WallTime due_by, std::string after_sender) : sends_(std::move(after_sender)), due_by_(due_by) {}

    /// Nothing unless the next message has to wait for a read.
    std::optional<WaitingRowQuery> next_query();
    void take(const WaitingRowQuery& query, WaitingRowPage page, WallTime now);
    bool needs_read() const noexcept {
        return sends_.needs_read() || (reminders_.empty() && has_more_reminders_);
    }
    bool is_over() const noexcept { return sends_.is_empty() && reminders_.empty() && !has_more_reminders_; }

    SendQueue& sends() noexcept { return sends_; }
    const SendQueue& sends() const noexcept { return sends_; }
    const ReminderMessage* next_reminder() const noexcept {
        return reminders_.empty() ? nullptr : &reminders_.front();
    }
    ReminderMessage pop_reminder();
    /// The earliest of the due reminders in memory that matches, or null.
    const ReminderMessage* find_reminder(const MessageFilter& matches) const;
    /// Of the last reminder that it has read before its time. Such a one is left to a later pass.
    std::optional<WallTime> early_reminder() const noexcept { return early_reminder_; }

    /// The entity has set or removed this reminder, so what a read returns of it is outdated.
    void note_changed(const std::string& name);
    bool has_changed(const std::string& name) const { return are_all_changed_ || changed_.contains(name); }
    std::size_t changes() const noexcept { return changed_.size(); }
    /// The entity has removed all of its reminders.
    void note_all_changed();

private:
    void skip_changed_reminders();

    SendQueue sends_;
    WallTime due_by_;
    std::deque<ReminderMessage> reminders_;
    std::optional<std::pair<WallTime, std::string>> last_reminder_;
    bool has_more_reminders_ = true;
    std::optional<WallTime> early_reminder_;
    std::set<std::string> changed_;
    bool are_all_changed_ = false;
};

} // namespace muster::sharding
