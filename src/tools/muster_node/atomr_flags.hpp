// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The flags of muster-node's links to atomr-cluster nodes.
#include <muster/transport/atomr.hpp>
#include <string>
#include <vector>

namespace CLI { // NOLINT(readability-identifier-naming): of CLI11
class App;
}

namespace muster::tools {

/// The flags that need parsing.
struct AtomrFlags {
    std::string listen;
    std::string advertise;
    std::vector<std::string> peers;
};

void add_atomr_flags(CLI::App& app, AtomrFlags& flags, AtomrOptions& options);
/// Throws CLI::ValidationError.
void apply_atomr_flags(const AtomrFlags& flags, AtomrOptions& options);

} // namespace muster::tools
