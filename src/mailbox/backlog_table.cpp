// SPDX-License-Identifier: Apache-2.0
#include "backlog_table.hpp"

#include <algorithm>

namespace muster::detail::mail {

bool BacklogTable::are_mailboxes_draining(Instant now) const {
    bool has_mailbox = false;
    for (const auto& [key, entry] : entries_) {
        if (entry.backlog.kind != Backlog::Kind::Mailbox) continue;
        if (!entry.shrunk_at || now - *entry.shrunk_at > Backlog::deadlock_sampled_after) return false;
        has_mailbox = true;
    }
    return has_mailbox;
}

void BacklogTable::add(Backlog sample, Instant now) {
    if (sample.kind == Backlog::Kind::Deadlock && are_mailboxes_draining(now)) return;
    const auto [at, is_new] = entries_.try_emplace({sample.kind, sample.name});
    Entry& entry = at->second;
    if (is_new) {
        entry.since = now;
    } else if (entry.sampled_at == now) {
        sample.bytes += entry.backlog.bytes;
        sample.activity += entry.backlog.activity;
        if (sample.messages) *sample.messages += entry.backlog.messages.value_or(0);
    } else if (sample.messages < entry.backlog.messages) {
        entry.shrunk_at = now;
    }
    sample.dropped += entry.backlog.dropped;
    entry.backlog = std::move(sample);
    entry.sampled_at = now;
    if (entry.idle_ticks > gap_ticks_max + 1) entry.is_recurring = true;
    entry.idle_ticks = 0;
}

const BacklogTable::Entry* BacklogTable::longest_awaited() const {
    const Entry* longest = nullptr;
    for (const auto& [key, entry] : entries_)
        if (key.first == Backlog::Kind::Awaited && (!longest || entry.since < longest->since))
            longest = &entry;
    return longest;
}

void BacklogTable::sample_mailbox_deadlocks() {
    const Entry* const awaited = longest_awaited();
    for (auto& [key, entry] : entries_) {
        if (key.first != Backlog::Kind::Mailbox) break; // they come first
        const std::uint64_t activity = entry.backlog.activity;
        const bool has_handled = std::exchange(entry.ticked_activity, activity) != activity;
        const bool is_stuck = awaited != nullptr && entry.idle_ticks == 0 && !has_handled;
        entry.stuck_ticks = is_stuck ? entry.stuck_ticks + 1 : 0;
        if (awaited == nullptr ||
            std::chrono::seconds{entry.stuck_ticks} < Backlog::mailbox_deadlock_sampled_after)
            continue;
        add({.kind = Backlog::Kind::MailboxDeadlock,
             .name = entry.backlog.name,
             .messages = entry.backlog.messages,
             .bytes = entry.backlog.bytes,
             .awaited = awaited->backlog.name},
            entry.sampled_at);
    }
}

BacklogTable::Changes BacklogTable::tick() {
    sample_mailbox_deadlocks();
    Changes changes;
    for (auto at = entries_.begin(); at != entries_.end();) {
        Entry& entry = at->second;
        const bool awaits_pause =
            entry.backlog.kind == Backlog::Kind::Recipient && (entry.is_recurring || !entry.is_lasting());
        if (entry.idle_ticks > (awaits_pause ? pause_gap_ticks_max : gap_ticks_max)) {
            if (entry.is_lasting()) changes.cleared.push_back(std::move(entry));
            at = entries_.erase(at);
            continue;
        }
        if (entry.idle_ticks == 0) {
            ++entry.full_ticks;
            if (entry.is_lasting() && entry.full_ticks % reminder_ticks == lasting_ticks)
                changes.due.push_back(entry);
        }
        if (entry.is_lasting())
            changes.dropped +=
                entry.backlog.dropped - std::exchange(entry.reported_drops, entry.backlog.dropped);
        ++entry.idle_ticks;
        ++at;
    }
    return changes;
}

std::vector<const BacklogTable::Entry*> BacklogTable::lasting() const {
    std::vector<const Entry*> found;
    for (const auto& [key, entry] : entries_)
        if (entry.is_lasting()) found.push_back(&entry);
    std::ranges::stable_sort(found, [](const Entry* left, const Entry* right) {
        return std::pair{left->backlog.kind, right->backlog.bytes} <
               std::pair{right->backlog.kind, left->backlog.bytes};
    });
    return found;
}

} // namespace muster::detail::mail
