// SPDX-License-Identifier: Apache-2.0
// Joins the metrics that the layers declare.
#include <algorithm>
#include <vector>

#include "base/telemetry.hpp"
#include "cluster/telemetry.hpp"
#include "management/telemetry.hpp"
#include "metric_names.hpp"
#include "net/telemetry.hpp"
#include "node/telemetry.hpp"
#include "runtime/telemetry.hpp"
#include "transport/telemetry.hpp"
#ifndef MUSTER_WITHOUT_ADDITIONS
#include "entities/telemetry.hpp"
#include "topics/telemetry.hpp"
#endif

namespace muster::management {
namespace {

constexpr std::span<const telemetry::MetricRow> metrics_of_layers[] = {
    telemetry::base_metrics,      telemetry::cluster_metrics, telemetry::management_metrics,
    telemetry::net_metrics,       telemetry::node_metrics,    telemetry::runtime_metrics,
    telemetry::transport_metrics,
#ifndef MUSTER_WITHOUT_ADDITIONS
    telemetry::entities_metrics,  telemetry::topics_metrics,
#endif
};

std::vector<DocumentedMetric> sorted_metrics() {
    std::vector<DocumentedMetric> metrics;
    for (const auto rows : metrics_of_layers) {
        for (const telemetry::MetricRow& row : rows) {
            std::string meaning{row.meaning};
            std::erase_if(meaning, [](char c) { return c == '`' || c == '[' || c == ']'; });
            for (const std::string_view name : row.names)
                if (!name.empty()) metrics.push_back({name, row.kind, meaning});
        }
    }
    std::ranges::sort(metrics, {}, &DocumentedMetric::name);
    return metrics;
}

} // namespace

std::span<const DocumentedMetric> documented_metrics() {
    // Never destroyed, because a node's thread may serve a request while the process exits.
    static const auto& metrics = *new std::vector<DocumentedMetric>(sorted_metrics());
    return metrics;
}

} // namespace muster::management
