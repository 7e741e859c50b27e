// SPDX-License-Identifier: Apache-2.0
#include "options.hpp"

#include "atomr_flags.hpp"
#include "base/utf8.hpp"
#include "config_file.hpp"
#include "flag_parts.hpp"
#include "node_app.hpp"
#include "node_flags.hpp"
#include "tools/arguments.hpp"
#include "tools/manual.hpp"
#include <CLI/CLI.hpp>
#include <algorithm>
#include <fmt/format.h>
#include <iterator>
#include <muster/version.hpp>

namespace muster::tools {
namespace {

std::string footer() {
    return "Commands, one per line on stdin (ADDRESS is host:port or a whole address):\n" +
           NodeApp::commands_help() +
           R"(Output: one JSON object per line on stdout, "at" in UTC; the log on stderr.
Exit codes: 0 stopped, 1 internal error, 2 bad flag, 3 cannot start, 4 downed, 5 join unsuccessful,
  6 incompatible configuration, 7 not stopped within --exit-deadline, 8 could not leave in time,
  9 its counters were pushed to their limit by a forged gossip: start it again.)";
}

/// A setting's name in the library, and the flag that sets it here.
constexpr std::pair<std::string_view, std::string_view> flags_of_settings[] = {
    {"cluster_name", "--cluster"},
    {"listen_host", "--listen"},
    {"advertised_host", "--advertise"},
    {"atomr.listen_host", "--atomr-listen"},
    {"atomr.advertised_host", "--atomr-advertise"},
    {"atomr.peers", "--atomr-peer"},
    {"congestion_control", "--congestion-control"},
    {"tls.certificate_uri", "--tls-uri"},
    {"tls.any_name", "--tls-any-name"},
    {"tls.role_uri", "--tls-role-uri"},
    {"tls.data_center_uri", "--tls-dc-uri"},
    {"seed-nodes", "--seed"},
    {"bootstrap-expect", "--bootstrap-expect"},
    {"seed-node-timeout", "--seed-timeout"},
    {"roles", "--role"},
    {"app-version", "--app-version"},
    {"multi-data-center.self-data-center", "--dc"},
    {"min-nr-of-members", "--min-members"},
    {"allow-weakly-up-members", "--weakly-up-after"},
    {"gossip-interval", "--gossip-interval"},
    {"leader-actions-interval", "--leader-interval"},
    {"unreachable-nodes-reaper-interval", "--reaper-interval"},
    {"periodic-tasks-initial-delay", "--initial-delay"},
    {"quarantine-removed-node-after", "--quarantine-removed-after"},
    {"down-removal-margin", "--down-removal-margin"},
    {"multi-data-center.cross-data-center-connections", "--cross-dc-connections"},
    {"multi-data-center.cross-data-center-gossip-probability", "--cross-dc-gossip-probability"},
    {"multi-data-center.failure-detector.heartbeat-interval", "--cross-dc-heartbeat-interval"},
    {"multi-data-center.failure-detector.acceptable-heartbeat-pause", "--cross-dc-acceptable-pause"},
    {"multi-data-center.failure-detector.expected-response-after", "--cross-dc-expected-response-after"},
    {"join-batch", "--eager-join-batch"},
    {"configuration-compatibility-check.sensitive-config-paths", "--sensitive-config-path"},
    {"failure-detector.fast-heartbeat-interval", "--fast-heartbeat-interval"},
    {"failure-detector.fast-monitors", "--fast-monitors"},
    {"failure-detector.monitored-by-nr-of-members", "--monitored-by-nr-of-members"},
    {"failure-detector.confirm-within", "--confirm-within"},
    {"failure-detector.alone-after", "--alone-after"},
    {"failure-detector.max-sample-size", "--max-sample-size"},
    {"failure-detector.min-std-deviation", "--min-std-deviation"},
    {"failure-detector.expected-response-after", "--expected-response-after"},
    {"failure-detector.heartbeat-interval", "--heartbeat-interval"},
    {"failure-detector.acceptable-heartbeat-pause", "--acceptable-pause"},
    {"failure-detector.threshold", "--phi-threshold"},
    {"split-brain-resolver.active-strategy", "--strategy"},
    {"split-brain-resolver.stable-after", "--stable-after"},
    {"split-brain-resolver.down-all-when-unstable", "--down-all-when-unstable"},
    {"split-brain-resolver.role", "--sbr-role"},
    {"split-brain-resolver.weights", "--weight"},
    {"split-brain-resolver.static-quorum.quorum-size", "--quorum-size"},
    {"split-brain-resolver.keep-referee.referee", "--referee"},
    {"split-brain-resolver.lease-majority.lease-implementation", "--lease-file"},
    {"split-brain-resolver.lease-majority.lease-name", "--lease-name"},
    {"split-brain-resolver.lease-majority.acquire-lease-delay-for-minority", "--lease-delay-for-minority"},
    {"split-brain-resolver.lease-majority.release-after", "--lease-release-after"},
    {"split-brain-resolver.lease-majority.lease-operation-timeout", "--lease-operation-timeout"},
};

/// The flag's value may have any bytes.
std::string on_one_line(std::string_view text) {
    std::string line;
    for (const char c : text) {
        if (static_cast<unsigned char>(c) >= 0x20 && c != 0x7f)
            line += c;
        else
            line += fmt::format("\\x{:02x}", static_cast<unsigned char>(c));
    }
    return to_utf8(line);
}

/// The library's words for a bad setting, with the flag in place of the setting.
std::string in_terms_of_flags(const CLI::App& app, Error error) {
    constexpr std::string_view front = "setting ";
    if (!error.subject.starts_with(front)) return error.message();
    const std::string rest = error.subject.substr(front.size());
    const std::string name = rest.substr(0, rest.find(' '));
    std::string flag = "--" + name; // most have the setting's own name
    std::ranges::replace_if(
        flag, [](char c) { return c == '_' || c == '.'; }, '-');
    const auto* const known =
        std::ranges::find(flags_of_settings, name, &std::pair<std::string_view, std::string_view>::first);
    if (known != std::end(flags_of_settings))
        error.subject = std::string(known->second) + rest.substr(name.size());
    else if (name.starts_with("role.") && name.ends_with(".min-nr-of-members"))
        error.subject = "--role-min-members" + rest.substr(name.size());
    else if (constexpr std::string_view phases = "coordinated-shutdown.phases."; name.starts_with(phases))
        error.subject = "--phase-timeout " + name.substr(phases.size(), name.rfind('.') - phases.size());
    else if (app.get_option_no_throw(flag) != nullptr)
        error.subject = flag + rest.substr(name.size());
    return error.message();
}

/// What muster-node does instead of running.
struct Instead {
    std::string config; ///< the file, which is read in any case
    bool print = false;
    bool check = false;
    bool example = false;
};

/// All flags, and the places that they write to.
struct CommandLine {
    CommandLine() {
        options.node.transport.cluster_name = "muster";
        app.footer(footer());
        app.set_version_flag("--version", fmt::format("muster-node {}", version()));
        add_node_flags(app, raw, options, sbr);
        add_log_flags();
        add_management_flags(app, options.management_flags);
        add_atomr_flags(app, atomr, options.node.atomr);
        add_manual_flags(app);
        const auto about_config = [this](CLI::Option* option) {
            option->group("Configuration");
            not_settings.push_back(option);
        };
        about_config(
            app.add_option("--config", instead.config, "a TOML file with settings by the names of the flags")
                ->type_name("FILE"));
        about_config(
            app.add_flag("--print-config", instead.print, "print every setting and where it comes from"));
        about_config(app.add_flag("--check-config", instead.check, "only say whether the settings are good"));
        about_config(
            app.add_flag("--example-config", instead.example, "print a file that explains every setting"));
    }
    void add_log_flags() {
        app.add_option("--log-file", options.log_output.file, "instead of stderr; opened anew on SIGHUP")
            ->type_name("FILE");
        app.add_option("--log-format", options.log_output.format, "text, or json with node, uid and cluster")
            ->check(CLI::IsMember({"text", "json"}))
            ->capture_default_str();
    }
    bool is_setting(const CLI::Option* option) const {
        return !option->get_lnames().empty() && !option->get_group().empty() &&
               option != app.get_help_ptr() && option != app.get_version_ptr() &&
               std::ranges::find(not_settings, option) == not_settings.end();
    }
    std::vector<const CLI::Option*> settings() const {
        std::vector<const CLI::Option*> list;
        for (const CLI::Option* option : app.get_options())
            if (is_setting(option)) list.push_back(option);
        return list;
    }

