// SPDX-License-Identifier: Apache-2.0
#include "mailbox_flush.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <utility>

namespace muster {
namespace {

constexpr std::size_t mailboxes_per_poll_max = 4096;
constexpr std::size_t counted_steps_max = 1024;
constexpr int marking_steps_per_poll_max = 16;

} // namespace

void MailboxFlush::mark_some(const MailboxList& list, std::size_t& unmarked) {
    for (int step = 0; step < marking_steps_per_poll_max && unmarked != 0; ++step)
        for (const auto& mailbox : list.step(unmarked))
            if (const std::uint64_t end = mailbox->end_position(); !mailbox->has_finished(end))
                marks_.push_back({mailbox, end, mailbox->activity_before(end)});
}

Instant MailboxFlush::poll(Instant now) {
    const auto is_marking = [this] { return unmarked_on_loops_ != 0 || unmarked_on_executors_ != 0; };
    if (is_marking()) {
        const std::shared_ptr<const NodeHandlers> handlers = handlers_.lock();
        mark_some(handlers->mailboxes_on_loops, unmarked_on_loops_);
        mark_some(handlers->mailboxes_on_executors, unmarked_on_executors_);
        progress_at_ = now;
    }

    for (std::size_t left = std::min(marks_.size(), mailboxes_per_poll_max); left != 0; --left) {
        Mark next = std::move(marks_.front());
        marks_.pop_front();
        const auto mailbox = next.mailbox.lock();
        if (!mailbox) continue;

        const std::uint64_t activity = mailbox->activity_before(next.position);
        if (std::exchange(next.activity, activity) != activity) progress_at_ = now;
        if (!mailbox->has_finished(next.position)) marks_.push_back(std::move(next));
    }
    return marks_.empty() && !is_marking() ? Instant::min() : progress_at_;
}

Instant MailboxFlush::latest_end(Duration stall_max) const {
    if (unmarked_on_loops_ != 0 || unmarked_on_executors_ != 0 || marks_.size() > counted_steps_max)
        return Instant::max();
    std::size_t steps = 0;
    for (const Mark& mark : marks_)
        if (const auto mailbox = mark.mailbox.lock()) {
            // Each call ends. A waiting tell also begins its call, and may let an ask pass.
            steps += std::max<std::size_t>(1, mailbox->unfinished() + 2 * mailbox->waiting_tells());
            if (steps > counted_steps_max) return Instant::max();
        }
    return progress_at_ + stall_max * static_cast<Duration::rep>(steps);
}

std::string MailboxFlush::describe() const {
    std::shared_ptr<const mail::Mailbox> fullest;
    std::size_t tells = 0;
    for (std::size_t i = 0; i < std::min(marks_.size(), mailboxes_per_poll_max); ++i) {
        const auto mailbox = marks_[i].mailbox.lock();
        if (!mailbox) continue;
        const std::size_t waiting = mailbox->call_counts() ? mailbox->unfinished() : mailbox->waiting_tells();
        if (waiting > tells) {
            tells = waiting;
            fullest = mailbox;
        }
    }
    if (!fullest) return {};

    std::string text =
        fmt::format("mailbox {} with {} {}", fullest->name(), tells, tells == 1 ? "tell" : "tells");
    if (marks_.size() > 1) text += fmt::format(", and {} more", marks_.size() - 1);
    return text;
}

std::size_t MailboxFlush::unhandled_tells(const Address& self) const {
    std::size_t tells = 0;
    handlers_.lock()->for_each_mailbox(
        [&](mail::Mailbox& mailbox) { tells += mailbox.waiting_tells_except(self); });
    return tells;
}

} // namespace muster
