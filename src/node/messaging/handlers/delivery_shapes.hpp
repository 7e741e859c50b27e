// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Connects a node's ShapeDirectory to its tells, its log and its counters (wire.md, Declarations).
#include "node/messaging/common/node_access.hpp"
#include "wire/shape_directory.hpp"
#include <memory>
#include <muster/metrics.hpp>

namespace muster {

/// One that counts and logs the messages that do not fit. `metrics` are valid while `node` runs.
std::shared_ptr<wire::ShapeDirectory> make_shape_directory(const NodeAccess& node, Metrics& metrics);

} // namespace muster
