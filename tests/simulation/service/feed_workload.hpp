// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Scenario::feed: a topic under any fault. No publication arrives twice or out of order. Between two nodes
/// that must serve, none is lost and the topic is never silent for long.
#include "../workload.hpp"
#include "excuses.hpp"

namespace muster::sim {

std::unique_ptr<Workload> make_feed_workload(World& world, const Excuses& excuses);

} // namespace muster::sim
