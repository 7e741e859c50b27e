// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The metrics of this layer.
#include "base/telemetry_types.hpp"

namespace muster::telemetry {

constexpr MetricRow net_metrics[] = {
    // Runtime and network
    {{"net.connect.opened", "net.connect.failed"}, Kind::Counter, "outbound connections"},
    {{"net.accept.opened", "net.accept.failed"}, Kind::Counter, "inbound connections"},
    {{"net.connections.open"}, Kind::Gauge, "open connections"},
    {{"net.receive.bytes", "net.send.bytes"}, Kind::Counter, "socket traffic"},
    {{"net.receive.calls", "net.send.calls"}, Kind::Counter, "socket calls (epoll)"},
    {{"net.resolve.names"}, Kind::Counter, "DNS lookups started"},
    {{"net.resolve.failed"}, Kind::Counter, "queries that returned no address"},
    {{"net.resolve.from_memory"}, Kind::Counter, "queries served from the [cache]"},
    {{"net.resolve.forgotten"}, Kind::Counter, "names evicted from the cache"},
    {{"net.resolve.late"}, Kind::Counter, "lookups that finished with no caller waiting"},
    {{"net.resolve.refused"}, Kind::Counter, "names refused by a full queue"},
};

} // namespace muster::telemetry
