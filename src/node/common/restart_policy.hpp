// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Decides whether and when a process starts a new incarnation of its downed node.
/// run_service and the simulator both follow it.
#include "base/back_off.hpp"
#include "cluster/core/bootstrap_quorum.hpp"
#include "node/node_internals.hpp"
#include <algorithm>
#include <optional>

namespace muster {

/// One per process.
class RestartPolicy {
public:
    /// The default of ServiceOptions::rejoin_delay.
    static constexpr std::chrono::milliseconds default_delay{250};
    /// For a node that rejoins, because a wrong removal then heals by itself.
    static constexpr std::chrono::seconds default_crash_after{4};
    /// For a node that rejoins. The keys of a lost member then return within an ask's default timeout.
    static constexpr std::chrono::seconds default_failover_after{3};
    /// How long a new incarnation waits for its address or its port.
    static constexpr std::chrono::minutes start_patience{5};

    struct Restart {
        std::shared_ptr<const FormerCluster> former_cluster; ///< for the next incarnation's DaemonConfig
        std::chrono::milliseconds delay;
    };

    explicit RestartPolicy(std::chrono::milliseconds first_delay = default_delay) noexcept
        : first_delay_(first_delay) {}

    /// `node` has stopped as downed, after it has run for `lifetime`. Without a restart the process exits.
    std::optional<Restart> on_downed(const NodeInternals& node, Duration lifetime) {
        auto former_cluster = node.former_cluster();
        if (!former_cluster) return std::nullopt;
        return Restart{std::move(former_cluster), next_delay(lifetime)};
    }

    /// The delay after a node that has not joined has stopped, so that the next one takes another address. If
    /// it has met peers, it may have committed to a bootstrap, which must not count this process twice.
    std::chrono::milliseconds on_moved(Duration lifetime, bool has_met_peers) {
        return next_delay(lifetime) +
               (has_met_peers ? BootstrapQuorum::silence_max : std::chrono::milliseconds{});
    }

    /// A new incarnation cannot start, `failing_for` after the first attempt. Returns the time until the next
    /// one. Without one the process exits.
    static std::optional<std::chrono::milliseconds> on_failed_start(const Error& why, Duration failing_for) {
        const bool may_pass = why == Errc::address_not_available || why == Errc::address_in_use;
        if (!may_pass || failing_for >= start_patience) return std::nullopt;
        return std::clamp(std::chrono::ceil<std::chrono::milliseconds>(failing_for), default_delay,
                          retry_delay_max);
    }

private:
    /// The time until the start of the next node, after one that has run for `lifetime`.
    std::chrono::milliseconds next_delay(Duration lifetime) {
        if (lifetime >= back_off_resets_after) restarts_in_a_row_ = 0;
        const BackOff back_off{first_delay_, back_off_factor_max * first_delay_};
        return back_off.after(restarts_in_a_row_++);
    }

    static constexpr std::chrono::milliseconds retry_delay_max{4000};
    static constexpr int back_off_factor_max = 32;
    static constexpr std::chrono::minutes back_off_resets_after{1};

    std::chrono::milliseconds first_delay_;
    std::uint64_t restarts_in_a_row_ = 0; ///< since a node has last run for back_off_resets_after
};

} // namespace muster
