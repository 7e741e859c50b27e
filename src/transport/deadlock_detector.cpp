// SPDX-License-Identifier: Apache-2.0
#include "deadlock_detector.hpp"

namespace muster::transport {

void DeadlockDetector::sweep(std::span<Association* const> running, const InboundSessions& sessions,
                             Reporter& reporter, Instant now) {
    using muster::detail::Backlog;
    const std::map<Address, Blocked> before = std::exchange(blocked_, {});
    for (Association* const association : running) {
        const Association::Backpressure outbound = association->backpressure();
        if (outbound.bytes == 0) continue;
        const Address& peer = association->address();
        const std::optional<std::uint64_t> position = sessions.held_position(peer);
        if (!position) continue;

        const auto last = before.find(peer);
        const bool is_unchanged = last != before.end() && last->second.position == *position &&
                                  last->second.consumed == outbound.consumed;
        const Instant since = is_unchanged ? last->second.since : now;
        blocked_.emplace(peer, Blocked{*position, outbound.consumed, since});
        if (now - since < Backlog::deadlock_sampled_after) continue;

        reporter.report(event::LaneBacklog{
            {.kind = Backlog::Kind::Deadlock, .name = peer.to_string(), .bytes = outbound.bytes}});
    }
}

} // namespace muster::transport
