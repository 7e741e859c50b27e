// SPDX-License-Identifier: Apache-2.0
/// Discovery: its settings, and the source that they make.
#include "draft.hpp"

#include "base/problem_text.hpp"
#include <algorithm>

namespace muster::config {

void add_discovery_settings(Settings& s, Draft& d) {
    using std::chrono::milliseconds;
    DaemonConfig& daemon = d.config.node.daemon;
    s.group("Discovery", Level::Expert, {"--discovery", [&d] { return !d.discovery.empty(); }});
    s.add("discovery", text(d.discovery, "SOURCE"),
          "Finds the other nodes without seeds: dns:NAME[:PORT], srv:NAME, file:PATH or kubernetes:SELECTOR. "
          "Needs --bootstrap-expect or --no-bootstrap.")
        .basic()
        .needs({});
    s.add("discovery-interval", duration(daemon.discovery_interval, milliseconds{1}),
          "Pause between the lookups of a member. It is at least 100 ms per discovered node.");
    s.add("discovery-join-interval", duration(daemon.discovery_join_interval, milliseconds{1}),
          "Pause between lookups until the node has joined. It is at least 10 ms per discovered node.");
    s.add("discovery-timeout", duration(daemon.discovery_timeout, milliseconds{1}),
          "Time limit of a lookup.");
    s.add("discovery-terminating-timeout",
          duration(daemon.cluster.discovery_terminating_timeout, milliseconds{1}),
          "Time for which a terminating pod that does not reply holds back a bootstrap. With a limit, pods "
          "behind a partition can be left as a second cluster.");
    s.add("discovery-dns-server", list(d.discovery_options.dns_servers, "IP:PORT"),
          "Name servers for the lookup, which then uses no search domains. By default the system resolves.")
        .needs({"--discovery dns: or srv:",
                [&d] { return d.discovery.starts_with("dns:") || d.discovery.starts_with("srv:"); }});
    // Not discovery-port: a Service named muster-discovery sets MUSTER_DISCOVERY_PORT in every pod.
    s.add("discovery-port-of-pods", integer(d.discovery_options.port),
          "Port of the nodes in the discovered pods. 0 is the port that this node advertises.")
        .needs({"--discovery kubernetes:", [&d] { return d.discovers_pods(); }});
}

result<void> apply_discovery(Draft& draft) {
    if (draft.discovery.empty()) return {};
    DaemonConfig& daemon = draft.config.node.daemon;
    if (!draft.seeds.empty()) return refusal("discovery", "it cannot be combined with --seed");
    if (draft.no_join) return refusal("discovery", "it cannot be combined with --no-join");
    platform::DiscoveryOptions options = draft.discovery_options;
    options.kubernetes = draft.kubernetes;
    const bool is_dns = draft.discovery.starts_with("dns:");
    if (is_dns) options.port = draft.own_port();
    auto source = platform::make_discovery(draft.discovery, options);
    if (!source) {
        constexpr std::string_view front = "setting ";
        const Error& error = source.error();
        return error.subject.starts_with(front) ? refusal(error.subject.substr(front.size()), error.advice)
                                                : refusal("discovery", problem_text(error));
    }
    if (is_dns && options.port == 0 && std::ranges::count(draft.discovery, ':') == 1)
        return missing_port("discovery", draft.discovery);
    daemon.discovery = std::move(*source);
    return {};
}

} // namespace muster::config
