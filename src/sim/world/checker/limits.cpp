// SPDX-License-Identifier: Apache-2.0
// No queue, rate or number of connections exceeds its limit.
#include "cluster/core/split_watch.hpp"
#include "sim/world/text.hpp"
#include "state.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <utility>

namespace muster::sim {

using namespace std::chrono_literals;

namespace {

/// Larger tells travel in parts.
constexpr std::size_t large_from = 256 * 1024;

/// Members probe a seed that is no member (protocol.md §5.7). While it is cut off, the probes pile up in an
/// open connection, and TCP delivers them all at once.
std::size_t probes_beyond_burst(Duration outside_for) {
    constexpr std::int64_t requests_burst = 200; // of one link (protocol.md §16)
    const std::int64_t piled_up = (outside_for + 1s) / SplitWatch::contact_interval;
    const auto beyond = std::max<std::int64_t>(piled_up - requests_burst, 0);
    return SplitWatch::watchers * static_cast<std::size_t>(beyond);
}

} // namespace

void CheckerState::check_limits(std::size_t node) {
    Viewer& v = viewer(node);
    if (!v.last) v.outside_for = world.now() - v.started;
    const TcpTransportOptions& limits = settings[node].transport;
    const Metrics& metrics = world[node].runtime->metrics();
    const auto at_most = [&](std::string_view name, std::size_t limit) {
        const auto value = metrics.value(name);
        if (value > static_cast<std::int64_t>(limit))
            note("limit-exceeded",
                 fmt::format("{} of node {} is {}, but the limit is {}", name, node, value, limit));
    };
    at_most("transport.links.inbound", limits.inbound_connections_max);
    at_most("transport.links.outbound", limits.associations_max);
    at_most("transport.associations", limits.associations_max);
    // Who asks for more answers than anybody who is well does is in a loop.
    at_most("transport.messages.dropped.rate", probes_beyond_burst(v.outside_for));

    // Tells accepted and neither written nor dropped wait in the associations, each of which holds so many
    // bytes at most, and as much again of large ones (or one) and of those behind them.
    if (v.tells_accepted == 0) return;
    auto waiting = static_cast<std::int64_t>(v.tells_accepted) - metrics.value("transport.tells.sent");
    waiting -= static_cast<std::int64_t>(tells_dropped_by_sender(metrics));
    const bool large = v.tell_bytes_max > large_from;
    const auto allowed = v.told.size() * (large ? 3 * limits.association_bytes_max + v.tell_bytes_max
                                                : limits.association_bytes_max);
    if (waiting > 0 && static_cast<std::size_t>(waiting) * v.tell_bytes_min > allowed)
        note("limit-exceeded",
             fmt::format("{} tells of at least {} bytes are queued at node {} for {} peers, but the limit is "
                         "{} bytes per peer",
                         waiting, v.tell_bytes_min, node, v.told.size(), limits.association_bytes_max));
}

} // namespace muster::sim
