// SPDX-License-Identifier: Apache-2.0
#pragma once
/// MemberDrain: waits for the accepted work of a node that is still a member (workers.md, The drain).
///
/// Only a member can reach entities, so the shard groups wait for this before they stop routing. All groups
/// that wait in one shutdown phase share one Drain.
#include "drain.hpp"
#include <muster/node/daemon.hpp>

namespace muster {

/// The node's loop.
class MemberDrain {
public:
    /// Both must outlive it.
    MemberDrain(net::Runtime& runtime, const Messaging& messaging) noexcept
        : runtime_(runtime), messaging_(messaging) {}

    /// False if the application has never had a mailbox or a Responder.
    bool is_needed() const;
    /// True once the wait of `phase` is over. The first call for a phase begins it, for at most `time_max`.
    /// While `awaits_peers`, the time passes but the Drain does not start.
    bool poll(ShutdownPhase phase, Duration time_max, bool awaits_peers);
    /// No wait lasts beyond `deadline`.
    void end_by(Instant deadline) noexcept;

private:
    void finish(bool is_late);

    net::Runtime& runtime_;
    const Messaging& messaging_;
    Instant latest_end_ = Instant::max();

    std::optional<ShutdownPhase> phase_;
    Instant deadline_{};
    std::shared_ptr<Drain> drain_; ///< null once the wait of phase_ is over
    bool is_drained_ = false;
};

} // namespace muster
