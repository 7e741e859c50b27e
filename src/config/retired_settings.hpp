// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Keys and values that select nothing. A file from --print-config names every setting of its release and
/// must load in all later ones, so every source accepts them. No help text or output shows them.
#include "given.hpp"
#include <muster/config/config.hpp>

namespace muster::config {

/// The group of the descriptors that with_retired_keys() adds.
inline constexpr std::string_view retired_group = "Retired";

/// What a source may name: `settings`, and the retired keys that none of them hides.
Settings with_retired_keys(Settings settings);

/// Removes the retired keys and values from `given`, except those of the program's `own` settings. Adds a
/// warning for each that asks for a behaviour which is gone. Errors: refusal(), for a value that the setting
/// has never taken.
result<void> skip_retired(GivenSettings& given, const Settings& own, std::vector<std::string>& warnings);

/// Whether `patient-leave` or `classic` asks for a leave that waits for no crashed member. Call it before
/// skip_retired().
bool asks_for_impatient_leave(const GivenSettings& given, const Settings& own);
/// Removes the timeouts that only such a leave allows from `given` and `config`, each with a warning.
void skip_impatient_timeouts(GivenSettings& given, Config& config);

} // namespace muster::config
