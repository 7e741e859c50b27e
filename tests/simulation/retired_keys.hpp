// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The keys of scenario files that earlier releases wrote, and for which Scenario has no field.
#include "scenario.hpp"
#include <boost/json/object.hpp>

namespace muster::sim {

/// Whether a scenario's outermost object may have this key, although nothing writes it.
bool is_retired_key(std::string_view key);
/// Gives `scenario`, which has all other keys of `file`, what remains of their meaning. Errors: malformed for
/// a value of the wrong type, and invalid_argument for an unknown release.
result<void> apply_retired_keys(const boost::json::object& file, Scenario& scenario);

} // namespace muster::sim
