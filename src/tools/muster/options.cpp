// SPDX-License-Identifier: Apache-2.0
#include "options.hpp"

#include "base/address_text.hpp"
#include "base/problem_text.hpp"
#include "tls/secret_file.hpp"
#include "tools/arguments.hpp"
#include "tools/manual.hpp"
#include <CLI/CLI.hpp>
#include <cstdlib>
#include <fmt/format.h>
#include <muster/config/values.hpp>
#include <muster/version.hpp>
#include <unistd.h>

namespace muster::tools {
namespace {

using namespace std::chrono_literals;
using std::chrono::milliseconds;

struct Command {
    const char* name;
    const char* about;
    const char* argument = nullptr; ///< its name and meaning
    const char* meaning = nullptr;
    bool required = false;
};
constexpr Command commands[] = {
    {"members", "list all members with their status, versions and reachability"},
    {"status", "show a short summary of the cluster, and its problems"},
    {"why", "explain why the cluster has not converged, or why the node is in no cluster"},
    {"reachability", "show which nodes cannot reach which"},
    {"peers", "list the peers that this node monitors"},
    {"shards", "show the distribution of shards and entities over the members"},
    {"owner", "show the shard of a key and the member that runs it", "TYPE",
     "the name of an entity type or singleton", true},
    {"entity", "list a type's stored keys, shapes or failing messages, show, stop or erase an entity, or "
               "retry or discard a message"},
    {"decisions", "show the split-brain resolver's latest decisions"},
    {"events", "stream the current state and every change until interrupted"},
    {"metrics", "print the metrics in Prometheus text format", "FILTER",
     "print only lines that contain this text"},
    {"config", "show the effective settings and their sources"},
    {"down", "mark a member as Down, or the members of a data center that has stopped", "ADDRESS",
     "host:port or a full address"},
    {"leave", "make a member leave gracefully; default: the contacted node", "ADDRESS",
     "host:port or a full address"},
    {"bootstrap", "start a waiting cluster or data center, without the nodes that are off"},
    {"prepare-shutdown", "prepare the whole cluster for shutdown"},
    {"log-level", "show or set the log level", "LEVEL",
     "debug, info, warning, error, off; default with --prefix"},
    {"store-sql", "print the SQL that prepares PostgreSQL for an entity store; contacts no node", "USER",
     "the database user of the nodes", true},
    {"top", "show a full-screen live view; press q to quit"},
};

constexpr const char* footer =
    R"(Nodes: --url, or a comma-separated list in MUSTER_URL; default http://127.0.0.1:8558.
Token: --token-file (its first line), or MUSTER_TOKEN.
https://: --ca-file, or MUSTER_CA_FILE, names the CA that signed the nodes' certificates.
Exit codes: 0 done, 1 the node refused, 2 bad flag, 3 no node responded, 4 not permitted, 5 timed out.)";

struct Raw {
    std::string token_file;
    TrustFiles trust;
    std::string colour = "auto";
    std::vector<std::string> wait_for;
    std::string watch = "2s";
    std::string timeout = "60s";
};

std::string token_of(const std::string& file) {
    const char* const given = std::getenv("MUSTER_TOKEN");
    if (file.empty() && (given == nullptr || *given == '\0')) return {};
    const auto tokens = file.empty() ? tls::tokens_of("its value", given) : tls::read_tokens(file);
    if (!tokens)
        throw CLI::ValidationError(file.empty() ? "MUSTER_TOKEN" : "--token-file", tokens.error().message());
    return tokens->front();
}

std::vector<std::string> urls_of_environment() {
    const char* const given = std::getenv("MUSTER_URL");
    auto urls = config::split_list(given != nullptr ? given : "");
    if (urls.empty()) urls.emplace_back("http://127.0.0.1:8558");
    return urls;
}

/// A number without a unit is seconds here.
milliseconds time_of(const std::string& flag, const std::string& text, milliseconds min, milliseconds max) {
    const auto seconds = config::parse_real(text);
    const auto duration = config::parse_duration(text);
    if (!seconds && !duration) throw CLI::ValidationError(flag, problem_text(duration.error()));
    const auto time = seconds ? std::chrono::duration<double>{*seconds} : *duration;
    if (time < min || time > max)
        throw CLI::ValidationError(flag,
                                   fmt::format("'{}' is out of range; use {} to {}", text,
                                               config::format_duration(min), config::format_duration(max)));
    return std::chrono::round<milliseconds>(time);
}

/// A flag that may be given several times, with one value each time: CLI11 would also give it what follows,
/// such as the address of a command.
CLI::Option* add_repeatable(CLI::App& app, const std::string& flag, std::vector<std::string>& values,
                            const std::string& about) {
    return app.add_option(flag, values, about)->allow_extra_args(false);
}

/// CLI11 takes arguments from the end. It would give a bare --watch the command, or 0, as its value.
std::vector<std::string> reversed_arguments(int argc, const char* const* argv) {
    std::vector<std::string> arguments;
    for (int i = argc - 1; i > 0; --i) {
        const bool is_bare =
            std::string_view{argv[i]} == "--watch" &&
            (i + 1 == argc || std::string_view{"0123456789.+"}.find(*argv[i + 1]) == std::string_view::npos);
        arguments.push_back(is_bare ? "--watch=" + Raw{}.watch : argv[i]);
    }
    return arguments;
}

void add_entity_arguments(CLI::App& app, MusterOptions& options) {
    app.add_option("ACTION", options.entity.action,
                   "erase removes the state and the reminders, discard one message")
        ->required()
        ->check(CLI::IsMember({"list", "show", "stop", "erase", "failing", "retry", "discard", "shapes",
                               "forget-shape", "assume-shape"}));
    app.add_option("TYPE", options.argument, "the name of an entity type or singleton")->required();
    app.add_option("KEY", options.key,
                   "the entity's key, a prefix for list, or a shape's tag; none for a singleton");
    app.add_option("ID", options.entity.id,
                   "retry, discard: a send or reminder, as failing and show list it");
    app.add_flag("--all", options.entity.takes_all, "retry: all failing messages of the type");
    app.add_flag("--force", options.entity.is_forced, "retry, discard: also a message that is not failing");
    app.add_flag("--encoded", options.entity.is_encoded, "KEY is percent-encoded");
    app.add_option("--from", options.entity.from, "list: begin at this percent-encoded key");
    app.add_option("--limit", options.entity.limit, "list, failing: at most this many")
        ->check(CLI::Range(1, 1'000'000))
        ->capture_default_str();
}

void check_entity_arguments(MusterOptions& options) {
    const std::string& action = options.entity.action;
    std::string& id = options.entity.id;
    if (options.entity.is_forced && action != "retry" && action != "discard")
        throw CLI::ValidationError("--force", "only retry and discard take it");
    if (options.entity.takes_all) {
        if (action != "retry" || !options.key.empty() || !id.empty() || options.entity.is_forced)
            throw CLI::ValidationError("--all", "use it as `muster entity retry TYPE --all`");
    } else if (action == "retry" || action == "discard") {
        if (id.empty()) id = std::exchange(options.key, {}); // a singleton has no key
        if (id.empty() || id.find_first_not_of("0123456789abcdefABCDEF") != std::string::npos)
            throw CLI::ValidationError(
                "ID", std::string{"give the id that `muster entity failing` or `show` lists"} +
                          (action == "retry" ? ", or --all" : ""));
    } else if (!id.empty()) {
        throw CLI::ValidationError("ID", "only retry and discard take one");
    }
    if (action == "failing" && !(options.key.empty() && options.entity.from.empty()))
        throw CLI::ValidationError("failing", "it lists a whole type; use show for one key");
    if (action == "shapes" && !options.key.empty())
        throw CLI::ValidationError("shapes", "it lists a whole type, and takes no key");
    if (action.ends_with("-shape") &&
        (options.key.empty() || options.key.find_first_not_of("0123456789") != std::string::npos))
        throw CLI::ValidationError(action, "give a tag that `muster entity shapes` lists");
}

void prepare_bootstrap(const CLI::App& app, MusterOptions& options) {
    if (app.count("--watch") != 0) throw CLI::ValidationError("--watch", "bootstrap cannot be repeated");
    for (const std::string& node : options.confirmed_off)
        if (const auto name = NodeName::parse(node); !name)
            throw CLI::ValidationError("--confirm-off", problem_text(name.error()));
    options.client.timeout = 15s; // the node waits up to 10 s for the other nodes
}

void add_commands(CLI::App& app, MusterOptions& options) {
    app.require_subcommand(1);
    app.fallthrough(); // the common flags may stand behind the command, too
    for (const Command& command : commands) {
        CLI::App* const sub = app.add_subcommand(command.name, command.about);
        sub->callback([&options, name = command.name] { options.command = name; });
        if (command.argument)
            sub->add_option(command.argument, options.argument, command.meaning)->required(command.required);
    }
    add_repeatable(*app.get_subcommand("events"), "--type", options.types,
                   "show only these events or groups (MemberEvent); repeatable");
    add_entity_arguments(*app.get_subcommand("entity"), options);
    app.get_subcommand("owner")->add_option("KEY", options.key, "the entity's key; none for a singleton");
    app.get_subcommand("log-level")
        ->add_option("--prefix", options.prefix,
                     "apply only to log codes with this prefix, such as transport or cluster.sbr");
    app.get_subcommand("down")
        ->add_option(
            "--data-center", options.data_center,
            "confirm that this data center has stopped, and down all its members that do not respond")
        ->type_name("NAME");
    add_repeatable(*app.get_subcommand("bootstrap"), "--confirm-off", options.confirmed_off,
                   "confirm that these silent nodes are off, and ask nothing; comma-separated or repeated")
        ->delimiter(',')
        ->type_name("ADDRESS");
    app.get_subcommand("bootstrap")
        ->add_flag("--closed-is-off", options.closed_is_off,
                   "behind a proxy: let a node be confirmed as off although connections to it are accepted "
                   "and then closed");
    for (const char* const name : {"down", "leave"})
        app.get_subcommand(name)->add_flag("--wait", options.wait,
                                           "wait until the member is removed, up to --timeout");
}

void add_common(CLI::App& app, MusterOptions& options, Raw& raw) {
    add_repeatable(app, "--url", options.client.urls, "management URL of a node; repeatable, tried in order")
        ->type_name("URL");
    app.add_option("--token-file", raw.token_file, "a file whose first line is the token")->type_name("FILE");
    app.add_option("--ca-file", raw.trust.authorities,
                   "for https: CA certificates to trust (PEM); default: the system's CAs")
        ->type_name("FILE")
        ->envname("MUSTER_CA_FILE");
    app.add_option("--client-cert", raw.trust.certificate,
                   "client certificate (PEM), for nodes that require one")
        ->type_name("FILE");
    app.add_option("--client-key", raw.trust.key,
                   "private key of the client certificate; default: in the certificate file")
        ->type_name("FILE");
    app.add_flag("--json", options.json, "print the node's JSON response, one object per line");
    app.add_option("--colour", raw.colour, "auto uses color only on a terminal")
        ->check(CLI::IsMember({"auto", "always", "never"}))
        ->capture_default_str();
    app.add_option("--watch", raw.watch, "repeat the command at this interval until interrupted (default 2s)")
        ->type_name("[SECONDS|DURATION]");
    add_repeatable(
        app, "--wait-for", raw.wait_for,
        "first wait for a condition: converged, members=N (all Up), up=ADDRESS, gone=ADDRESS; repeatable")
        ->type_name("CONDITION");
    app.add_option("--timeout", raw.timeout, "time limit for --wait and --wait-for")
        ->type_name("SECONDS|DURATION")
        ->capture_default_str();
}

void apply(const CLI::App& app, const Raw& raw, MusterOptions& options) {
    if (options.command == "entity") check_entity_arguments(options);
    if (options.command == "bootstrap") prepare_bootstrap(app, options);
    if (options.command == "down" && options.argument.empty() == options.data_center.empty())
        throw CLI::ValidationError("down", "give either an ADDRESS or --data-center NAME");
    if (options.client.urls.empty()) options.client.urls = urls_of_environment();
    bool wants_tls = false;
    for (const std::string& url : options.client.urls) {
        const auto parsed = Url::parse(url);
        if (!parsed) throw CLI::ValidationError("--url", parsed.error().message());
        wants_tls = wants_tls || parsed->tls;
    }
    if (wants_tls) {
        auto trust = make_trust(raw.trust);
        if (!trust) throw CLI::ValidationError("--ca-file", trust.error().message());
        options.client.trust = std::move(*trust);
    }
    options.client.token = token_of(raw.token_file);
    if (app.count("--watch") != 0) options.watch = time_of("--watch", raw.watch, 100ms, 1h);
    options.wait_timeout = time_of("--timeout", raw.timeout, 0ms, 24h);
    options.coloured = raw.colour == "always" || (raw.colour == "auto" && ::isatty(STDOUT_FILENO) == 1);
    for (const std::string& text : raw.wait_for) {
        auto condition = Condition::parse(text);
        if (!condition) throw CLI::ValidationError("--wait-for", problem_text(condition.error()));
        options.conditions.push_back(std::move(*condition));
    }
}

} // namespace

