// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The meters of a node's types and stores, as management shows them. For the Runtime's thread.
#include "base/recent.hpp"
#include "wire/service_path.hpp"
#include <muster/metrics.hpp>

namespace muster {
class NodeServices;
}

namespace muster::sharding {

using muster::activity_path; ///< it is answered with activity_json()
/// Per type, of the busiest keys and of the slowest.
inline constexpr std::size_t keys_shown_max = 3;

/// This node's part of /cluster/activity.
std::string activity_json(const NodeServices& node);

/// A series of /metrics.
struct LabelledMetric {
    std::string_view label; ///< "type", "store" or "recipient"
    std::string owner;      ///< the label's value
    std::string_view name;  ///< after "muster_LABEL_"
    MetricValue::Kind kind{};
    std::string_view help;
    std::variant<std::uint64_t, Distribution> value; ///< times are in microseconds
};
/// The paths of recipients are users' data. Without `shows_paths`, a number stands for each.
std::vector<LabelledMetric> activity_metrics(const NodeServices& node, bool shows_paths);

} // namespace muster::sharding
