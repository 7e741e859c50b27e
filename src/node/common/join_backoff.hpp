// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Slows a joiner down while a seed accepts its connection but is late to reply (protocol.md §12.9).
///
/// A joiner knows neither the cluster's size nor how many others wait for the same seed. If hundreds of them
/// kept their pace, their wake-ups, probes and abandoned handshakes would keep that seed late for good.
#include "cluster/failure/local_health.hpp"
#include <algorithm>
#include <muster/time.hpp>
#include <optional>

namespace muster {

class JoinBackoff {
public:
    /// The precision of the join process's deadlines, while the seeds are punctual.
    static constexpr Duration interval_min = std::chrono::milliseconds{100};

    /// A running node owes this one a handshake, a reply or the Welcome.
    void on_waiting(Instant now) noexcept { since_ = since_.value_or(now); }
    /// The request that waited for this connection may have expired, so the next turn is not skipped.
    void on_connected(Instant now) noexcept {
        on_waiting(now);
        last_turn_ = Instant::min();
    }
    /// This node has joined, or waits for something else than a late seed.
    void reset() noexcept { since_.reset(); }

    /// Until the next call of take_turn(). It is short enough for reset() to take effect soon.
    Duration timer_interval(Instant now) const noexcept {
        return std::min(interval(now), timer_interval_max);
    }
    /// Whether the join process checks its deadlines and repeats its requests now.
    bool take_turn(Instant now) noexcept {
        if (since_ && now - *since_ > lasts_max) reset();
        if (interval(now) > timer_interval_max && last_turn_ > now - interval(now)) return false;
        last_turn_ = now;
        return true;
    }
    /// As LocalHealth::patience().
    unsigned patience(Instant now) const noexcept {
        return std::min<unsigned>(static_cast<unsigned>(interval(now) / interval_min),
                                  LocalHealth::score_max);
    }

private:
    static constexpr Duration interval_max = std::chrono::seconds{4};
    static constexpr Duration timer_interval_max = std::chrono::seconds{1};
    /// The seed may be gone by then. If it is still late, the wait begins anew.
    static constexpr Duration lasts_max = std::chrono::minutes{1};

    Duration interval(Instant now) const noexcept {
        return std::clamp((now - since_.value_or(now)) / 3, interval_min, interval_max);
    }

    std::optional<Instant> since_;
    Instant last_turn_ = Instant::min();
};

} // namespace muster
