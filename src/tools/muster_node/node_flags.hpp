// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The flags that describe the node itself.
#include "options.hpp"
#include "tls_flags.hpp"
#include <CLI/CLI.hpp>

namespace muster::tools {

/// Texts that become something else once all flags are known.
struct RawFlags {
    TlsFlags tls;
    std::string listen = "127.0.0.1:0";
    std::string advertise;
    std::vector<std::string> seeds;
    std::vector<std::string> roles;
    std::vector<std::string> role_minimums;
    std::vector<std::string> phase_timeouts;
    std::vector<std::string> weights;
    std::string app_version = "0.0.0";
    std::string strategy = "keep-majority";
    std::string referee;
    std::string lease_file;
    std::string unstable = "on";
    std::string weakly_up = "7s";
    std::string same_host = "auto";
    std::string backend = "auto";
    std::string idle_spin = "auto";
    std::string log_level = "warning";
    std::string detection;
    std::string indirect;
    bool classic = false;
    bool no_eager = false;
    bool no_evidence = false;
    bool no_join = false;
    bool no_bootstrap = false;
    bool keep_when_alone = false;
};

void add_node_flags(CLI::App& app, RawFlags& raw, NodeOptions& options, SbrSettings& sbr);
/// Fills in what follows from the flags together. Throws CLI::ValidationError.
void apply_node_flags(const CLI::App& app, const RawFlags& raw, NodeOptions& options, SbrSettings sbr);

} // namespace muster::tools