    NodeOptions options;
    RawFlags raw;
    AtomrFlags atomr;
    SbrSettings sbr;
    Instead instead;
    std::vector<const CLI::Option*> not_settings;
    CLI::App app{"One node of a muster cluster", "muster-node"};
};

const std::string& name_of(const CLI::Option* option) { return option->get_lnames().front(); }
bool is_list(const CLI::Option* option) { return option->get_items_expected_max() > 1; }
bool is_flag(const CLI::Option* option) { return option->get_items_expected_max() == 0; }

/// What a setting that nobody has set follows from others.
std::optional<std::string> derived(const NodeOptions& options, std::string_view name) {
    if (name == "exit-deadline") return flag_text(options.exit_deadline);
    return library_setting(options.node, name);
}

std::vector<EffectiveSetting> effective_settings(const CommandLine& line, const GivenSettings& given) {
    std::vector<EffectiveSetting> settings;
    for (const CLI::Option* option : line.settings()) {
        EffectiveSetting setting{name_of(option), {}, "default", option->get_description(), is_list(option)};
        if (option->count() != 0) {
            const auto found = given.find(setting.name);
            setting.values = option->results();
            setting.from = found == given.end() ? "flag" : found->second.from;
        } else if (auto follows = derived(line.options, setting.name)) {
            setting.values = {std::move(*follows)};
        } else if (is_flag(option)) {
            setting.values = {"false"};
        } else if (const std::string value = option->get_default_str(); !value.empty()) {
            setting.values = {value};
        }
        settings.push_back(std::move(setting));
    }
    return settings;
}

/// What the environment and the file set and no flag does.
result<GivenSettings> given_elsewhere(const CommandLine& flags) {
    std::vector<std::string> names;
    std::vector<std::string> lists;
    for (const CLI::Option* option : flags.settings()) {
        names.push_back(name_of(option));
        if (is_list(option)) lists.push_back(name_of(option));
    }
    GivenSettings given = read_environment(names, lists);
    std::string file = flags.instead.config;
    if (const char* const named = std::getenv("MUSTER_CONFIG"); named && file.empty()) file = named;
    if (!file.empty()) {
        auto in_file = read_config(file, names);
        if (!in_file) return in_file.error();
        given.merge(*in_file); // keeps what the environment has set
    }
    std::erase_if(given, [&flags](const auto& entry) { return flags.app.count("--" + entry.first) != 0; });
    return given;
}

/// The setting of `given` that a message is about, with its place in front.
std::string with_place(const std::string& message, const GivenSettings& given) {
    const auto at = message.find("--");
    if (at == std::string::npos) return message;
    const auto end = message.find_first_not_of("abcdefghijklmnopqrstuvwxyz-", at);
    const auto found = given.find(message.substr(at + 2, end == std::string::npos ? end : end - at - 2));
    return found == given.end() ? message : fmt::format("{}: {}", found->second.from, message);
}

void parse_all(CommandLine& line, int argc, const char* const* argv, const GivenSettings& given) {
    std::vector<std::string> args;
    for (const auto& [name, setting] : given)
        for (const std::string& value : setting.values) args.push_back(fmt::format("--{}={}", name, value));
    args.insert(args.end(), argv + std::min(argc, 1), argv + argc);
    std::ranges::reverse(args); // CLI11 takes them from the end
    line.app.parse(std::move(args));
}

/// Refuses empty arguments, except after the flags for which a release read "" as "not set".
void check_empty_values(int argc, const char* const* argv, std::vector<std::string>& warnings) {
    constexpr std::string_view may_be_empty[] = {"--advertise", "--sbr-role", "--referee", "--lease-file"};
    std::vector<const char*> others;
    for (int i = 0; i < argc; ++i) {
        if (i > 0 && *argv[i] == '\0' && std::ranges::count(may_be_empty, std::string_view(argv[i - 1])) != 0)
            warnings.push_back(fmt::format("{}: its value is empty; is a variable not set?", argv[i - 1]));
        else
            others.push_back(argv[i]);
    }
    refuse_empty_values(static_cast<int>(others.size()), others.data());
}

/// What to print instead of running a node.
std::optional<EarlyExit> asked_for(const CommandLine& line) {
    if (line.instead.print) return EarlyExit{to_toml(line.options.settings), false, line.options.warnings};
    if (line.instead.check) return EarlyExit{"the settings are good\n", false, line.options.warnings};
    return std::nullopt;
}

} // namespace

