// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The instability guard of a strategy that holds no vote (protocol.md §15.5). If reachability keeps
/// changing, it downs all members, as Pekko's does, unless a few of them explain the changes.
#include "stable_view.hpp"
#include <optional>

namespace muster {

class DownAllGuard {
public:
    /// For stable-after, this node's own lateness is not taken for instability.
    void on_stall(Instant now) noexcept { stalled_at_ = now; }
    /// At each tick. Resets the changes of `view` if they are excused or have ended.
    bool is_due(StableView& view, Instant now) const;

    /// The time from the first change to the deadline; nullopt: the guard is off.
    static std::optional<Duration> deadline(const StableView& view, Instant now);
    static DowningVerdict verdict(const StableView& view, Instant now);

private:
    std::optional<Instant> stalled_at_;
};

} // namespace muster
