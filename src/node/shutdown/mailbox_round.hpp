// SPDX-License-Identifier: Apache-2.0
#pragma once
/// MailboxRound is one round of a leave: the tells that the node's mailboxes hold when it begins, and their
/// calls (internals/leave.md). The node has confirmed those tells, so no sender would notice their loss.
///
/// The round *marks* the end of each mailbox, so later tells do not prolong it. A mailbox is *overrun* while
/// more than a second of later tells waits behind its marked ones. Those would prolong the next round.
#include "node/leave_steps.hpp"
#include "node/messaging/common/mailbox_list.hpp"
#include "wire/pause_rules.hpp"
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace muster {

/// A handler's call that has asked for the end of its node, and may be waiting for it.
struct StoppingCall {
    /// After this long the rounds no longer wait for it, nor for the tells that it holds up.
    static constexpr std::chrono::milliseconds patience{500};

    bool runs_in(const mail::Mailbox& other) const {
        return mailbox.lock().get() == &other && other.is_in_call(position);
    }

    std::weak_ptr<const mail::Mailbox> mailbox;
    std::uint64_t position = 0;
    bool is_suspended = false; ///< its coroutine awaits the end, so its mailbox can run other calls
    Instant since{};
};

/// The node's loop.
class MailboxRound final : public detail::LeaveBacklog {
public:
    /// The lists and `stopping_calls` must outlive it.
    MailboxRound(const std::vector<const MailboxList*>& lists,
                 const std::vector<StoppingCall>& stopping_calls);

    /// The first call sets the marks. With very many mailboxes, later calls continue that.
    Instant awaited_until(Instant now) override;
    /// The fullest mailbox that has marked tells, and the number of the others.
    std::string describe() const override;
    /// Rules that pause the senders of the overrun mailboxes, if they have changed since the last call.
    std::optional<wire::PauseRules> take_pauses();

private:
    struct Walk {
        const MailboxList* list;
        std::size_t position = MailboxList::walk_start;
    };
    struct Mark {
        std::weak_ptr<mail::Mailbox> mailbox;
        const mail::Mailbox* key; ///< in overrun_
        std::uint64_t position;
        std::size_t tells; ///< that waited
        Instant set_at;
    };

    void mark_some(Instant now);
    bool is_awaited(const mail::Mailbox& mailbox, const Mark& mark, Instant now) const;
    static bool is_overrun(const mail::Mailbox& mailbox, const Mark& mark, Instant now);
    void set_overrun(const Mark& mark, bool is_set);

    const std::vector<StoppingCall>& stopping_calls_;
    std::vector<Walk> walks_; ///< that have mailboxes left to mark
    std::deque<Mark> marks_;  ///< in the order of their next look
    std::map<const mail::Mailbox*, std::weak_ptr<mail::Mailbox>> overrun_;
    bool has_new_pauses_ = false;
};

} // namespace muster
