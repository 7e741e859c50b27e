// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Slows a joiner down while a seed accepts its connection but is late to reply (protocol.md §12.9).
///
/// A joiner knows neither the cluster's size nor how many others wait for the same seed. If hundreds of them
/// kept their pace, their wake-ups, probes and abandoned handshakes would keep that seed late for good.
#include <algorithm>
#include <muster/cluster/failure/local_health.hpp>
#include <muster/time.hpp>
#include <optional>

namespace muster {

class JoinBackoff {
public:
    /// The precision of the join process's deadlines, while the seeds are punctual.
    static constexpr Duration interval_min = std::chrono::milliseconds{100};
    static constexpr Duration interval_max = std::chrono::seconds{4};

    /// A running node owes this one a handshake, a reply or the Welcome.
    void on_waiting(Instant now) noexcept { since_ = since_.value_or(now); }
    /// This node has joined, or waits for something else than a late seed.
    void reset() noexcept { since_.reset(); }

    /// Between the checks of the join process's deadlines.
    Duration interval(Instant now) const noexcept {
        return std::clamp((now - since_.value_or(now)) / 3, interval_min, interval_max);
    }
    /// As LocalHealth::patience().
    unsigned patience(Instant now) const noexcept {
        return std::min<unsigned>(static_cast<unsigned>(interval(now) / interval_min),
                                  LocalHealth::score_max);
    }

private:
    std::optional<Instant> since_;
};

} // namespace muster
