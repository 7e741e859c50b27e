// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Settings as a flag, a variable or a file gives them, before they are parsed.
#include <map>
#include <muster/config/setting.hpp>
#include <string>
#include <string_view>

namespace muster::config {

struct GivenSetting {
    Items values;     ///< no item is empty; without items, the setting keeps its default
    std::string from; ///< "flag", "node.toml:12", "MUSTER_LISTEN"
    bool is_from_file = false;
    Items table_keys{}; ///< of the pairs that a file has below the heading of a table
};
using GivenSettings = std::map<std::string, GivenSetting, std::less<>>;

/// The error "--NAME: PROBLEM".
Error refusal(std::string_view name, std::string_view problem);

/// The number of letters to change, add, remove or swap to turn one text into the other.
std::size_t edit_distance(std::string_view a, std::string_view b);
/// The setting that `name` probably means; empty if none is near.
std::string nearest_name(std::string_view name, const Settings& known);

/// "stable-after" is MUSTER_STABLE_AFTER.
std::string environment_name(std::string_view name);
/// The trimmed value of a variable among the entries "NAME=value"; empty if it is not set.
std::string_view environment_value(const std::vector<std::string>& environment, std::string_view variable);
/// The items of a variable's value. An empty value sets nothing: compose files write MUSTER_SEED= for that.
Items environment_items(std::string_view value, const Setting& setting);
/// A MUSTER_ variable that is not a setting is an error if it resembles one. Otherwise it gets a warning,
/// unless the CLI reads it. What Kubernetes or Docker defines is skipped, even under the name of a setting.
result<GivenSettings> read_environment(const std::vector<std::string>& environment, const Settings& known,
                                       std::vector<std::string>& warnings);
/// Whether the variable is set, and has only blanks.
bool is_empty_variable(const std::vector<std::string>& environment, std::string_view variable);

/// Problems that several sources report.
inline constexpr std::string_view content_for_file = "give the path of a file, not its content";
inline constexpr std::string_view list_without_item = "the list has no item; is a variable not set?";

} // namespace muster::config
