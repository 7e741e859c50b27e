// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Every knob of the protocol with its default (protocol.md §18).
#include <chrono>
#include <cstdint>
#include <map>
#include <muster/address.hpp>
#include <muster/cluster/state/app_version.hpp>
#include <muster/error.hpp>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace muster {

/// The most samples of one failure detector: with more their sum of squares could overflow.
inline constexpr std::size_t heartbeat_samples_max = 100'000;

/// Settings of failure detection inside a data center (protocol.md §12). The initial values are those of
/// lan(); split-brain.md says what each of them costs, and when to change it.
struct FailureDetectorSettings {
    std::chrono::milliseconds heartbeat_interval{1000};        ///< > 0
    double threshold = 8.0;                                    ///< phi; 12 suggested for noisy clouds
    std::size_t max_sample_size = 200;                         ///< 1 to heartbeat_samples_max
    std::chrono::milliseconds min_std_deviation{35};           ///< > 0
    std::chrono::milliseconds acceptable_heartbeat_pause{350}; ///< at least fast_heartbeat_interval
    std::size_t monitored_by_nr_of_members = 9;                ///< > 0
    std::chrono::milliseconds expected_response_after{1000};   ///< > 0

    /// In this time a node exchanges heartbeats with four of its neighbours. > 0, at most heartbeat_interval.
    std::chrono::milliseconds fast_heartbeat_interval{200};
    /// How long the other monitors of a silent member are waited for. > 0.
    std::chrono::milliseconds confirm_within{100};
    /// The silence after which a monitor believes itself although nobody confirms it. At least
    /// fast_heartbeat_interval + acceptable_heartbeat_pause.
    std::chrono::milliseconds alone_after{3000};

    /// Processes of one host or rack with CPUs of their own: silence is noticed within 300 ms.
    static FailureDetectorSettings local();
    /// One data center: within a second.
    static FailureDetectorSettings lan();
    /// Nodes that are far from each other, or on machines that stand still at times: within some 4 seconds.
    static FailureDetectorSettings wan();

    /// "local", "lan" and "wan": the names of the three above.
    static std::span<const std::string_view> preset_names() noexcept;
    /// nullopt: there is no such name.
    static std::optional<FailureDetectorSettings> preset(std::string_view name);

    /// From a member's death to the row of its first monitor, at most, the reaper's interval apart.
    std::chrono::milliseconds detection_max() const noexcept;
};

