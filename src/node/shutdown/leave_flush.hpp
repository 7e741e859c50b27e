// SPDX-License-Identifier: Apache-2.0
#pragma once
/// LeaveFlush: keeps a leaving node a member while peers confirm the node's tells, and while the node's
/// mailboxes work off their backlog (sessions.md, The flush of a leave). After its removal a node has only a
/// few seconds for either.
///
/// The wait is for marked tells only, so a stream that goes on does not prolong it. The marks outlast the
/// wait, because the transport goes on sending until it closes. Only then is the outcome known.
#include "net/timer_slot.hpp"
#include "transport/flush_report.hpp"
#include "transport/node_interface.hpp"
#include <functional>
#include <memory>
#include <muster/cluster/state/gossip.hpp>
#include <optional>

namespace muster {

/// The Runtime's thread.
class LeaveFlush : public std::enable_shared_from_this<LeaveFlush> {
public:
    /// The wait ends when no lane or mailbox with marked tells has made progress for this long.
    static constexpr std::chrono::seconds stall_max{3};

    struct Wait {
        std::function<bool()> has_time;
        /// As Replies::watch_waiting(). Those replies are accepted, but the transport does not have them yet.
        std::function<bool()> has_waiting_replies;
        std::function<Instant(Instant now)> poll_mailboxes; ///< as MailboxFlush::poll()
        std::function<void()> on_waiting;                   ///< after each poll that has not ended the wait
        UniqueFunction<void()> done;
    };

    /// `transport` must live until finish().
    LeaveFlush(net::Runtime& runtime, transport::TransportControl& transport)
        : runtime_(runtime), transport_(transport) {}

    /// The loss of a tell that is unconfirmed now will fail the leave. That excludes tells to a member that
    /// is dead, or was removed before the first call. They would be lost without the leave too.
    void mark(const Gossip& gossip);
    /// Notes which members may be dead. Call it for each change of the membership.
    void observe(const Gossip& gossip);
    /// Marks, and waits for the marked tells. Call it once.
    void start(const Gossip& gossip, Wait wait);
    /// Peers may no longer exceed a full mailbox, or they would replace its backlog as fast as it is handled.
    void refuse_bursts();
    /// Whether a peer has yet to confirm marked tells.
    bool awaits_peers() const { return report_->last_progress() != Instant::min(); }
    /// After the transport has closed. Logs and returns the error of the leave, if marked tells were given
    /// up.
    std::optional<Error> finish();
    /// After the last drain. Logs and returns the error of the leave, if confirmed `tells` are left.
    std::optional<Error> report_unhandled(std::size_t tells);

private:
    void mark(wire::Lane lane);
    void poll();

    net::Runtime& runtime_;
    transport::TransportControl& transport_;
    const std::shared_ptr<transport::FlushReport> report_ = std::make_shared<transport::FlushReport>();
    std::size_t pending_marks_ = 0; ///< on their way to the I/O loops
    std::set<Address> departed_;    ///< removed before the first mark, and not members again
    std::set<Address> suspected_;   ///< as FlushReport::set_suspected()
    bool has_marked_ = false;
    Wait wait_;
    Instant active_at_{}; ///< the start, or the latest progress of any lane or mailbox
    net::TimerSlot timer_;
};

} // namespace muster
