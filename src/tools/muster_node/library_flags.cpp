// SPDX-License-Identifier: Apache-2.0
#include "flag_parts.hpp"

#include <string_view>

namespace muster::tools {
namespace {

using std::chrono::milliseconds;

constexpr Knob<TcpTransportOptions, milliseconds> transport_times[] = {
    {"--handshake-timeout", &TcpTransportOptions::handshake_timeout, "of a new connection"},
    {"--connect-timeout", &TcpTransportOptions::connect_timeout, "of an attempt to connect"},
    {"--frame-timeout", &TcpTransportOptions::frame_timeout, "from a frame's first byte to its last"},
    {"--half-open-timeout", &TcpTransportOptions::half_open_timeout,
     "before a link is given up that takes nothing"},
    {"--association-idle-timeout", &TcpTransportOptions::association_idle_timeout,
     "before an unused link is closed"},
    {"--gossip-idle-timeout", &TcpTransportOptions::gossip_idle_timeout,
     "before a link that only gossip used is closed"},
    {"--backoff-min", &TcpTransportOptions::backoff_min, "after a failed attempt to connect"},
    {"--backoff-max", &TcpTransportOptions::backoff_max, "after many of them"},
    {"--quarantine-for", &TcpTransportOptions::quarantine_for, "before a quarantine is forgotten"},
    {"--session-timeout", &TcpTransportOptions::session_timeout,
     "without an acknowledgement before a session ends"},
};
constexpr Knob<TcpTransportOptions, std::size_t> transport_limits[] = {
    {"--frame-bytes-max", &TcpTransportOptions::frame_bytes_max, "of one frame"},
    {"--tell-bytes-max", &TcpTransportOptions::tell_bytes_max, "of one tell; 0: half of assembly-bytes-max"},
    {"--association-bytes-max", &TcpTransportOptions::association_bytes_max,
     "of unconfirmed tells for one node"},
    {"--priority-bytes-max", &TcpTransportOptions::priority_bytes_max,
     "of unconfirmed priority tells for one node"},
    {"--tell-window-bytes", &TcpTransportOptions::tell_window_bytes, "of tells on their way to a slow sink"},
    {"--membership-queue-max", &TcpTransportOptions::membership_queue_max,
     "unsent membership messages for one node"},
    {"--waiting-tells-max", &TcpTransportOptions::waiting_tells_max,
     "tells that wait for room, for one node"},
    {"--waiting-bytes-max", &TcpTransportOptions::waiting_bytes_max, "of these together"},
    {"--handshakes-per-ip-max", &TcpTransportOptions::handshakes_per_ip_max,
     "new connections of one IP address that have not said Hello; 0: any number"},
    {"--inbound-connections-max", &TcpTransportOptions::inbound_connections_max,
     "connections of other nodes"},
    {"--associations-max", &TcpTransportOptions::associations_max, "addresses that this node talks to"},
    {"--unauthenticated-bytes-max", &TcpTransportOptions::unauthenticated_bytes_max,
     "taken before a handshake"},
    {"--retained-bytes-max", &TcpTransportOptions::retained_bytes_max, "of receive buffers that sinks keep"},
    {"--assembly-bytes-max", &TcpTransportOptions::assembly_bytes_max, "of unfinished frames; 0: 16 frames"},
    {"--interned-bytes-max", &TcpTransportOptions::interned_bytes_max, "of paths that peers intern"},
};
constexpr Knob<TcpTransportOptions, std::string> transport_texts[] = {
    {"--protocol", &TcpTransportOptions::protocol, "the scheme of all nodes' addresses"},
};
constexpr Knob<TlsOptions, std::uint64_t> tls_numbers[] = {
    {"--tls-records-per-key", &TlsOptions::records_per_key,
     "of up to 16 KiB, before a link's key is renewed"},
};
constexpr Knob<ClusterSettings, milliseconds> cluster_times[] = {
    {"--gossip-time-to-live", &ClusterSettings::gossip_time_to_live, "before a delayed gossip is too old"},
    {"--prune-gossip-tombstones-after", &ClusterSettings::prune_gossip_tombstones_after,
     "before a removed node is forgotten"},
};
constexpr Knob<ClusterSettings, std::optional<milliseconds>> cluster_times_or_off[] = {
    {"--seed-ask-again-after", &ClusterSettings::seed_ask_again_after, "a seed that cannot answer yet"},
    {"--retry-unsuccessful-join-after", &ClusterSettings::retry_unsuccessful_join_after,
     "before this node asks for membership again"},
    {"--shutdown-after-unsuccessful-join-seed-nodes",
     &ClusterSettings::shutdown_after_unsuccessful_join_seed_nodes,
     "before this node gives up joining, with exit code 5"},
    {"--publish-stats-interval", &ClusterSettings::publish_stats_interval,
     "between updates of cluster.stats (metrics.md)"},
};
constexpr Knob<ClusterSettings, bool> cluster_switches[] = {
    {"--seed-refused-is-nack", &ClusterSettings::seed_refused_is_nack,
     "a seed that refuses connections counts as one that has no cluster"},
    {"--yield-to-older-cluster", &ClusterSettings::yield_to_older_cluster,
     "the younger of two clusters with the same name and seeds downs itself"},
    {"--run-coordinated-shutdown-when-down", &ClusterSettings::run_coordinated_shutdown_when_down,
     "a downed node ends in order"},
    {"--patient-leave", &ClusterSettings::patient_leave,
     "a leaving node stays a full member until it may go"},
    {"--enforce-config-on-join", &ClusterSettings::enforce_config_on_join,
     "a node whose settings contradict the cluster's does not join"},
};
constexpr Knob<ClusterSettings, double> cluster_chances[] = {
    {"--gossip-different-view-probability", &ClusterSettings::gossip_different_view_probability,
     "part of the gossip rounds that prefer members with another state"},
    {"--gossip-open-link-probability", &ClusterSettings::gossip_open_link_probability,
     "part of the rounds that prefer members with an open connection"},
};
constexpr Knob<ClusterSettings, std::size_t> cluster_numbers[] = {
    {"--reduce-gossip-different-view-probability", &ClusterSettings::reduce_gossip_different_view_probability,
     "members from which on it is smaller"},
};
constexpr Knob<ClusterSettings, std::optional<std::size_t>> cluster_numbers_or_off[] = {
    {"--gossip-bytes-max", &ClusterSettings::gossip_bytes_max,
     "of the state: beyond it nobody is admitted; off: a quarter of frame-bytes-max"},
};
constexpr Knob<EagerSettings, bool> eager_switches[] = {
    {"--eager-deltas", &EagerSettings::deltas, "send changes in place of whole states"},
};
constexpr Knob<EagerSettings, std::size_t> eager_numbers[] = {
    {"--eager-fanout", &EagerSettings::fanout, "members to whom each change is sent at once"},
};
constexpr Knob<EagerSettings, milliseconds> eager_times[] = {
    {"--eager-repair-after", &EagerSettings::repair_after, "a change that was not acknowledged"},
    {"--eager-interval-min", &EagerSettings::interval_min, "between two changes that are sent"},
    {"--eager-join-batch", &EagerSettings::join_batch, "for which joiners are gathered into one change"},
    {"--evidence-rank-delay", &EagerSettings::evidence_rank_delay,
     "between the monitors that say that a process has ended"},
    {"--evidence-window", &EagerSettings::evidence_window,
     "in which a node that loses most connections suspects itself"},
};
constexpr Knob<MultiDcSettings, double> data_center_chances[] = {
    {"--cross-dc-gossip-probability", &MultiDcSettings::cross_dc_gossip_probability,
     "part of the gossip rounds that go to other data centers"},
};
constexpr Knob<MultiDcSettings, std::size_t> data_center_numbers[] = {
    {"--cross-dc-connections", &MultiDcSettings::cross_dc_connections,
     "members of a data center that talk to others"},
};
constexpr Knob<DaemonConfig, milliseconds> daemon_times[] = {
    {"--transport-shutdown-timeout", &DaemonConfig::transport_shutdown_timeout,
     "for the last words to other nodes"},
    {"--reply-timeout", &DaemonConfig::reply_timeout, "how long a reply to an ask waits for room"},
};
constexpr Knob<DaemonConfig, std::size_t> daemon_limits[] = {
    {"--waiting-reply-bytes-max", &DaemonConfig::waiting_reply_bytes_max, "of replies that wait for room"},
};
constexpr Knob<DaemonConfig, std::optional<milliseconds>> daemon_times_or_off[] = {
    {"--leave-timeout", &DaemonConfig::leave_timeout,
     "how long a leave waits until a crashed member is removed; off: as long as that may take"},
};
constexpr Knob<SbrSettings, milliseconds> resolver_times[] = {
    {"--lease-delay-for-minority", &SbrSettings::acquire_lease_delay_for_minority,
     "lease-majority: the smaller side asks so much later"},
    {"--lease-release-after", &SbrSettings::release_after, "lease-majority: once the others are removed"},
    {"--lease-operation-timeout", &SbrSettings::lease_operation_timeout, "of each question to the lease"},
};
constexpr Knob<SbrSettings, std::string> resolver_texts[] = {
    {"--lease-name", &SbrSettings::lease_name, "lease-majority: empty: follows from the cluster's name"},
};
constexpr Knob<SbrSettings, std::uint32_t> resolver_weights[] = {
    {"--weight-of-others", &SbrSettings::weight_of_others, "of members none of whose roles has a --weight"},
};
constexpr Knob<SbrSettings, std::size_t> resolver_numbers[] = {
    {"--down-all-if-less-than-nodes", &SbrSettings::down_all_if_less_than_nodes,
     "keep-referee: the referee's side goes, too, if it is smaller"},
};
constexpr Knob<MultiDcSettings, milliseconds> data_center_times[] = {
    {"--cross-dc-heartbeat-interval", &MultiDcSettings::heartbeat_interval, "between data centers"},
    {"--cross-dc-acceptable-pause", &MultiDcSettings::acceptable_heartbeat_pause,
     "silence between data centers that is still normal"},
    {"--cross-dc-expected-response-after", &MultiDcSettings::expected_response_after, "to a first heartbeat"},
};
constexpr Knob<FailureDetectorSettings, double> detector_levels[] = {
    {"--phi-threshold", &FailureDetectorSettings::threshold, "suspicion at which a node is unreachable"},
};
constexpr Knob<FailureDetectorSettings, milliseconds> detector_times[] = {
    {"--heartbeat-interval", &FailureDetectorSettings::heartbeat_interval, "between heartbeats"},
    {"--acceptable-pause", &FailureDetectorSettings::acceptable_heartbeat_pause,
     "silence that is still normal"},
    {"--min-std-deviation", &FailureDetectorSettings::min_std_deviation, "of heartbeats (settings.md)"},
    {"--fast-heartbeat-interval", &FailureDetectorSettings::fast_heartbeat_interval,
     "to the nearest monitors"},
    {"--confirm-within", &FailureDetectorSettings::confirm_within, "other monitors of a silent member"},
    {"--alone-after", &FailureDetectorSettings::alone_after, "silence that nobody has to confirm"},
    {"--expected-response-after", &FailureDetectorSettings::expected_response_after, "to a first heartbeat"},
};
constexpr Knob<FailureDetectorSettings, std::size_t> detector_numbers[] = {
    {"--max-sample-size", &FailureDetectorSettings::max_sample_size, "heartbeats that a detector remembers"},
    {"--monitored-by-nr-of-members", &FailureDetectorSettings::monitored_by_nr_of_members,
     "monitors of a member"},
    {"--fast-monitors", &FailureDetectorSettings::fast_monitors, "of these, those with short intervals"},
};

/// Calls `use(table, owner..)` for every table of knobs, with their owner in each of `nodes`.
template <class Use, class... Nodes>
void for_each_table(const Use& use, Nodes&... nodes) {
    use(transport_times, nodes.transport...);
    use(transport_limits, nodes.transport...);
    use(transport_texts, nodes.transport...);
    use(tls_numbers, nodes.transport.tls...);
    use(cluster_times, nodes.daemon.cluster...);
    use(cluster_times_or_off, nodes.daemon.cluster...);
    use(cluster_switches, nodes.daemon.cluster...);
    use(cluster_chances, nodes.daemon.cluster...);
    use(cluster_numbers, nodes.daemon.cluster...);
    use(cluster_numbers_or_off, nodes.daemon.cluster...);
    use(eager_switches, nodes.daemon.cluster.eager...);
    use(eager_numbers, nodes.daemon.cluster.eager...);
    use(eager_times, nodes.daemon.cluster.eager...);
    use(data_center_times, nodes.daemon.cluster.multi_dc...);
    use(data_center_chances, nodes.daemon.cluster.multi_dc...);
    use(data_center_numbers, nodes.daemon.cluster.multi_dc...);
    use(detector_levels, nodes.daemon.cluster.failure_detector...);
    use(detector_times, nodes.daemon.cluster.failure_detector...);
    use(detector_numbers, nodes.daemon.cluster.failure_detector...);
    use(daemon_times, nodes.daemon...);
    use(daemon_limits, nodes.daemon...);
    use(daemon_times_or_off, nodes.daemon...);
}

} // namespace

void add_library_flags(CLI::App& app, RemoteAdapterConfig& node, SbrSettings& sbr) {
    const auto add = [&app](const auto& knobs, auto& owner) { add_settings(app, "Limits", owner, knobs); };
    for_each_table(add, node);
    add(resolver_times, sbr);
    add(resolver_texts, sbr);
    add(resolver_weights, sbr);
    add(resolver_numbers, sbr);
}

void keep_given_settings(const CLI::App& app, const RemoteAdapterConfig& given, RemoteAdapterConfig& chosen) {
    for_each_table(
        [&app](const auto& knobs, const auto& from, auto& to) {
            for (const auto& knob : knobs)
                if (app.count(knob.flag) != 0) to.*knob.member = from.*knob.member;
        },
        given, chosen);
}

std::optional<std::string> library_setting(const RemoteAdapterConfig& node, std::string_view name) {
    std::optional<std::string> found;
    for_each_table(
        [&](const auto& knobs, const auto& owner) {
            for (const auto& knob : knobs)
                if (std::string_view{knob.flag}.substr(2) == name) found = flag_text(owner.*knob.member);
        },
        node);
    return found;
}

} // namespace muster::tools
