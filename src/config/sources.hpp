// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What load() was given, kept for reloads.
#include "chosen_host.hpp"
#include <muster/config/config.hpp>

namespace muster::config {

struct Sources {
    Program program;
    std::vector<std::string> arguments;
    std::vector<std::string> environment;
    std::map<std::string, Items> own_defaults; ///< of the program's settings, whose fields load() overwrites
    std::optional<ChosenHost> chosen_host{};   ///< what the first load has chosen
};

/// Loads the configuration again. It checks the program's own settings but does not touch their fields, so
/// any thread may call it. Blocks.
Loaded load_again(const std::shared_ptr<const Sources>& sources);
/// Whether the node's or the program's descriptor of this name is reloadable.
bool is_reloadable(const Sources& sources, std::string_view name);
/// `error` is an invalid_argument about a setting of the library, and the result names its flag.
Error in_terms_of_flags(const Sources& sources, Error error);

} // namespace muster::config
