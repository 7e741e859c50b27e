// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What every command line refuses.
#include <CLI/CLI.hpp>
#include <string>
#include <string_view>

namespace muster::tools {

/// Refuses `--flag=`, `--flag ""` and a command's "": a shell has put nothing in place of a variable. CLI11
/// would take the next argument for the value, or none, so a node would lose its seeds or its secret, and
/// `leave` its address. Throws CLI::ValidationError.
inline void refuse_empty_values(int argc, const char* const* argv) {
    for (int i = 1; i < argc; ++i) {
        const std::string_view argument = argv[i];
        const bool is_flag = argument.starts_with("--") && argument.find('=') == argument.size() - 1;
        if (argument.empty() || is_flag)
            throw CLI::ValidationError(is_flag ? std::string(argument.substr(0, argument.size() - 1))
                                               : argv[i - 1],
                                       "the value is empty; check for an unset variable");
    }
}

} // namespace muster::tools
