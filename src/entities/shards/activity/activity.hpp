// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The meters of a node's types and stores, as management shows them. For the Runtime's thread.
#include "node/group_reporter.hpp"
#include "wire/service_path.hpp"
#include "wire/shard_report.hpp"

namespace muster::sharding {

using muster::activity_path; ///< it is answered with activity_json()

/// This node's part of /cluster/activity.
std::string activity_json(const NodeInternals& node);

/// The series of /metrics for this node's types and stores.
std::vector<LabelledMetric> activity_metrics(const NodeInternals& node);

} // namespace muster::sharding
