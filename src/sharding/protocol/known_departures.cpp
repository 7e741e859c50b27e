// SPDX-License-Identifier: Apache-2.0
#include "known_departures.hpp"

#include <algorithm>

namespace muster::sharding {
namespace {

/// Time for several probes and their replies. It is below the interval of the coordinator's pings, so each
/// ping counts.
constexpr std::chrono::seconds probes_answered_after{3};

} // namespace

void KnownDepartures::on_heard(NodeId participant, unsigned patience, Instant now) {
    Progress& progress = participants_[participant];
    if (now - patience * probes_answered_after < progress.heard_at) return;
    progress.known = std::max(progress.known, progress.before_heard);
    progress.heard_at = now;
    progress.before_heard = departures_;
}

std::uint64_t KnownDepartures::known_to(NodeId participant) const {
    const auto found = participants_.find(participant);
    return found == participants_.end() ? 0 : found->second.known;
}

} // namespace muster::sharding
