// SPDX-License-Identifier: Apache-2.0
#include "send_limits.hpp"

#include "daemon_impl.hpp"

namespace muster {

std::size_t tell_bytes_max_of(const ClusterDaemonHandle& node) {
    return ClusterDaemonHandle::Daemon::of(node)->messaging().port()->tell_bytes_max;
}

void note_tell_bytes_max(const ClusterDaemonHandle& node, std::size_t bytes) {
    ClusterDaemonHandle::Daemon::of(node)->messaging().port()->tell_bytes_max = bytes;
}

bool is_queue_full(const Error& refusal) {
    return refusal == Errc::limit_reached && refusal.advice == tell_error(TellResult::Full, {}).advice;
}

} // namespace muster
