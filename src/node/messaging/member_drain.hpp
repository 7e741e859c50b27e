// SPDX-License-Identifier: Apache-2.0
#pragma once
/// MemberDrain: waits for the accepted work of a node that is still a member (workers.md, The drain).
///
/// Only a member can reach entities, so the shard groups wait for this before they stop routing. All groups
/// that wait in one shutdown phase share one Drain.
///
/// The node waits much longer for the backlog of its mailboxes, whose handlers may need
/// entities too. So the time of this wait starts again with each marked tell that a MailboxFlush sees taken.
#include "drain.hpp"
#include "mailbox_flush.hpp"
#include <algorithm>
#include <memory>
#include <muster/node/daemon.hpp>
#include <optional>

namespace muster {

/// The node's loop.
class MemberDrain {
public:
    struct Limits {
        Duration time_max{}; ///< from the start, or from the latest progress on the backlog
        /// The backlog prolongs the wait until then at most. Empty if it does not prolong it.
        std::optional<Instant> backlog_ends_by;
    };

    /// Both must outlive it.
    MemberDrain(net::Runtime& runtime, const Messaging& messaging) noexcept
        : runtime_(runtime), messaging_(messaging) {}

    /// False if the application has never had a mailbox or a Responder.
    bool is_needed() const;
    /// True once the wait of `phase` is over. The first call for a phase begins it, and sets its `time_max`.
    /// While `awaits_peers`, the time passes but the Drain does not start.
    bool poll(ShutdownPhase phase, const Limits& limits, bool awaits_peers);
    /// Only a backlog prolongs a wait beyond `deadline`.
    void end_by(Instant deadline) noexcept;

    /// Empty before the first poll() for `phase`.
    std::optional<Instant> began_at(ShutdownPhase phase) const noexcept {
        return phase_ == phase ? std::optional{began_at_} : std::nullopt;
    }
    /// Null unless the wait goes on, and marked tells are left.
    const MailboxFlush* backlog() const noexcept { return backlog_.get(); }
    /// Moves the marks to the present ends of the mailboxes, which is no progress. The flush shares the
    /// result.
    std::shared_ptr<MailboxFlush> mark_for_flush();
    /// Whether the wait would be over by `now` without a backlog.
    bool is_prolonged(Instant now) const noexcept {
        return now >= std::min(began_at_ + time_max_, latest_end_);
    }

private:
    void follow_backlog(Instant now);
    void finish(bool is_late);

    net::Runtime& runtime_;
    const Messaging& messaging_;
    Instant latest_end_ = Instant::max();

    std::optional<ShutdownPhase> phase_;
    Instant began_at_{};
    Duration time_max_{};
    std::shared_ptr<MailboxFlush> backlog_;
    Instant marked_for_flush_at_ = Instant::min();
    std::optional<Instant> progress_at_; ///< the latest on the backlog; empty if there was no backlog
    std::shared_ptr<Drain> drain_;       ///< null once the wait of phase_ is over
    bool is_drained_ = false;
};

} // namespace muster
