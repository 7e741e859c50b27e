// SPDX-License-Identifier: Apache-2.0
/// What a daemon does because its transport has I/O loops (io-loops.md).
#include "daemon_impl.hpp"

namespace muster {

using Daemon = ClusterDaemonHandle::Daemon;

std::unique_ptr<transport::LoopReceiver> Daemon::make_receiver(net::Runtime& io_loop) {
    return messaging_.make_receiver(io_loop);
}

void Daemon::publish_detoured() noexcept { messaging_.publish_from_loop(); }

/// A stall is then noticed within one heartbeat interval, before any peer can be suspected.
Duration Daemon::io_loop_probe_interval() const noexcept {
    const FailureDetectorSettings& detector = config_.cluster.failure_detector;
    const Duration heartbeats = std::min(detector.fast_heartbeat_interval, detector.heartbeat_interval);
    return heartbeats / 2;
}

void Daemon::on_io_loop_stalled() {
    is_io_loop_stalled_ = true;
    own_stalls_->set_io_loop_stalled(true);
    loop_monitor_.on_stalled();
}

void Daemon::on_io_loops_replied(Instant sent) {
    loop_monitor_.on_replied();
    is_io_loop_stalled_ = false;
    own_stalls_->set_io_loop_stalled(false);
    note_tick(sent);
    io_loops_replied_.notify();
    // Heartbeats may still wait when these fire. After note_tick() the core accuses nobody for that.
    for (const TimerKey key : timers_.take_all_due()) {
        effect::SetTimer again{.key = key, .delay = {}};
        carry_out(again);
    }
}

void Daemon::after_io_loops(UniqueFunction<void()> action) {
    if (transport_control_ == nullptr) return action();
    transport_control_->when_settled(std::move(action));
}

void Daemon::after_replies(const Address& peer, UniqueFunction<void()> action) {
    if (transport_control_ == nullptr) return action();
    transport_control_->after_replies(peer, std::move(action));
}

} // namespace muster
