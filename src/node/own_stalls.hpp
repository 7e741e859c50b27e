// SPDX-License-Identifier: Apache-2.0
#pragma once
/// OwnStalls: when a node's protocol last stood still, because its loop or one of its I/O loops stalled. The
/// daemon's periodic timers find that out, so a layer above the node needs no timer of its own for it.
#include <chrono>
#include <memory>
#include <muster/time.hpp>

namespace muster {

class ClusterDaemonHandle;

namespace detail {

/// For the Runtime's thread. It may outlive its node.
class OwnStalls {
public:
    /// A timer that is this late shows a stall (protocol.md §12.9).
    static constexpr std::chrono::milliseconds lateness_min{350};

    /// Any thread.
    static std::shared_ptr<const OwnStalls> of(const ClusterDaemonHandle& node);

    void on_timer(Duration lateness, Instant now) noexcept {
        if (lateness >= lateness_min) ended_at_ = now;
    }
    void set_io_loop_stalled(bool is_stalled) noexcept { is_io_loop_stalled_ = is_stalled; }

    /// The end of the latest stall. It is `now` while an I/O loop stalls, and Instant::min() before the
    /// first.
    Instant latest(Instant now) const noexcept { return is_io_loop_stalled_ ? now : ended_at_; }

private:
    Instant ended_at_ = Instant::min();
    bool is_io_loop_stalled_ = false;
};

} // namespace detail
} // namespace muster
