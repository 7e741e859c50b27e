// SPDX-License-Identifier: Apache-2.0
#include "mailbox_flush.hpp"

#include <algorithm>
#include <utility>

namespace muster {
namespace {

constexpr std::size_t mailboxes_per_poll_max = 4096;

} // namespace

void MailboxFlush::mark(Instant now) {
    progress_at_ = now;
    handlers_.lock()->for_each_mailbox([this](mail::Mailbox& mailbox) {
        if (mailbox.waiting_tells() != 0)
            marks_.push_back({mailbox.weak_from_this(), mailbox.end_position(), mailbox.progress()});
    });
}

Instant MailboxFlush::poll(Instant now) {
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
    return marks_.empty() ? Instant::min() : progress_at_;
}

std::size_t MailboxFlush::unhandled_tells(const Address& self) const {
    std::size_t tells = 0;
    handlers_.lock()->for_each_mailbox(
        [&](mail::Mailbox& mailbox) { tells += mailbox.waiting_tells_except(self); });
    return tells;
}

} // namespace muster
