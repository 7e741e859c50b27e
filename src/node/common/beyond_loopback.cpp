// SPDX-License-Identifier: Apache-2.0
#include "beyond_loopback.hpp"

#include "net/loopback_address.hpp"
#include "transport/open_port.hpp"
#include <algorithm>

namespace muster {

result<void> require_bootstrap_rule(const ClusterSettings& cluster, const Address& self) {
    const std::vector<Address>& seeds = cluster.seed_nodes;
    const bool is_only_seed = !seeds.empty() && std::ranges::count(seeds, self) == std::ssize(seeds);
    const bool has_rule =
        cluster.bootstrap_expect || cluster.bootstrap_expect_all || !cluster.bootstrap || !cluster.voting;
    if (!is_only_seed || has_rule || net::is_loopback_host(self.host.value_or(""))) return {};
    return Error{Errc::invalid_argument, "setting bootstrap-expect",
                 "this node has no seed but itself, so after a restart it would form a second cluster beside "
                 "the running members; name all voters as seeds and set bootstrap-expect to their number, or "
                 "set it to 1 if this node is the only voter"};
}

result<void> check_beyond_loopback(const RemoteAdapterConfig& config, bool joins_itself) {
    if (auto ok = transport::refuse_open_port(config.transport); !ok) return ok;
    if (auto ok = transport::refuse_open_port(config.atomr); !ok && !config.transport.tls.insecure) return ok;

    const Address self = advertised_address_of(config.transport);
    ClusterSettings cluster = config.daemon.cluster;
    if (joins_itself) cluster.seed_nodes = {self};
    return require_bootstrap_rule(cluster, self);
}

Address advertised_address_of(const TcpTransportOptions& transport) {
    return Address::remote(
        transport.protocol, transport.cluster_name,
        transport.advertised_host.empty() ? transport.listen_host : transport.advertised_host,
        transport.advertised_port != 0 ? transport.advertised_port : transport.listen_port);
}

} // namespace muster
