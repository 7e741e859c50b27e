// SPDX-License-Identifier: Apache-2.0
#include "send_limits.hpp"

#include "daemon_impl.hpp"

namespace muster {

std::size_t tell_bytes_max_of(const ClusterDaemonHandle& node) {
    return ClusterDaemonHandle::Daemon::of(node)->messaging().port()->tell_bytes_max;
}

void note_send_limits(const ClusterDaemonHandle& node, std::size_t tell_bytes_max,
                      std::size_t association_bytes_max) {
    const auto& port = ClusterDaemonHandle::Daemon::of(node)->messaging().port();
    port->tell_bytes_max = tell_bytes_max;
    port->association_bytes_max = association_bytes_max;
}

bool is_queue_full(const Error& refusal) {
    return refusal == Errc::limit_reached && refusal.advice == tell_error(TellResult::Full, {}).advice;
}

} // namespace muster
