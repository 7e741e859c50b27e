// SPDX-License-Identifier: Apache-2.0
#pragma once
/// BacklogProgress: whether a node's mailboxes still work off the tells that they held at one time.
///
/// Later tells do not count, and each period must see fewer of the earlier ones. So a wait that ends when the
/// backlog is stuck cannot last for ever, however busy the mailboxes stay.
#include "node/messaging/common/mailbox_list.hpp"
#include <chrono>
#include <memory>
#include <vector>

namespace muster {

/// One thread.
class BacklogProgress {
public:
    /// A call that waits for the end of the wait delays it this long.
    static constexpr std::chrono::seconds period{5};

    /// The lists must outlive it.
    BacklogProgress(const std::vector<const MailboxList*>& lists, Instant now);

    /// Whether a whole period has passed without progress. The first calls note what the mailboxes hold.
    bool is_stuck(Instant now);

private:
    struct Walk {
        const MailboxList* list;
        std::size_t position = MailboxList::walk_start;
    };
    struct Mark {
        std::weak_ptr<const mail::Mailbox> mailbox;
        std::uint64_t position;
        std::size_t unfinished; ///< of the tells before `position`; it never rises
    };

    void mark_some();
    bool update_marks();

    std::vector<Walk> walks_;
    std::vector<Mark> marks_;
    Instant period_end_;
};

} // namespace muster
