// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The fields of the node's settings, their descriptors, and the steps that turn them into a Config.
#include "chosen_host.hpp"
#include "given.hpp"
#include <muster/config/config.hpp>
#include <muster/platform/discovery.hpp>
#include <muster/platform/lease.hpp>

namespace muster::config {

/// A Config under construction, with the settings that only mean something together with others.
struct Draft {
    Draft();
    bool discovers_pods() const noexcept { return discovery.starts_with("kubernetes:"); }
    /// The port at which peers reach this node. 0: the system will choose it.
    std::uint16_t own_port() const noexcept {
        const TcpTransportOptions& transport = config.node.transport;
        return transport.advertised_port != 0 ? transport.advertised_port : transport.listen_port;
    }

    Config config;
    SbrSettings sbr;                          ///< its strategy may be "off"
    management::ManagementOptions management; ///< its host is empty for "off"
    std::optional<ChosenHost> chosen_host;    ///< a reload starts with that of the first load
    Items seeds;
    std::string discovery;
    platform::DiscoveryOptions discovery_options; ///< without its `kubernetes`
    Items referee;                                ///< at most one
    std::string lease_backend = "file";
    std::string lease_file;
    std::chrono::milliseconds lease_time_to_live = platform::LeaseOptions{}.time_to_live;
    platform::KubernetesOptions kubernetes;
    platform::EtcdOptions etcd;
    std::string failure_detection; ///< empty: lan
    std::string tls_mode;          ///< empty: require with credentials, otherwise off
    std::string idle_spin = "auto";
    bool io_loops_follow_workers = false; ///< --io-loops auto
    bool no_death_evidence = false;
    bool no_join = false;
};

// The descriptors refer to `draft`, which must stay where it is.
void add_cluster_settings(Settings& settings, Draft& draft);
void add_store_settings(Settings& settings, Draft& draft);
void add_entity_store_settings(Settings& settings, Draft& draft);
void add_discovery_settings(Settings& settings, Draft& draft);
void add_transport_settings(Settings& settings, Draft& draft);
void add_security_settings(Settings& settings, Draft& draft);
void add_process_settings(Settings& settings, Draft& draft);

/// The refusal of an address without a port, if Draft::own_port() is 0.
Error missing_port(std::string_view setting, std::string_view text);

// The steps, in their order. Errors: refusal().

/// Overwrites fields with those of the chosen presets. The given settings are stored again afterwards.
void apply_presets(Draft& draft);
/// Reads certificates, secrets and tokens, and completes the options of TLS and management. Blocks.
result<void> resolve_security(Draft& draft, const GivenSettings& given);
/// For the lease that --lease-backend selects; a part of resolve_node(). It does not refer to `draft`.
result<LeaseMaker> lease_maker(const Draft& draft);
/// Makes the source that --discovery names; a part of resolve_node(). Blocks while it reads files.
result<void> apply_discovery(Draft& draft);
/// Derives what follows from several settings.
result<void> resolve_node(Draft& draft, const GivenSettings& given);
/// Derives the exit deadline from the timeouts of a leave, or warns of one that is too short for them.
void apply_exit_deadline(Config& config);

} // namespace muster::config
