// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The metrics and log codes of this layer, and those of the service process.
#include "base/telemetry_types.hpp"

namespace muster::telemetry {

constexpr MetricRow management_metrics[] = {
    // Management
    {{"management.requests"}, Kind::Counter, "HTTP requests"},
    {{"management.requests.refused"},
     Kind::Counter,
     "responses with status 400 or above, also to malformed requests"},
    {{"management.writes"}, Kind::Counter, "authorized write requests"},
    {{"management.tokens.wrong"}, Kind::Counter, "requests with an invalid token"},
    {{"management.connections.open"}, Kind::Gauge, "open client connections"},
    {{"management.connections.displaced"}, Kind::Counter, "idle or slow connections evicted at the limit"},
    {{"management.tls.refused"}, Kind::Counter, "failed TLS handshakes"},
    {{"management.callbacks.threw"}, Kind::Counter, "health checks and other callbacks that threw"},
};

constexpr LogRow management_log_codes[] = {
    // Management and process
    {{"management.write"},
     "warning",
     "an authorized write, with `principal`, `method`, `path` and the form fields"},
    {{"management.token.wrong"}, "warning", "a request had an invalid token"},
    {{"management.tls.refused"},
     "info",
     "a handshake failed, often because the client does not trust the CA"},
    {{"management.tls.certificate.expires"},
     "warning",
     "the HTTPS certificate has less than a week left, or has expired"},
    {{"management.callback.threw"}, "warning", "the health check or option named in `callback` threw"},
    {{"muster_node.config.reloaded"},
     "warning",
     "SIGHUP reloaded the settings; `changed` counts the differences"},
    {{"muster_node.config.refused"}, "error", "the reloaded settings are invalid; the old ones stay"},
    {{"muster_node.config.needs_restart"}, "warning", "a changed setting takes effect only after a restart"},
};

} // namespace muster::telemetry
