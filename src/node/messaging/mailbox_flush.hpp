// SPDX-License-Identifier: Apache-2.0
#pragma once
/// MailboxFlush lets a leaving node wait for the tells that were in the node's mailboxes when the flush began
/// (sessions.md, The flush of a leave). The node has confirmed those tells, so no sender would notice their
/// loss. Later tells and the running call of a plain handler do not prolong the wait. The open calls of a
/// coroutine handler do, because the end of the node would cancel them.
#include "delivery_port.hpp"
#include <deque>
#include <memory>
#include <string>

namespace muster {

/// Use the class on the node's loop.
class MailboxFlush {
public:
    explicit MailboxFlush(std::weak_ptr<const NodeHandlers> handlers) noexcept
        : handlers_(std::move(handlers)) {}

    /// The first call marks the end of each mailbox; with very many mailboxes, later calls continue the
    /// marking. Returns the time of the latest progress on marked tells, or Instant::min() if no marked tell
    /// is left.
    Instant poll(Instant now);
    Instant progress_at() const noexcept { return progress_at_; }
    /// The end of a wait that gives up after `stall_max` without progress, if each step of a marked tell
    /// comes at the last moment. Instant::max() if there are too many to count.
    Instant latest_end(Duration stall_max) const;
    /// For the log: the fullest mailbox that has marked tells, and the number of the others. Empty if there
    /// is none.
    std::string describe() const;
    /// The waiting tells, marked or not, that have come from other nodes than `self`. Those of a plain
    /// handler on an application's executor do not count, because that executor may outlive the node.
    std::size_t unhandled_tells(const Address& self) const;

private:
    struct Mark {
        std::weak_ptr<const mail::Mailbox> mailbox;
        std::uint64_t position = 0;
        std::uint64_t activity = 0; ///< of the mailbox, at the last look
    };

    void mark_some(const MailboxList& list, std::size_t& unmarked);

    const std::weak_ptr<const NodeHandlers> handlers_;
    // The positions of the walks that set the marks.
    std::size_t unmarked_on_loops_ = MailboxList::walk_start;
    std::size_t unmarked_on_executors_ = MailboxList::walk_start;
    std::deque<Mark> marks_; ///< at most one for each mailbox, in the order of their next look
    Instant progress_at_{};
};

} // namespace muster