bool may_change_at_run_time(std::string_view setting) noexcept {
    return setting == "log-level" || setting == "status-interval" ||
           setting == "management-read-token-file" || setting == "management-write-token-file" ||
           setting.starts_with("management-tls-");
}

std::variant<NodeOptions, EarlyExit> parse_options(int argc, const char* const* argv) {
    CommandLine line;
    GivenSettings given;
    const auto bad = [&given](const std::string& message) {
        return EarlyExit{on_one_line(with_place(message, given)), true};
    };
    try {
        check_empty_values(argc, argv, line.options.warnings);
        CommandLine flags;
        flags.app.parse(argc, argv);
        if (flags.instead.example)
            return EarlyExit{example_toml(effective_settings(CommandLine{}, {})), false};
        auto elsewhere = given_elsewhere(flags);
        if (!elsewhere) return bad(elsewhere.error().message());
        given = std::move(*elsewhere);
        parse_all(line, argc, argv, given);
        NodeOptions& options = line.options;
        options.management = management_options(line.app, options.management_flags);
        apply_node_flags(line.app, line.raw, options, line.sbr);
        apply_atomr_flags(line.atomr, options.node.atomr);
        if (auto ok = options.node.validate(); !ok) return bad(in_terms_of_flags(line.app, ok.error()));
        if (options.management)
            if (auto ok = options.management->validate(); !ok)
                return bad(in_terms_of_flags(line.app, ok.error()));
        options.settings = effective_settings(line, given);
        if (auto instead = asked_for(line)) return std::move(*instead);
    } catch (const CLI::CallForHelp&) {
        return EarlyExit{line.app.help(), false};
    } catch (const CLI::CallForVersion&) {
        return EarlyExit{line.app.version() + "\n", false};
    } catch (const CLI::Success& asked) {
        return EarlyExit{asked.what(), false};
    } catch (const CLI::ParseError& error) {
        return bad(error.what());
    }
    return std::move(line.options);
}

} // namespace muster::tools
