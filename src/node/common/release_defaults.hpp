// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The table of the values that each release recommends (reference/defaults.md).
#include <muster/node/remote_adapter.hpp>
#include <string>
#include <string_view>
#include <vector>

namespace muster {

/// The releases that recommend values, oldest first.
std::vector<std::string> releases_with_defaults();

/// Overwrites the fields for which `release` recommends a value. Errors: those of release_defaults().
result<void> apply_release_defaults(std::string_view release, RemoteAdapterConfig& config);

} // namespace muster
