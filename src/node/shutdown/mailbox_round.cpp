// SPDX-License-Identifier: Apache-2.0
#include "mailbox_round.hpp"

#include "base/setting_limits.hpp"
#include "wire/session_frames.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <utility>

namespace muster {
namespace {

constexpr std::size_t mailboxes_per_poll_max = 4096;
constexpr int marking_steps_per_poll_max = 16;
/// The work that may gather behind the marks of a mailbox.
constexpr std::chrono::seconds later_work_max{1};

/// The name of a sink's mailbox may be any text.
bool is_name_a_path(const mail::Mailbox& mailbox) {
    const std::string& name = mailbox.name();
    return name.starts_with('/') && name.size() <= wire::PauseRule::path_bytes_max && is_label(name);
}

} // namespace

MailboxRound::MailboxRound(const std::vector<const MailboxList*>& lists,
                           const std::vector<StoppingCall>& stopping_calls)
    : stopping_calls_(stopping_calls) {
    for (const MailboxList* const list : lists) walks_.push_back({list});
}

void MailboxRound::mark_some(Instant now) {
    for (Walk& walk : walks_)
        for (int step = 0; step < marking_steps_per_poll_max && walk.position != 0; ++step)
            for (const auto& mailbox : walk.list->step(walk.position))
                if (const std::uint64_t end = mailbox->end_position(); !mailbox->has_finished(end))
                    marks_.push_back({mailbox, mailbox.get(), end, mailbox->waiting_before(end), now});
    std::erase_if(walks_, [](const Walk& walk) { return walk.position == 0; });
}

Instant MailboxRound::awaited_until(Instant now) {
    mark_some(now);
    for (std::size_t left = std::min(marks_.size(), mailboxes_per_poll_max); left != 0; --left) {
        Mark mark = std::move(marks_.front());
        marks_.pop_front();
        const std::shared_ptr<const mail::Mailbox> mailbox = mark.mailbox.lock();
        const bool is_kept = mailbox && is_awaited(*mailbox, mark, now);
        set_overrun(mark, is_kept && is_overrun(*mailbox, mark, now));
        if (is_kept) marks_.push_back(std::move(mark));
    }
    return marks_.empty() && walks_.empty() ? finished : as_long_as_possible;
}

bool MailboxRound::is_awaited(const mail::Mailbox& mailbox, const Mark& mark, Instant now) const {
    if (mailbox.has_finished(mark.position)) return false;
    std::size_t stopping = 0;
    for (const StoppingCall& call : stopping_calls_) {
        if (now < call.since + StoppingCall::patience || !call.runs_in(mailbox)) continue;
        if (!call.is_suspended) return false;
        if (mail::Mailbox::is_not_after(call.position, mark.position)) ++stopping;
    }
    if (stopping == 0) return true;
    const bool is_held_up =
        mailbox.is_stalled() && mailbox.call_counts().value_or(mail::CallCounts{}).open <= stopping;
    return !is_held_up && mailbox.unfinished_before(mark.position) > stopping;
}

/// The handler's rate is that on the marked tells.
bool MailboxRound::is_overrun(const mail::Mailbox& mailbox, const Mark& mark, Instant now) {
    if (now - mark.set_at < later_work_max) return false;
    const std::size_t waiting = mailbox.waiting_tells();
    const std::size_t marked = std::min({mailbox.waiting_before(mark.position), waiting, mark.tells});
    const double periods = std::chrono::duration<double>{now - mark.set_at} / later_work_max;
    const double allowed = std::max(1.0, static_cast<double>(mark.tells - marked) / periods);
    return static_cast<double>(waiting - marked) > allowed;
}

void MailboxRound::set_overrun(const Mark& mark, bool is_set) {
    const bool has_changed =
        is_set ? overrun_.emplace(mark.key, mark.mailbox).second : overrun_.erase(mark.key) != 0;
    has_new_pauses_ = has_new_pauses_ || has_changed;
}

std::optional<wire::PauseRules> MailboxRound::take_pauses() {
    if (!std::exchange(has_new_pauses_, false)) return std::nullopt;
    wire::PauseRules rules;
    for (const auto& [key, weak] : overrun_) {
        const std::shared_ptr<mail::Mailbox> mailbox = weak.lock();
        if (!mailbox) continue;
        if (const mail::PrefixPaths prefix = mailbox->prefix()) {
            rules[prefix->pattern] = true;
            for (const wire::PathPattern& exception : prefix->exceptions) rules.emplace(exception, false);
        } else if (is_name_a_path(*mailbox)) {
            rules[wire::PathPattern{mailbox->name()}] = true;
        }
    }
    return rules;
}

std::string MailboxRound::describe() const {
    std::shared_ptr<const mail::Mailbox> fullest;
    std::size_t tells = 0;
    for (std::size_t i = 0; i < std::min(marks_.size(), mailboxes_per_poll_max); ++i) {
        const auto mailbox = marks_[i].mailbox.lock();
        if (!mailbox) continue;
        if (const std::size_t unfinished = mailbox->unfinished(); unfinished > tells) {
            tells = unfinished;
            fullest = mailbox;
        }
    }
    if (!fullest) return {};

    std::string text =
        fmt::format("mailbox {} with {} {}", fullest->name(), tells, tells == 1 ? "tell" : "tells");
    if (marks_.size() > 1) text += fmt::format(", and {} more", marks_.size() - 1);
    return text;
}

} // namespace muster
