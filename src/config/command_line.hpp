// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Splits a program's arguments into settings, actions and the program's own arguments.
#include "given.hpp"
#include <set>

namespace muster::config {

/// A flag that prints something instead of running a node.
struct Action {
    std::string_view name;
    std::string_view help; ///< empty: for packagers and maintainers, and not listed
};
inline constexpr Action actions[] = {
    {"help", "Lists the basic settings."},
    {"help-all", "Lists all settings."},
    {"version", "Prints the version."},
    {"print-config", "Prints the value and the source of every setting, as TOML."},
    {"check-config", "Checks everything that a start checks, without binding ports."},
    {"example-config", "Prints a TOML file that explains every setting."},
    {"manual", {}},
    {"completion", {}},
    {"settings-page", {}},
};

/// Whether `name` is an action or "config". A setting of the same name hides that flag.
bool is_built_in_flag(std::string_view name);

struct CommandLine {
    GivenSettings settings;
    std::string config_file;
    std::set<std::string, std::less<>> actions;
    std::vector<std::string> arguments; ///< the program's own
    std::vector<std::string> warnings;
};

/// Accepts "--name value" and "--name=value". A list is repeated; unless the program `takes_arguments`, it
/// also takes several values at once. Errors: the subject names the flag and the problem.
result<CommandLine> parse_command_line(const std::vector<std::string>& arguments, const Settings& known,
                                       bool takes_arguments);

} // namespace muster::config