/// Settings between data centers (protocol.md §13).
struct MultiDcSettings {
    std::string self_data_center = "default";
    std::size_t cross_dc_connections = 5;               ///< > 0
    double cross_dc_gossip_probability = 0.2;           ///< [0, 1]
    std::chrono::milliseconds heartbeat_interval{3000}; ///< > 0
    std::chrono::milliseconds acceptable_heartbeat_pause{10'000};
    std::chrono::milliseconds expected_response_after{1000};
};

/// muster's own: eager gossip and evidence (protocol.md §6.6, §12.7).
struct EagerSettings {
    bool death_evidence = true;
    std::size_t fanout = 3; ///< >= 1
    std::chrono::milliseconds repair_after{10};
    std::chrono::milliseconds interval_min{5};
    std::chrono::milliseconds join_batch{10}; ///< 0: each Join is a change of its own
    std::chrono::milliseconds evidence_rank_delay{15};
    /// > 0. When connections with more than half of the watched nodes end within this time, the node suspects
    /// itself (protocol.md §12.7).
    std::chrono::milliseconds evidence_window{1000};
};

/// Durations are at most a year (setting_duration_max), those of EagerSettings at most an hour. Names are
/// UTF-8 without control characters.
struct ClusterSettings {
    std::vector<Address> seed_nodes;
    std::chrono::milliseconds seed_node_timeout{5000};
    bool seed_refused_is_nack = true;
    /// The first seed bootstraps only when this many nodes, itself included, have committed to its attempt.
    /// Use the number of all voters, so that restarted nodes form no second cluster beside a survivor.
    /// 0: off. At most 1000. Not set: a node that could bootstrap does not start if it has several seeds, or
    /// if it is its own only seed and has an address beyond loopback. For every other node it means 0.
    std::optional<std::size_t> bootstrap_expect{};
    /// False: this node only joins. It never bootstraps and does not count for another's bootstrap_expect.
    bool bootstrap = true;
    /// False: this node is a non-voting member, such as a gateway (protocol.md §24). It counts in no quorum,
    /// never bootstraps or leads, hosts no shards, and stops when it is cut off. Its failure costs no other
    /// member. Its seeds must be voting members. Without shutdown_after_unsuccessful_join_seed_nodes it gives
    /// up joining after a minute, unless it has bootstrap_expect_all.
    bool voting = true;
    /// When two clusters of one deployment meet, the younger one downs itself if all its members have this
    /// on. Otherwise both only raise an alarm (protocol.md §5.7).
    bool yield_to_older_cluster = true;
    /// The delay before asking again after a seed's Nack, a refused connection or JoinDeferred. > 0.
    std::chrono::milliseconds seed_ask_again_after{250};
    std::optional<std::chrono::milliseconds> retry_unsuccessful_join_after{std::chrono::seconds{10}};
    std::optional<std::chrono::milliseconds> shutdown_after_unsuccessful_join_seed_nodes;
    /// How long a node that discovery lists as terminating, and that does not reply, holds back a bootstrap
    /// (§5.8). > 0. Absent: until it is no longer listed. With a limit, a partition can cause a second
    /// cluster.
    std::optional<std::chrono::milliseconds> discovery_terminating_timeout;
    std::chrono::milliseconds down_removal_margin{0}; ///< 0: stable-after under SBR
    std::chrono::milliseconds quarantine_removed_node_after{5000};
    std::optional<std::chrono::milliseconds> allow_weakly_up_members{std::chrono::seconds{7}};
    /// Prefix dc- is reserved. At most 127, of 255 bytes each and 7937 in sum (gossip_limits.hpp); more is an
    /// error at start.
    std::vector<std::string> roles;
    AppVersion app_version;
    bool run_coordinated_shutdown_when_down = true;
    std::size_t min_nr_of_members = 1; ///< > 0
    std::map<std::string, std::size_t> role_min_nr_of_members;
    std::chrono::milliseconds periodic_tasks_initial_delay{1000};
    std::chrono::milliseconds gossip_interval{1000};
    std::chrono::milliseconds gossip_time_to_live{2000};
    std::chrono::milliseconds leader_actions_interval{1000};
    std::chrono::milliseconds unreachable_nodes_reaper_interval{1000};
    std::optional<std::chrono::milliseconds> publish_stats_interval;
    double gossip_different_view_probability = 0.8;             ///< [0, 1]
    std::size_t reduce_gossip_different_view_probability = 400; ///< nodes
    /// [0, 1]. The part of the rounds that prefers members to whom a connection is open (muster's own, §7).
    /// 0: none, and no connection is kept for the leader's sake.
    double gossip_open_link_probability = 0.9;
    /// A join that would bring the encoded gossip above this many bytes is deferred (JoinDeferred,
    /// protocol.md §5.6 Room); the joiner asks again. At least 1024. Absent: a quarter of the transport's
    /// largest frame, which is also the most that ClusterRemoteAdapter takes.
    std::optional<std::size_t> gossip_bytes_max;
    std::chrono::milliseconds prune_gossip_tombstones_after{std::chrono::hours{24}};
    FailureDetectorSettings failure_detector;
    MultiDcSettings multi_dc;
    EagerSettings eager;
    bool enforce_config_on_join = true;
    std::vector<std::string> sensitive_config_paths; ///< prefixes never compared
    /// In place of bootstrap_expect: a cluster forms when every node that discovery lists has confirmed that
    /// it is in none, and a node joins only once it is listed (protocol.md §5.12). Needs a source whose
    /// Discovery::node_coverage() is not Partial.
    bool bootstrap_expect_all = false;

    /// The first setting outside its range: Errc::invalid_argument with subject "setting <name>" and the
    /// range as advice.
    result<void> validate() const;
};

} // namespace muster
