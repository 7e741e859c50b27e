// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The texts that are generated from descriptors. They show the fields' present values as defaults.
#include <muster/config/config.hpp>

namespace muster::config {

/// Breaks `text` at blanks into lines of at most 110 columns that begin with `indent`.
std::string wrapped(std::string_view text, std::string_view indent);
/// A setting's value for people: "20s" instead of "20000ms".
std::string readable_value(const Setting& setting);

std::string help_text(const Program& program, const Settings& settings, Level level);
std::string manual_page(const Program& program, const Settings& settings);
std::string completion_script(const Program& program, const Settings& settings);
/// The reference page, in Markdown. A setting that the newest recommended defaults change has both values.
std::string settings_page(const Program& program, const Settings& settings);

} // namespace muster::config
