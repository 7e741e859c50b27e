// SPDX-License-Identifier: Apache-2.0
#include "mailbox_flush.hpp"

#include <algorithm>
#include <utility>

namespace muster {
namespace {

constexpr std::size_t mailboxes_per_poll_max = 4096;
constexpr int marking_steps_per_poll_max = 16;

} // namespace

void MailboxFlush::mark_some(const MailboxList& list, std::size_t& unmarked) {
    for (int step = 0; step < marking_steps_per_poll_max && unmarked != 0; ++step)
        for (const auto& mailbox : list.step(unmarked))
            if (mailbox->waiting_tells() != 0)
                marks_.push_back({mailbox, mailbox->end_position(), mailbox->progress()});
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

        const std::uint64_t progress = mailbox->progress();
        if (std::exchange(next.progress, progress) != progress) progress_at_ = now;
        if (mailbox->waiting_tells() != 0 && !mailbox->has_reached(next.position))
            marks_.push_back(std::move(next));
    }
    return marks_.empty() && !is_marking() ? Instant::min() : progress_at_;
}

std::size_t MailboxFlush::unhandled_tells(const Address& self) const {
    std::size_t tells = 0;
    handlers_.lock()->for_each_mailbox(
        [&](mail::Mailbox& mailbox) { tells += mailbox.waiting_tells_except(self); });
    return tells;
}

} // namespace muster
