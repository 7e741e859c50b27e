// SPDX-License-Identifier: Apache-2.0
#include "outgrown_bootstrap.hpp"

#include "net/loopback_address.hpp"
#include <algorithm>
#include <fmt/format.h>

namespace muster {

std::string OutgrownBootstrap::check(const ClusterSettings& settings, const Gossip& gossip,
                                     const Address& self, Instant now, Logger& log) {
    const std::size_t expected = settings.bootstrap_expect.value_or(0);
    const auto is_up_voter = [](const Member& member) {
        return member.is_voting() && member.status() == MemberStatus::Up;
    };
    // Nodes on loopback share one machine, so no partition can separate them.
    const bool may_exceed =
        expected != 0 && gossip.members().size() > expected && !net::is_loopback_host(self.host.value_or(""));
    const auto voters =
        may_exceed ? static_cast<std::size_t>(std::ranges::count_if(gossip.members(), is_up_voter)) : 0;
    if (voters <= expected) {
        warn_at_.reset();
        return {};
    }

    const std::string advice = fmt::format(
        "nodes that restart during a partition could form a second cluster; set bootstrap-expect to {} on "
        "every voter",
        voters);
    if (!warn_at_) warn_at_ = now + warning_after;
    if (now >= *warn_at_) {
        warn_at_ = Instant::max();
        log.warning("cluster.bootstrap.outgrown", {},
                    {{"voters", std::to_string(voters)},
                     {"bootstrap_expect", std::to_string(expected)},
                     {"advice", advice}});
    }
    return fmt::format("the cluster has {} voters, but {} expects {}, so {}", voters, self.host_port(),
                       expected, advice);
}

} // namespace muster
