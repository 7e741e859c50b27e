// SPDX-License-Identifier: Apache-2.0
#pragma once
/// LeaveFlush keeps a leaving node a member while peers confirm the node's tells (internals/leave.md, The
/// flush). After its removal a node has only a few seconds for that.
///
/// The wait is for marked tells only, so a stream that goes on does not prolong it. The marks outlast the
/// wait, because the transport goes on sending until it closes. Only then is the outcome known.
#include "node/leave_steps.hpp"
#include "transport/flush_report.hpp"
#include "transport/node_interface.hpp"
#include <functional>
#include <memory>
#include <muster/cluster/state/gossip.hpp>
#include <optional>

namespace muster {

/// The Runtime's thread.
class LeaveFlush final : public detail::LeaveBacklog, public std::enable_shared_from_this<LeaveFlush> {
public:
    /// The wait ends when no lane with marked tells has made progress for this long.
    static constexpr std::chrono::seconds stall_max{3};

    /// `transport` must outlive it.
    explicit LeaveFlush(transport::TransportControl& transport) : transport_(transport) {}

    /// The loss of a tell that is unconfirmed now will fail the leave. That excludes tells to a member that
    /// is dead, or was removed before the first call. They would be lost without the leave too.
    void mark(const Gossip& gossip);
    /// Notes which members may be dead. Call it for each change of the membership.
    void observe(const Gossip& gossip);
    /// Marks, and begins the wait. `has_waiting_replies` is as Replies::watch_waiting(): those replies are
    /// accepted, but the transport does not have them yet.
    void start(const Gossip& gossip, std::function<bool()> has_waiting_replies, Instant now);
    Instant awaited_until(Instant now) override;
    std::string describe() const override { return "peers to confirm this node's tells"; }
    /// After the transport has closed: the tells that were given up, if a marked one is among them.
    std::optional<std::uint64_t> unconfirmed() const { return report_->unconfirmed(); }

private:
    void mark(wire::Lane lane);

    transport::TransportControl& transport_;
    const std::shared_ptr<transport::FlushReport> report_ = std::make_shared<transport::FlushReport>();
    std::size_t pending_marks_ = 0; ///< on their way to the I/O loops
    std::set<Address> departed_;    ///< removed before the first mark, and not members again
    std::set<Address> suspected_;   ///< as FlushReport::set_suspected()
    bool has_marked_ = false;
    std::function<bool()> has_waiting_replies_; ///< empty once none waits
    Instant active_at_{};                       ///< the start, or the latest progress of any lane
};

} // namespace muster