std::variant<MusterOptions, MusterEarlyExit> parse_muster_options(int argc, const char* const* argv) {
    MusterOptions options;
    Raw raw;
    CLI::App app{"Inspects and manages a muster cluster through a node's HTTP management API", "muster"};
    app.footer(footer);
    app.set_version_flag("--version", fmt::format("muster {}", version()));
    add_common(app, options, raw);
    add_commands(app, options);
    add_manual_flags(app);
    try {
        refuse_empty_values(argc, argv);
        app.parse(reversed_arguments(argc, argv));
        apply(app, raw, options);
    } catch (const CLI::CallForHelp&) {
        const auto chosen = app.get_subcommands();
        return MusterEarlyExit{chosen.empty() ? app.help() : chosen.front()->help(app.get_name()), false};
    } catch (const CLI::CallForVersion&) {
        return MusterEarlyExit{app.version() + "\n", false};
    } catch (const CLI::Success& asked) {
        return MusterEarlyExit{asked.what(), false};
    } catch (const CLI::ParseError& error) {
        const auto unknown = app.remaining();
        if (app.get_subcommands().empty() && !unknown.empty() && !unknown.front().starts_with('-'))
            return MusterEarlyExit{fmt::format("'{}' is not a command; see --help", unknown.front()), true};
        return MusterEarlyExit{error.what(), true};
    }
    return options;
}

} // namespace muster::tools
