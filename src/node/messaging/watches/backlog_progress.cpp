// SPDX-License-Identifier: Apache-2.0
#include "backlog_progress.hpp"

namespace muster {

BacklogProgress::BacklogProgress(const std::vector<const MailboxList*>& lists, Instant now)
    : period_end_(now + period) {
    for (const MailboxList* const list : lists) walks_.push_back({list});
}

bool BacklogProgress::is_stuck(Instant now) {
    mark_some();
    if (now < period_end_) return false;
    period_end_ = now + period;
    return !update_marks();
}

void BacklogProgress::mark_some() {
    for (Walk& walk : walks_)
        for (const auto& mailbox : walk.list->step(walk.position)) {
            const std::uint64_t end = mailbox->end_position();
            if (const std::size_t tells = mailbox->unfinished_before(end); tells != 0)
                marks_.push_back({mailbox, end, tells});
        }
}

/// True if any has fallen.
bool BacklogProgress::update_marks() {
    bool has_fallen = false;
    for (Mark& mark : marks_) {
        const auto mailbox = mark.mailbox.lock();
        const std::size_t tells = mailbox ? mailbox->unfinished_before(mark.position) : 0;
        if (tells >= mark.unfinished) continue;
        mark.unfinished = tells;
        has_fallen = true;
    }
    std::erase_if(marks_, [](const Mark& mark) { return mark.unfinished == 0; });
    return has_fallen;
}

} // namespace muster
