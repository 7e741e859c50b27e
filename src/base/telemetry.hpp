// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The metrics and log codes of this layer.
#include "base/telemetry_types.hpp"

namespace muster::telemetry {

constexpr MetricRow base_metrics[] = {
    // Runtime and network
    {{"base.log.suppressed"}, Kind::Counter, "log records over the rate limit"},
    {{"base.log.dropped"},
     Kind::Counter,
     "records dropped by the log sink; process-wide for the default sink"},
};

constexpr LogRow base_log_codes[] = {
    // Management and process
    {{"base.log.dropped"}, "warning", "lines were dropped because stderr was not being read"},
};

} // namespace muster::telemetry
