// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Settings from a TOML file, under the names of the flags.
#include "given.hpp"

namespace muster::config {

inline constexpr std::size_t config_bytes_max = 1024 * 1024;

/// A table is a prefix: `writes` in `[management]` is `management-writes`. Errors: invalid_argument with file
/// and line, and with the nearest setting for an unknown name.
result<GivenSettings> parse_config(std::string_view text, std::string_view file, const Settings& known);
/// The same for a file. Errors: also those of reading it. Blocks.
result<GivenSettings> read_config(const std::string& file, const Settings& known);

} // namespace muster::config
