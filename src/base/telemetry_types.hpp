// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How a layer declares its metrics and log codes, in the telemetry.hpp of its folder.
///
/// The rows are the source of the HELP texts of /metrics, and of the tables in metrics.md and logging.md.
/// tests/checks/documented_names.py writes those tables, and reads the rows as text. So a row has only
/// literals, and a comment between rows is the name of the table that gets the following ones.
///
/// A meaning may have Markdown's `code` and a [link], whose target the page defines.
#include <array>
#include <muster/metrics.hpp>
#include <string_view>

namespace muster::telemetry {

using Kind = MetricValue::Kind;
/// The names that share a row. The unused places are empty.
using Names = std::array<std::string_view, 12>;

struct MetricRow {
    Names names;
    Kind kind{};
    std::string_view meaning;
};

struct LogRow {
    Names codes;
    std::string_view level; ///< in words, because it can depend on the circumstances
    std::string_view meaning;
};

} // namespace muster::telemetry
