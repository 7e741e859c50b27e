// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The registry's metrics under the names that Prometheus expects (metrics.md, For Prometheus).
#include <muster/metrics.hpp>
#include <span>
#include <string>
#include <string_view>

namespace muster::management {

/// One metric as its layer declares it in a telemetry.hpp.
struct DocumentedMetric {
    std::string_view name;
    MetricValue::Kind kind{};
    std::string meaning; ///< as plain text
};
/// In order of the names' bytes.
std::span<const DocumentedMetric> documented_metrics();

/// "transport.tells.dropped.closing" is muster_transport_tells_dropped with label reason="closing".
struct ExposedName {
    std::string family; ///< without _total
    std::string_view label;
    std::string value; ///< of the label
    double scale = 1;  ///< times the registry's value: everything is shown in seconds and bytes
    std::string_view help;
};
ExposedName exposed_name(std::string_view name);

} // namespace muster::management
