// SPDX-License-Identifier: Apache-2.0
#include "node_flags.hpp"

#include "base/setting_limits.hpp"
#include "flag_parts.hpp"
#include <algorithm>
#include <charconv>
#include <chrono>
#include <fmt/format.h>
#include <limits>
#include <map>
#include <memory>
#include <muster/cluster/sbr/lease.hpp>
#include <muster/net/endpoint.hpp>
#include <muster/node/file_lease.hpp>

namespace muster::tools {
namespace {

using std::chrono::milliseconds;

constexpr Knob<Logger::Options, std::uint32_t> log_numbers[] = {
    {"--log-burst", &Logger::Options::burst, "records of one code and peer that pass within log-window"},
    {"--log-burst-per-code", &Logger::Options::burst_per_code, "the same of one code and all peers"},
};
constexpr Knob<Logger::Options, milliseconds> log_times[] = {
    {"--log-window", &Logger::Options::window, "for which records are counted"},
};
constexpr Knob<Logger::Options, std::size_t> log_sizes[] = {
    {"--log-keys-max", &Logger::Options::keys_max, "pairs of code and peer that are counted"},
};
constexpr Knob<net::RuntimeOptions, std::size_t> runtime_sizes[] = {
    {"--resolve-queue-max", &net::RuntimeOptions::resolve_queue_max, "host names that wait to be resolved"},
};

/// A seed or referee: a whole address or host:port of this cluster.
Address parse_address(const std::string& flag, const std::string& text, const std::string& protocol,
                      const std::string& cluster) {
    if (text.find("://") == std::string::npos) {
        const auto at = parse_host_port(flag, text, true);
        return Address::remote(protocol, cluster, at.host, at.port);
    }
    auto parsed = Address::parse(text);
    if (!parsed) throw CLI::ValidationError(flag, parsed.error().message());
    if (!parsed->host || !parsed->port)
        throw CLI::ValidationError(flag, fmt::format("'{}' has no host and port", text));
    if (parsed->protocol != protocol)
        throw CLI::ValidationError(flag, fmt::format("'{}' is of protocol '{}', this node is of '{}'", text,
                                                     parsed->protocol, protocol));
    if (parsed->system != cluster)
        throw CLI::ValidationError(flag, fmt::format("'{}' is of cluster '{}', this node is of '{}'", text,
                                                     parsed->system, cluster));
    return *parsed;
}

std::pair<std::string, std::uint64_t> parse_assignment(const std::string& flag, const std::string& text) {
    const auto eq = text.find('=');
    std::uint64_t number = 0;
    const char* const begin = text.data() + (eq == std::string::npos ? text.size() : eq + 1);
    const char* const end = text.data() + text.size();
    const auto [rest, code] = std::from_chars(begin, end, number);
    if (eq == std::string::npos || eq == 0 || begin == end || code != std::errc{} || rest != end)
        throw CLI::ValidationError(flag, fmt::format("'{}' is not ROLE=NUMBER", text));
    return {text.substr(0, eq), number};
}

void add_cluster_flags(CLI::App& app, RawFlags& raw, NodeOptions& options) {
    auto& transport = options.node.transport;
    auto& cluster = options.node.daemon.cluster;
    app.add_option("--cluster", transport.cluster_name,
                   "name of the cluster; peers of another one are refused")
        ->capture_default_str();
    app.add_option("--listen", raw.listen,
                   "literal address and port to bind; port 0: the system chooses; [::] takes IPv6 only, "
                   "0.0.0.0 IPv4 only")
        ->type_name("HOST:PORT")
        ->capture_default_str();
    app.add_option("--advertise", raw.advertise,
                   "host[:port] by which other nodes reach this one; default: --listen")
        ->type_name("HOST[:PORT]");
    app.add_option("--congestion-control", transport.congestion_control,
                   "of TCP: auto (cubic between nodes of one host, else the system's), system, or a name")
        ->capture_default_str();
    app.add_option(
           "--same-host", raw.same_host,
           "links between nodes of one host: auto (a Unix socket, once both have proven to be there), "
           "or off (TCP)")
        ->check(CLI::IsMember({"auto", "off"}))
        ->capture_default_str();
    app.add_option(
           "--same-host-directory", transport.same_host_directory,
           "where these Unix sockets lie, the same for all nodes of a host: a directory of this user, "
           "closed to others (0700); default: they have abstract names")
        ->type_name("DIR");
    app.add_option(
           "--seed", raw.seeds,
           "seed node, repeatable, the same list on every node; none: this node begins a cluster of its own")
        ->type_name("HOST:PORT");
    app.add_option("--role", raw.roles, "role of this node, repeatable");
    app.add_option("--dc", cluster.multi_dc.self_data_center, "data center of this node")
        ->capture_default_str();
    app.add_option("--app-version", raw.app_version, "version of the application")->capture_default_str();
    app.add_option("--min-members", cluster.min_nr_of_members, "members needed before anybody becomes Up")
        ->check(one_or_more())
        ->capture_default_str();
    app.add_option("--role-min-members", raw.role_minimums, "the same per role, repeatable")
        ->type_name("ROLE=N");
    app.add_option("--weakly-up-after", raw.weakly_up, "on (7s), off or a duration")->capture_default_str();
    app.add_option("--phase-timeout", raw.phase_timeouts,
                   "of a phase of coordinated shutdown, such as service-stop (protocol.md), repeatable")
        ->type_name("PHASE=DURATION");
    app.add_option("--sensitive-config-path", cluster.sensitive_config_paths,
                   "front of settings that are not compared when a node joins, repeatable");
    app.add_option("--bootstrap-expect", cluster.bootstrap_expect,
                   "nodes, the first seed included, that must agree before it forms a cluster; use more than "
                   "half of all nodes; 0: off")
        ->type_name("N")
        ->capture_default_str();
    app.add_flag("--no-bootstrap", raw.no_bootstrap, "only join an existing cluster, never form one");
    app.add_flag("--no-join", raw.no_join,
                 "without seeds: wait for the command join instead of beginning a cluster");
}

void add_timing_flags(CLI::App& app, RawFlags& raw, NodeOptions& options) {
    auto& cluster = options.node.daemon.cluster;
    add_duration(app, "--gossip-interval", cluster.gossip_interval, "between gossip rounds");
    add_duration(app, "--leader-interval", cluster.leader_actions_interval, "between leader actions");
    add_duration(app, "--reaper-interval", cluster.unreachable_nodes_reaper_interval,
                 "between looks at the failure detectors");
    app.add_option(
           "--failure-detection", raw.detection,
           "how soon silence counts: local (300 ms, for nodes with CPUs of their own), lan (a second), wan "
           "(4 s), classic (5 s; all with --classic); the same on every node, but that the first three go "
           "together. Flags such as --heartbeat-interval change it (default lan)")
        ->check(CLI::IsMember(std::vector<std::string>(FailureDetectorSettings::preset_names().begin(),
                                                       FailureDetectorSettings::preset_names().end())));
    add_duration(app, "--seed-timeout", cluster.seed_node_timeout,
                 "first seed: before it begins a cluster of its own");
    add_duration(app, "--initial-delay", cluster.periodic_tasks_initial_delay,
                 "before the first periodic work");
    add_duration(app, "--quarantine-removed-after", cluster.quarantine_removed_node_after,
                 "before a node that left is quarantined");
    add_duration(
        app, "--down-removal-margin", cluster.down_removal_margin,
        "before a downed member's work may begin elsewhere (MemberRemoved says it); 0: as --stable-after");
    app.add_flag("--classic", raw.classic, "plain periodic gossip: no eager gossip, no evidence of death");
    app.add_flag("--no-eager-gossip", raw.no_eager, "agree in rounds only");
    app.add_flag("--no-death-evidence", raw.no_evidence, "judge by heartbeats only");
}

void add_sbr_flags(CLI::App& app, RawFlags& raw, SbrSettings& sbr) {
    std::string strategies;
    for (const std::string_view name : sbr_strategy_names()) strategies += std::string(name) + ", ";
    app.add_option("--strategy", raw.strategy, "split-brain resolution: " + strategies + "off")
        ->capture_default_str();
    add_duration(app, "--stable-after", sbr.stable_after, "no change for that long before the resolver acts");
    app.add_option("--down-all-when-unstable", raw.unstable, "on, off or a duration")->capture_default_str();
    app.add_option("--indirectly-connected", raw.indirect,
                   "who goes when nodes call each other unreachable while gossip still flows: the blamed "
                   "few, or all of them "
                   "(default blamed; all with --classic)")
        ->check(CLI::IsMember({"blamed", "all"}));
    app.add_option("--sbr-role", sbr.role, "only members with this role count");
    app.add_option("--quorum-size", sbr.quorum_size, "static-quorum: members that must stay")
        ->check(one_or_more());
    app.add_option("--referee", raw.referee, "keep-referee: the node that decides")->type_name("HOST:PORT");
    app.add_option("--lease-file", raw.lease_file,
                   "lease-majority: the file that all nodes can reach and lock");
    app.add_flag("--keep-oldest-when-alone", raw.keep_when_alone,
                 "keep-oldest: the oldest survives even alone");
    app.add_option("--weight", raw.weights, "weight of members with a role, repeatable")->type_name("ROLE=N");
    app.add_flag(
        "--fast-failover", sbr.fast_failover,
        "remove a killed process at once; a healthy node behind a proxy that restarts looks the same, "
        "and goes, too");
    app.add_flag("--dry-run", sbr.dry_run, "record the resolver's decisions without acting on them");
}

void add_process_flags(CLI::App& app, RawFlags& raw, NodeOptions& options) {
    app.add_option("--backend", raw.backend, "event loop")
        ->check(CLI::IsMember({"auto", "uring", "epoll"}))
        ->capture_default_str();
    app.add_option(
           "--idle-spin", raw.idle_spin,
           "an idle event loop looks for work for up to 50 us before it sleeps: always (it has a CPU of "
           "its own), never, auto (as long as that finds some)")
        ->check(CLI::IsMember({"auto", "always", "never"}))
        ->capture_default_str();
    app.add_option("--log-level", raw.log_level, "of the log on stderr")
        ->check(CLI::IsMember({"debug", "info", "warning", "error", "off"}))
        ->capture_default_str();
    add_settings(app, "Limits", options.runtime.log, log_numbers);
    add_settings(app, "Limits", options.runtime.log, log_times);
    add_settings(app, "Limits", options.runtime.log, log_sizes);
    add_settings(app, "Limits", options.runtime, runtime_sizes);
    for (const char* const flag : {"--log-burst", "--log-burst-per-code", "--log-window"})
        app.get_option(flag)->check(one_or_more());
    add_duration(app, "--status-interval", options.status_interval, "between status lines; 0: none");
    add_duration(
        app, "--exit-deadline", options.exit_deadline,
        "SIGTERM or leave: exit with 7 when it takes longer (0: follows --stable-after and the detector)");
}

/// Reports each flag that the strategy does not read: a warning if a release accepted it, otherwise an error.
void check_strategy_flags(const RawFlags& raw, const SbrSettings& sbr, std::vector<std::string>& warnings) {
    struct Flag {
        const char* name;
        bool is_set;
        std::string_view strategies; ///< that read it
        bool only_warns = false;
    };
    const SbrSettings untouched;
    constexpr std::string_view weighing = "keep-majority, static-quorum or role-weighted-quorum";
    const Flag flags[] = {
        {"--sbr-role", !sbr.role.empty(), "keep-majority, static-quorum, keep-oldest or lease-majority",
         true},
        {"--weight", !raw.weights.empty(), weighing, raw.strategy == "off"},
        {"--weight-of-others", sbr.weight_of_others != untouched.weight_of_others, weighing},
        {"--quorum-size", sbr.quorum_size != untouched.quorum_size, "static-quorum or role-weighted-quorum",
         true},
        {"--keep-oldest-when-alone", raw.keep_when_alone, "keep-oldest", true},
        {"--referee", !raw.referee.empty(), "keep-referee", true},
        {"--down-all-if-less-than-nodes",
         sbr.down_all_if_less_than_nodes != untouched.down_all_if_less_than_nodes, "keep-referee"},
        {"--lease-file", !raw.lease_file.empty(), "lease-majority", raw.strategy == "off"},
        {"--lease-name", !sbr.lease_name.empty(), "lease-majority"},
        {"--lease-delay-for-minority",
         sbr.acquire_lease_delay_for_minority != untouched.acquire_lease_delay_for_minority,
         "lease-majority"},
        {"--lease-release-after", sbr.release_after != untouched.release_after, "lease-majority"},
        {"--lease-operation-timeout", sbr.lease_operation_timeout != untouched.lease_operation_timeout,
         "lease-majority"}};
    for (const Flag& flag : flags) {
        if (!flag.is_set || flag.strategies.find(raw.strategy) != std::string_view::npos) continue;
        const std::string advice = fmt::format("goes with --strategy {}", flag.strategies);
        if (!flag.only_warns) throw CLI::ValidationError(flag.name, advice);
        warnings.push_back(fmt::format("{}: {}; it is ignored", flag.name, advice));
    }
}

/// The owner is the address that others know, so that a restarted node still has its lease.
void apply_lease(const RawFlags& raw, NodeOptions& options, SbrSettings& sbr) {
    if (raw.strategy != "lease-majority") return;
    if (raw.lease_file.empty()) throw CLI::ValidationError("--strategy", "lease-majority needs --lease-file");
    const auto& transport = options.node.transport;
    const std::uint16_t port =
        transport.advertised_port != 0 ? transport.advertised_port : transport.listen_port;
    if (port == 0)
        throw CLI::ValidationError("--lease-file",
                                   "needs a fixed port in --listen: it names the lease's owner");
    const auto self = Address::remote(
        transport.protocol, transport.cluster_name,
        transport.advertised_host.empty() ? transport.listen_host : transport.advertised_host, port);
    sbr.lease_implementation = "file";
    options.node.daemon.lease = std::make_shared<FileLease>(raw.lease_file, lease_owner(self.host_port()));
}

void apply_sbr(const RawFlags& raw, NodeOptions& options, SbrSettings sbr) {
    check_strategy_flags(raw, sbr, options.warnings);
    if (raw.strategy == "off") return;
    if (raw.strategy == "keep-referee" && raw.referee.empty())
        throw CLI::ValidationError("--strategy",
                                   "keep-referee needs --referee HOST:PORT, the node that decides");
    if (raw.strategy == "static-quorum" && sbr.quorum_size == 0)
        throw CLI::ValidationError(
            "--strategy",
            "static-quorum needs --quorum-size, more than half of the members there are meant to be");
    sbr.strategy = raw.strategy;
    sbr.down_if_alone = !raw.keep_when_alone;
    if (raw.indirect == "all" || (raw.indirect.empty() && raw.classic))
        sbr.indirect = SbrSettings::Indirect::All;
    if (raw.unstable == "off")
        sbr.down_all_when_unstable = SbrSettings::Unstable::off();
    else if (raw.unstable == "on")
        sbr.down_all_when_unstable = SbrSettings::Unstable::on();
    else
        sbr.down_all_when_unstable =
            SbrSettings::Unstable::after(parse_duration("--down-all-when-unstable", raw.unstable, "on, off"));
    if (!raw.referee.empty())
        sbr.referee = parse_address("--referee", raw.referee, options.node.transport.protocol,
                                    options.node.transport.cluster_name);
    for (const auto& text : raw.weights) {
        const auto [role, weight] = parse_assignment("--weight", text);
        if (weight > std::numeric_limits<std::uint32_t>::max())
            throw CLI::ValidationError("--weight", fmt::format("'{}': use at most {}", text,
                                                               std::numeric_limits<std::uint32_t>::max()));
        sbr.weights[role] = static_cast<std::uint32_t>(weight);
    }
    apply_lease(raw, options, sbr);
    options.node.daemon.sbr = std::move(sbr);
}

void apply_exit_deadline(NodeOptions& options) {
    const milliseconds drain = options.management ? options.management->drain : milliseconds{0};
    auto& first_phase = options.node.daemon.shutdown_phase(ShutdownPhase::BeforeServiceUnbind);
    first_phase.timeout = std::max(first_phase.timeout, drain + std::chrono::seconds(1));
    const auto needed = options.node.daemon.shutdown_time_max() + drain + std::chrono::seconds(1);
    if (options.exit_deadline.count() == 0) {
        options.exit_deadline = needed;
    } else if (options.exit_deadline < needed) {
        options.warnings.push_back(
            fmt::format("--exit-deadline: a graceful leave may take {} ms, so the node may exit with code 7 "
                        "before it has left; raise the deadline or lower --stable-after",
                        needed.count()));
    }
}

/// Of "service-stop=5s".
void apply_phase_timeout(const std::string& text, DaemonConfig& daemon) {
    constexpr const char* flag = "--phase-timeout";
    const auto eq = text.find('=');
    if (eq == std::string::npos)
        throw CLI::ValidationError(flag, fmt::format("'{}' is not PHASE=DURATION", text));
    const auto phase = parse_shutdown_phase(text.substr(0, eq));
    if (!phase) {
        std::string names;
        for (std::size_t i = 0; i < shutdown_phase_count; ++i)
            names += (i == 0 ? "" : ", ") + std::string(to_string(static_cast<ShutdownPhase>(i)));
        throw CLI::ValidationError(flag, fmt::format("'{}' is none of {}", text.substr(0, eq), names));
    }
    daemon.shutdown_phase(*phase).timeout = parse_duration(flag, text.substr(eq + 1));
}

/// The presets, with what other flags change of them.
void apply_presets(const CLI::App& app, const RawFlags& raw, RemoteAdapterConfig& node) {
    const RemoteAdapterConfig given = node;
    ClusterSettings& cluster = node.daemon.cluster;
    if (raw.classic) {
        const auto classic = ClusterSettings::classic();
        cluster.eager = classic.eager;
        cluster.seed_refused_is_nack = classic.seed_refused_is_nack;
        cluster.seed_ask_again_after = classic.seed_ask_again_after;
        cluster.gossip_open_link_probability = classic.gossip_open_link_probability;
        cluster.patient_leave = classic.patient_leave;
    }
    const std::string otherwise = raw.classic ? "classic" : "lan";
    FailureDetectorSettings& chosen = cluster.failure_detector;
    chosen = FailureDetectorSettings::preset(raw.detection.empty() ? otherwise : raw.detection).value();
    keep_given_settings(app, given, node);
    // Unless they are given, these two follow.
    if (app.count("--fast-heartbeat-interval") == 0)
        chosen.fast_heartbeat_interval = std::min(chosen.fast_heartbeat_interval, chosen.heartbeat_interval);
    if (app.count("--alone-after") == 0)
        chosen.alone_after = std::max(
            chosen.alone_after, 2 * (chosen.fast_heartbeat_interval + chosen.acceptable_heartbeat_pause));
}

} // namespace

void apply_node_flags(const CLI::App& app, const RawFlags& raw, NodeOptions& options, SbrSettings sbr) {
    auto& transport = options.node.transport;
    auto& cluster = options.node.daemon.cluster;
    const auto listen = parse_host_port("--listen", raw.listen, true);
    if (auto literal = net::Endpoint::parse(listen.host, listen.port); !literal)
        throw CLI::ValidationError("--listen", literal.error().message());
    transport.listen_host = listen.host;
    transport.listen_port = listen.port;
    TlsOptions tls = raw.tls.options();
    tls.records_per_key = transport.tls.records_per_key;
    transport.tls = std::move(tls);
    transport.same_host = raw.same_host == "off" ? SameHost::Off : SameHost::Auto;
    if (!raw.advertise.empty()) {
        const auto advertised = parse_host_port("--advertise", raw.advertise, false);
        transport.advertised_host = advertised.host;
        transport.advertised_port = advertised.port;
    }
    for (const auto& seed : raw.seeds)
        cluster.seed_nodes.push_back(
            parse_address("--seed", seed, transport.protocol, transport.cluster_name));
    cluster.roles = raw.roles;
    auto version = AppVersion::parse(raw.app_version);
    if (!version) throw CLI::ValidationError("--app-version", version.error().message());
    cluster.app_version = *version;
    for (const auto& text : raw.phase_timeouts) apply_phase_timeout(text, options.node.daemon);
    for (const auto& text : raw.role_minimums) {
        const auto [role, count] = parse_assignment("--role-min-members", text);
        cluster.role_min_nr_of_members[role] = count;
    }
    if (raw.weakly_up == "off")
        cluster.allow_weakly_up_members.reset();
    else if (raw.weakly_up != "on")
        cluster.allow_weakly_up_members = parse_duration("--weakly-up-after", raw.weakly_up, "on, off");
    apply_presets(app, raw, options.node);
    if (raw.no_eager) cluster.eager.eager_gossip = false;
    if (raw.no_evidence) cluster.eager.death_evidence = false;
    if (raw.no_join && !raw.seeds.empty()) throw CLI::ValidationError("--no-join", "does not go with --seed");
    if (raw.no_bootstrap && raw.seeds.empty() && !raw.no_join)
        throw CLI::ValidationError("--no-bootstrap", "needs --seed, or --no-join and the command join");
    cluster.bootstrap = !raw.no_bootstrap;
    options.found_cluster = raw.seeds.empty() && !raw.no_join;
    options.backend = *parse_backend(raw.backend);
    options.runtime.idle.spin_always = raw.idle_spin == "always";
    if (raw.idle_spin == "never") options.runtime.idle.spin_max = Duration::zero();
    options.runtime.log.level = *parse_log_level(raw.log_level);
    apply_sbr(raw, options, std::move(sbr));
    apply_exit_deadline(options);
}

void add_node_flags(CLI::App& app, RawFlags& raw, NodeOptions& options, SbrSettings& sbr) {
    add_cluster_flags(app, raw, options);
    raw.tls.add_to(app);
    add_timing_flags(app, raw, options);
    add_sbr_flags(app, raw, sbr);
    add_process_flags(app, raw, options);
    add_library_flags(app, options.node, sbr);
}

} // namespace muster::tools
