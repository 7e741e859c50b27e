// SPDX-License-Identifier: Apache-2.0
#pragma once
/// BacklogTable: decides which of the full queues of a node stay full. No I/O and no clock.
///
/// Time advances in ticks, so a stall of the whole process counts as one tick. A queue has an entry from its
/// first sample until it has had none for `gap_ticks_max` ticks; a queue under backpressure empties halfway
/// and fills again. An entry is *lasting* once it has had samples in `lasting_ticks` ticks. The table has at
/// most one entry for each queue that existed in the last few ticks.
///
/// An overloaded recipient alternates between short pauses and longer times without a pause. So the samples
/// of a recipient add up across gaps of `pause_gap_ticks_max`. A recipient that had only one long pause is
/// cleared after `gap_ticks_max`, like any other queue.
///
/// The table makes the samples of a MailboxDeadlock itself, from those of a mailbox and of an awaited
/// recipient.
#include "base/backlog.hpp"
#include <map>
#include <muster/time.hpp>
#include <utility>
#include <vector>

namespace muster::detail::mail {

class BacklogTable {
public:
    static constexpr unsigned lasting_ticks = 5;
    static constexpr unsigned gap_ticks_max = 2;
    static constexpr unsigned pause_gap_ticks_max = 30;
    /// A lasting entry is reported again after so many ticks with a sample.
    static constexpr unsigned reminder_ticks = 60;

    struct Entry {
        bool is_lasting() const noexcept {
            return full_ticks >= lasting_ticks && backlog.kind != Backlog::Kind::Awaited;
        }
        std::chrono::seconds full_for() const noexcept {
            return std::chrono::round<std::chrono::seconds>(sampled_at - since);
        }

        Backlog backlog; ///< the last sample, with the drops of all samples
        Instant since;
        Instant sampled_at;
        std::optional<Instant> shrunk_at; ///< of the last sample with fewer messages than the one before
        std::uint64_t full_ticks = 0;
        std::uint64_t ticked_activity = 0; ///< Backlog::activity at the last tick
        unsigned stuck_ticks = 0;          ///< in a row without activity, while a recipient was awaited
        std::uint64_t reported_drops = 0;  ///< in Changes::dropped
        unsigned idle_ticks = 0;           ///< that have ended since the last sample
        bool is_recurring = false;         ///< it has outlasted a gap of more than gap_ticks_max
    };
    struct Changes {
        std::vector<Entry> due;     ///< they have become lasting, or need a reminder
        std::vector<Entry> cleared; ///< they were lasting, and have room again
        std::uint64_t dropped = 0;  ///< by lasting entries, and not in earlier Changes
    };

    /// Samples with the same name and time add up, as those of the subscribers of one topic do.
    /// A Deadlock is ignored if there are full mailboxes and all of them shrink: they will release their
    /// lanes.
    void add(Backlog sample, Instant now);
    Changes tick();

    bool empty() const noexcept { return entries_.empty(); }
    /// By kind, and then the deepest first. Valid until the table changes.
    std::vector<const Entry*> lasting() const;

private:
    bool are_mailboxes_draining(Instant now) const;
    /// Null if no async_tell waits.
    const Entry* longest_awaited() const;
    void sample_mailbox_deadlocks();

    std::map<std::pair<Backlog::Kind, std::string>, Entry> entries_;
};

} // namespace muster::detail::mail
