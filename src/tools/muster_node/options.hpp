// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The settings of muster-node: flags, environment and a file.
#include "effective_settings.hpp"
#include "log_output.hpp"
#include "management_flags.hpp"
#include <chrono>
#include <muster/log.hpp>
#include <muster/node/remote_adapter.hpp>
#include <muster/runtime.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace muster::tools {

/// The exit status of the process; listed in `muster-node --help` and in src/doc/muster-node.md.
enum class ExitCode : int {
    Stopped = 0,          ///< left or was asked to stop
    Internal = 1,         ///< a defect
    Usage = 2,            ///< a flag's bad value
    CannotStart = 3,      ///< no event loop, port in use, ..
    Downed = 4,           ///< another member or the resolver removed this node
    JoinUnsuccessful = 5, ///< no seed let it in
    Incompatible = 6,     ///< settings differ from the cluster's
    Deadline = 7,         ///< did not stop within --exit-deadline
    LeaveUnfinished = 8,  ///< could not leave in time and marked itself Down
    IncarnationSpent = 9, ///< its counters were pushed to their limit: start it again
};

struct NodeOptions {
    Backend backend = Backend::Auto;
    net::RuntimeOptions runtime;
    std::chrono::milliseconds status_interval{5000}; ///< 0: no periodic status
    std::chrono::milliseconds exit_deadline{0};      ///< after parsing: > 0
    bool found_cluster = false;                      ///< no seeds: begin a cluster of its own
    RemoteAdapterConfig node;
    LogOutputOptions log_output;
    ManagementFlags management_flags;
    std::optional<management::ManagementOptions> management; ///< of the flags; absent: off
    std::vector<EffectiveSetting> settings;                  ///< all of them, as text
    std::vector<std::string> warnings;                       ///< about accepted but unwise settings
};

/// Either options, or what to print and exit with (help, version, or a one-line error).
struct EarlyExit {
    std::string output;
    bool is_error = false;
    std::vector<std::string> warnings{};
};
/// A flag wins over the environment, and that over the file named by --config. Reads these files, so it
/// blocks.
std::variant<NodeOptions, EarlyExit> parse_options(int argc, const char* const* argv);

/// Whether a running node can take over a new value of this setting.
bool may_change_at_run_time(std::string_view setting) noexcept;

} // namespace muster::tools
