// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Loads a node's configuration from flags, environment and a TOML file (settings.md). Part of
/// libmuster-config.
#include <muster/language.hpp> // first

#include <chrono>
#include <map>
#include <memory>
#include <muster/config/setting.hpp>
#include <muster/management/options.hpp>
#include <muster/node/remote_adapter.hpp>
#include <muster/runtime.hpp>
#include <muster/tls/renewal.hpp>
#include <optional>
#include <string>
#include <variant>
#include <vector>

namespace muster::config {

/// The exit status of the process (failures.md).
enum class ExitCode : std::uint8_t {
    Stopped = 0,          ///< left, or was asked to stop
    Internal = 1,         ///< a defect
    Usage = 2,            ///< an invalid setting
    CannotStart = 3,      ///< no event loop or address, port in use, unusable lease
    Downed = 4,           ///< another member or the resolver removed this node
    JoinUnsuccessful = 5, ///< no seed admitted it
    Incompatible = 6,     ///< its settings differ from the cluster's
    Deadline = 7,         ///< did not stop within exit-deadline, or worker-timeout before a restart
    LeaveUnfinished = 8,  ///< could not leave in time and marked itself Down, or lost shard state or tells
    IncarnationSpent = 9, ///< its counters reached their limit; start it again
};

/// What a program adds to the node's settings. If muster has a setting with the name of one of the program's,
/// the flag, the variable and the key are the program's, and loading gives one warning. muster's setting
/// keeps its default, which the program can change in the Config.
struct Program {
    std::string name{};        ///< for help and messages; empty: from argv[0]
    std::string version{};     ///< for --version; empty: muster's
    std::string description{}; ///< the first line of --help
    std::string footer{};      ///< the end of --help
    Settings settings{};       ///< its own, which load() stores in their fields
    /// Its defaults for the node's settings, written as in the environment: {{"cluster", "shop"}}.
    std::map<std::string, std::string> defaults{};
    /// True: arguments that are not settings, and all after "--", go to Config::arguments. False: they are
    /// errors.
    bool takes_arguments = false;
};

/// A setting's value and source, for --print-config, /config and reloads.
struct EffectiveSetting {
    std::string name;
    Items values;
    std::string from; ///< "default", "program", "flag", "MUSTER_LISTEN" or "node.toml:12"
    std::string about;
    bool is_list = false;
};

struct LogOutputOptions {
    std::string file; ///< empty: stderr
    std::string format = "text";
};

/// The files from which credentials were read. An empty name means none.
struct CredentialFiles {
    tls::CertificateFiles certificates;
    tls::TrustOptions trust;
    std::string secret;
    std::string also_takes; ///< "certificates" or "secret" during a migration, otherwise empty
    tls::CertificateFiles management_certificates;
    tls::TrustOptions management_trust;
    std::string read_token;
    std::string write_token;
    std::chrono::milliseconds reload_interval{1000}; ///< between checks for changes; 0: none
};

struct Sources; ///< what load() was given; internal

/// A validated configuration. Before Service::start(), a program may add what only code can express, such as
/// health checks or its own downing strategy.
struct Config {
    std::string program; ///< its name
    Backend backend = Backend::Auto;
    net::RuntimeOptions runtime;
    LogOutputOptions log; ///< unused if runtime.log_sink is set
    RemoteAdapterConfig node;
    bool bootstraps_alone = false; ///< there is no seed: the node forms its own cluster
    std::optional<management::ManagementOptions> management; ///< absent: off
    bool management_port_is_default = false; ///< if that port is taken, the system chooses another
    CredentialFiles files;
    std::chrono::milliseconds exit_deadline{0}; ///< the longest graceful stop; 0: no limit
    /// For open_entity_store() of libmuster-store; empty if it is not set. It may contain a password.
    std::string entity_store;

    std::vector<std::string> arguments; ///< see Program::takes_arguments; without argv[0]
    std::vector<EffectiveSetting> settings;
    std::vector<std::string> warnings; ///< one line each
    std::shared_ptr<const Sources> sources;

    /// The Service reports its start to systemd, and writes priorities to the journal. It feeds the unit's
    /// watchdog while the checks of /alive pass. Turn it off if the program calls sd_notify itself. The
    /// program's own code after run() has worker_timeout plus WatchdogSec before a rejoin, and exit_deadline
    /// plus WatchdogSec before the exit.
    bool systemd_notify = true;
    /// Any other value than the default is the exit code of a node that an operator has downed.
    /// A supervisor can then leave that node stopped. It also replaces ExitCode::Deadline for such a node.
    std::uint8_t down_exit_code = static_cast<std::uint8_t>(ExitCode::Downed);
    /// Whether run_service() starts the node again after the cluster has downed it. If not, it returns
    /// ExitCode::Downed. A Service from Service::start() never rejoins.
    bool rejoin = true;
};

/// What to print instead of running a node: help, a report, or an error on one line.
struct EarlyExit {
    std::string output; ///< for stdout if `code` is Stopped, otherwise for stderr
    ExitCode code = ExitCode::Stopped;
    std::vector<std::string> warnings{};
};
using Loaded = std::variant<Config, EarlyExit>;

/// A flag overrides the environment, which overrides the file named by --config or MUSTER_CONFIG. Reads that
/// file and the credentials, so it blocks. Prints nothing. `arguments` excludes argv[0], and `environment`
/// has entries "NAME=value".
MUSTER_SAME_FLAGS
Loaded load(Program program, std::vector<std::string> arguments, std::vector<std::string> environment);
/// The same with this process's arguments and environment.
MUSTER_SAME_FLAGS
Loaded load(int argc, const char* const* argv, Program program = {});
/// Prints the warnings. For an EarlyExit it also prints the output and calls std::exit().
MUSTER_SAME_FLAGS
Config load_or_exit(int argc, const char* const* argv, Program program = {});

} // namespace muster::config
