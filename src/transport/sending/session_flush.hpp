// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Follows the tells to one peer that were queued or waited for room at a mark, until the peer has confirmed
/// them (leave.md, The flush).
///
/// Later tells may overtake them, so no number of tells or bytes is known in advance. A mark gets its
/// position in the outbox when the last waiting tell is admitted, and its place in the session when the
/// writer has taken everything before it.
///
/// Tells to a dead peer would be lost without the leave too, so they neither delay nor fail it. A suspected
/// member may be alive, for example if only a third node cannot reach it. So it counts as dead only while it
/// is silent.
#include "tell_queues.hpp"
#include "transport/flush_report.hpp"
#include "transport/session/session_sender.hpp"

namespace muster::transport {

/// Runtime's thread.
class SessionFlush {
public:
    SessionFlush(std::shared_ptr<FlushReport> report, Address peer, TellQueues& queues)
        : report_(std::move(report)), peer_(std::move(peer)), queues_(queues) {}

    /// Replaces the lane's mark, which does not count as progress. update() must follow. `heard_at` is when
    /// the peer last sent anything.
    void mark(wire::Lane lane, Instant heard_at, Instant now);
    /// Call it whenever tells were admitted, taken, confirmed or dropped. `sender` may be null.
    void update(const SessionSender* sender, Instant now);
    /// Tells were given up. Call it before update().
    void on_dropped(std::uint64_t tells, Instant now);
    /// How much the writer may take. It stops at the mark, or the flush would wait for the rest of its batch.
    std::size_t limit(wire::Lane lane, std::size_t bytes_max) const;

private:
    struct Mark {
        LaneMark queued;
        Instant progress_at;                     ///< the minimum while a dead peer is not waited for
        std::optional<std::uint64_t> consumed{}; ///< of the session's bytes, at progress_at
        std::optional<std::uint64_t> tells{};    ///< of the session, up to the last marked one
    };

    bool is_dead(Instant now) const;
    bool is_confirmed(Mark& mark, wire::Lane lane, const SessionSender* sender) const;

    const std::shared_ptr<FlushReport> report_;
    const Address peer_;
    TellQueues& queues_;
    wire::PerLane<std::optional<Mark>> marks_; ///< only of lanes that have a queue
    Instant reported_ = Instant::min();
    Instant heard_at_ = Instant::min(); ///< as of the latest mark or progress
};

} // namespace muster::transport
