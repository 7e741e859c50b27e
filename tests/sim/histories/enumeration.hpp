// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Enumerates histories of up to four events on three nodes, in which every machine returns. Some have an
/// operator's Downs as one of these events.
///
/// An *outline* gives the time and the machine of each event, and says whether the event is a restart, an
/// isolation or an added node. Its *variants* make each restart a leave or a crash, and each isolation a cut,
/// a rejecting firewall or a pause, with and without shards. All variants together would take many hours, so
/// most outlines contribute only some, which the seed chooses.
#include "history.hpp"

namespace muster::histories {

struct EnumerationOptions {
    std::size_t events_max = 4;
    std::size_t every = 1;      ///< keeps one history in this many, the same ones in each run
    std::optional<Kind> with{}; ///< keeps only the histories that have an event of this kind
    std::uint64_t seed = 1;
    std::optional<Millis> failover_after{};
};

/// Sorted and without duplicates, so histories with a common prefix are neighbours.
std::vector<History> enumerate_histories(const EnumerationOptions& options);

} // namespace muster::histories
