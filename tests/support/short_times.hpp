// SPDX-License-Identifier: Apache-2.0
#pragma once
/// For a test that does not run with the default times, and so has to say it.
#include <chrono>
#include <muster/node/remote_adapter.hpp>

namespace muster::test {

/// The resolver decides after 3 s instead of 20 s, and gives no early verdict.
inline RemoteAdapterConfig with_short_stable_after(RemoteAdapterConfig config = {}) {
    config.daemon.sbr.value().stable_after = std::chrono::seconds{3};
    return config;
}

/// Turns off failover-after and crash-after, as on a node that nothing restarts. A failed member then stays
/// for the whole stable-after.
inline RemoteAdapterConfig without_early_verdicts(RemoteAdapterConfig config = {}) {
    SbrSettings& resolver = config.daemon.sbr.value();
    resolver.failover_after = resolver.crash_after = std::chrono::milliseconds{0};
    return config;
}

} // namespace muster::test
