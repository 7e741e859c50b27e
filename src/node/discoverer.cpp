// SPDX-License-Identifier: Apache-2.0
#include "discoverer.hpp"

#include "base/setting_limits.hpp"
#include "base/sorted_vector.hpp"
#include "base/what_of.hpp"
#include <algorithm>
#include <muster/net/runtime.hpp>
#include <muster/node/discovery.hpp>

namespace muster {

namespace {

/// Every node polls and every answer lists every node, so the intervals grow with the answer. All members
/// together then make at most 10 lookups a second, and all joiners 100.
constexpr std::chrono::milliseconds member_pause_per_node{100};
constexpr std::chrono::milliseconds joiner_pause_per_node{10};
/// How often a joiner looks whether its bootstrap waits for a lookup.
constexpr std::chrono::milliseconds awaited_lookup_pause{100};

struct DiscoveredAddresses {
    std::vector<Address> all;
    std::vector<Address> terminating;
};

result<DiscoveredAddresses> addresses_of(const Discovery::Nodes& answer, const Address& self,
                                         bool expects_all) {
    if (!answer) return answer.error();
    if (answer->size() > Discovery::nodes_max)
        return Error{Errc::too_large,
                     "a discovery result with " + std::to_string(answer->size()) + " nodes",
                     "list at most " + std::to_string(Discovery::nodes_max),
                     {}};
    DiscoveredAddresses found;
    for (const DiscoveredNode& node : *answer) {
        auto address =
            Address::parse(Address::remote(self.protocol, self.system, node.host, node.port).to_string());
        if (!address) return address.error();
        if (node.port == 0) return Error{Errc::malformed, address->host_port(), "use a port above 0", {}};
        if (expects_all && node.has_never_started) continue;
        if (node.is_terminating) found.terminating.push_back(*address);
        found.all.push_back(std::move(*address));
    }
    return DiscoveredAddresses{sorted_unique(std::move(found.all)),
                               sorted_unique(std::move(found.terminating))};
}

net::Task<Discovery::Nodes> look_up_nodes(Discovery& source, net::Runtime& runtime, Address self,
                                          Instant deadline) {
    try {
        auto lookup = source.lookup(runtime, std::move(self), deadline);
        Discovery::Nodes answer = co_await std::move(lookup);
        // A late answer may be out of date, for example after a pause of this process.
        if (answer && runtime.monotonic_now() > deadline)
            answer = Error{Errc::timed_out, "lookup", "the result arrived after discovery-timeout", {}};
        co_return answer;
    } catch (...) {
        co_return Error{Errc::io, "lookup", "it threw: " + what_of(std::current_exception()), {}};
    }
}

} // namespace

result<void> validate_discovery(const DaemonConfig& config) {
    const auto bad = [](const std::string& setting, std::string advice) {
        return Error{Errc::invalid_argument, "setting " + setting, std::move(advice), {}};
    };
    for (const auto& [name, time] : {std::pair{"discovery-interval", config.discovery_interval},
                                     std::pair{"discovery-join-interval", config.discovery_join_interval},
                                     std::pair{"discovery-timeout", config.discovery_timeout}})
        if (time.count() <= 0 || time > setting_duration_max) return bad(name, "use 1 ms to 8760 hours");
    const bool expects_all = config.cluster.voting && config.cluster.bootstrap_expect_all;
    if (expects_all && !config.discovery)
        return bad("bootstrap-expect",
                   "all needs discovery by kubernetes: or file:; with seeds, give the number of all voters");
    if (!config.discovery) return {};
    if (!config.cluster.seed_nodes.empty()) return bad("discovery", "use either discovery or seed-nodes");
    if (expects_all && config.discovery->node_coverage() == DiscoveryCoverage::Partial)
        return bad("bootstrap-expect", "all needs a complete list of the nodes, and " +
                                           config.discovery->name() +
                                           " may omit some; use discovery by kubernetes: or file:, or a "
                                           "source whose node_coverage() promises more");
    if (config.cluster.voting && config.cluster.bootstrap &&
        config.cluster.bootstrap_expect.value_or(0) == 0 && !expects_all)
        return bad("discovery", "set bootstrap-expect to the number of all voters, or set no-bootstrap; with "
                                "kubernetes: or file:, use bootstrap-expect all");
    return {};
}

void Discoverer::start() {
    if (!config_.discovery) return;
    feed_([&](const Now& now, Effects& out) {
        core_.join_by_discovery(config_.discovery->name(), config_.discovery->node_coverage(), now, out);
    });
    tasks_.spawn(poll());
}

net::Task<void> Discoverer::poll() {
    const std::string name = config_.discovery->name();
    Metrics& metrics = runtime_.metrics();
    Counter& lookups = metrics.counter("node.discovery.lookups");
    Counter& failures = metrics.counter("node.discovery.lookups.failed");
    Gauge& failing = metrics.gauge("node.discovery.failing");
    Gauge& listed = metrics.gauge("node.discovery.nodes");
    std::optional<std::string> failure; // of the last lookup
    Instant next_report = runtime_.monotonic_now() + config_.cluster.seed_node_timeout;
    while (!tasks_.stopping()) {
        auto lookup = look_up_nodes(*config_.discovery, runtime_, core_.self().address(),
                                    runtime_.monotonic_now() + config_.discovery_timeout);
        const Discovery::Nodes answer = co_await std::move(lookup);
        if (tasks_.stopping()) co_return;
        const auto found =
            addresses_of(answer, core_.self().address(), core_.settings().bootstrap_expect_all);
        lookups.add();
        failing.set(found ? 0 : 1);
        if (found) {
            if (std::exchange(failure, std::nullopt))
                runtime_.log().info("node.discovery.recovered", {}, {{"source", name}});
            listed.set(std::ssize(found->all));
            on_discovered(found->all, found->terminating);
        } else {
            failures.add();
            const std::string reason = found.error().message();
            if (std::exchange(failure, reason) != reason)
                runtime_.log().warning("node.discovery.failed", {}, {{"source", name}, {"reason", reason}});
            feed_([&](const Now& now, Effects& out) { core_.on_discovery_failed(now, out); });
        }
        if (!core_.is_joined() && runtime_.monotonic_now() >= next_report) {
            next_report = runtime_.monotonic_now() + config_.cluster.seed_node_timeout;
            log_bootstrap_holds();
        }
        const Instant next_lookup = runtime_.monotonic_now() + lookup_pause();
        do {
            // Only a bootstrap needs a lookup soon.
            const Duration pause =
                core_.is_joined() ? Duration{std::chrono::seconds{1}} : Duration{awaited_lookup_pause};
            const Instant until = std::min(next_lookup, runtime_.monotonic_now() + pause);
            auto slept = co_await runtime_.sleep_until(until);
            if (!slept) co_return;
        } while (runtime_.monotonic_now() < next_lookup && !core_.awaits_lookup());
    }
}

void Discoverer::on_discovered(const std::vector<Address>& nodes, const std::vector<Address>& terminating) {
    if (nodes != discovered_)
        runtime_.log().info("node.discovery.changed", {}, {{"nodes", std::to_string(nodes.size())}});
    discovered_ = nodes;
    feed_([&](const Now& now, Effects& out) { core_.on_discovered(nodes, terminating, now, out); });
}

bool Discoverer::lists(const Address& node) const { return std::ranges::binary_search(discovered_, node); }

void Discoverer::advise_on_terminating(std::vector<BootstrapHold>& holds) const {
    for (BootstrapHold& hold : holds)
        if (hold.is_terminating)
            hold.advice = config_.discovery->advice_on_terminating(hold.node) +
                          (hold.advice.empty() ? "" : "; ") + hold.advice;
}

std::string Discoverer::advice_on(const std::vector<BootstrapHold>& awaited) const {
    if (!config_.discovery || !core_.settings().bootstrap_expect_all || awaited.empty()) return {};
    return config_.discovery->advice_on_awaited_nodes(awaited);
}

/// The core logs these holds too, but only the source knows what the nodes are called.
void Discoverer::log_bootstrap_holds() const {
    std::vector<BootstrapHold> holds = core_.not_converged_report().bootstrap_holds;
    advise_on_terminating(holds);
    for (const BootstrapHold& hold : holds)
        if (hold.is_terminating)
            runtime_.log().warning("node.discovery.terminating", hold.node.to_string(),
                                   {{"reason", "it holds back the bootstrap"}, {"advice", hold.advice}});
    if (const std::string advice = advice_on(holds); !advice.empty())
        runtime_.log().warning("node.discovery.awaited", {},
                               {{"reason", "listed nodes hold back the bootstrap"}, {"advice", advice}});
}

Duration Discoverer::lookup_pause() const {
    const auto nodes = std::ssize(discovered_);
    if (core_.is_joined())
        return std::max<Duration>(config_.discovery_interval, nodes * member_pause_per_node);
    return std::max<Duration>(config_.discovery_join_interval, nodes * joiner_pause_per_node);
}

} // namespace muster
