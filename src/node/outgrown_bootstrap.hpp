// SPDX-License-Identifier: Apache-2.0
#pragma once
/// bootstrap-expect prevents a second cluster only while it counts all voters: with more of them, that many
/// can restart behind a partition and bootstrap, while the others still run. OutgrownBootstrap notices that a
/// cluster has grown beyond the setting of this node.
#include <muster/cluster/protocol/settings.hpp>
#include <muster/cluster/state/gossip.hpp>
#include <muster/log.hpp>
#include <muster/time.hpp>
#include <optional>
#include <string>

namespace muster {

class OutgrownBootstrap {
public:
    /// A rollout that adds a node before it removes one exceeds the number for a short time.
    static constexpr std::chrono::minutes warning_after{1};

    /// Returns the text of the problem, or an empty one. Warns once for each time that the problem lasts.
    std::string check(const ClusterSettings& settings, const Gossip& gossip, const Address& self, Instant now,
                      Logger& log);

private:
    std::optional<Instant> warn_at_; ///< set while the problem lasts
};

} // namespace muster
