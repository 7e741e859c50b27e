// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Finds the peers with which tells are blocked in both directions (failures.md).
///
/// A peer has an entry while a sink holds a lane from it, and a queue to it is more than half full although
/// the peer responds. Its time starts anew whenever one of these lanes advances. So there is at most one
/// entry for each running association, and other peers cost no memory.
#include "transport/association/association.hpp"
#include "transport/receiving/inbound_sessions.hpp"
#include <map>
#include <span>

namespace muster::transport {

/// Runtime's thread.
class DeadlockDetector {
public:
    /// Reports a Backlog for each peer that has been blocked for Backlog::deadlock_sampled_after.
    void sweep(std::span<Association* const> running, const InboundSessions& sessions, Reporter& reporter,
               Instant now);

private:
    struct Blocked {
        std::uint64_t position = 0; ///< of the held lanes
        std::uint64_t consumed = 0; ///< bytes of the full lanes
        Instant since;
    };
    std::map<Address, Blocked> blocked_;
};

} // namespace muster::transport
