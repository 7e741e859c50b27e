// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A run as data: faults, their nodes and their times. Drawn from a seed, written and read as JSON, shrunk by
/// omission.
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <muster/error.hpp>
#include <muster/node/coordinated_shutdown.hpp>
#include <muster/sim/world/recorder.hpp>
#include <muster/time.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace muster::sim {

/// One fault injected into the world. `nodes` are its targets; the other fields depend on the kind.
struct Fault {
    enum class Kind : std::uint8_t {
        Start,    ///< first start of machines that were not there from the beginning
        Crash,    ///< SIGKILL; with `length`: and a restart at the same address after it
        PowerOff, ///< as Crash, but no peer is told
        Leave,   ///< gracefully; with `length`: and a new process at the same address that long after its end
        Pause,   ///< for `length`
        Stutter, ///< paused for `amount` ns, then running as long, and so on for `length`: late timers
        ClockDrift, ///< `amount` in parts per billion, for ever
        Partition,  ///< of nodes from `others` (none: from all the rest), for `length`
        OneWay,     ///< what nodes send to `others` (none: to the rest) is lost, for `length`
        FlipFlop,   ///< one-way loss towards nodes, `amount` ns on and as long off, for `length`
        Lossy,      ///< ingress of nodes loses `amount` parts per thousand, for `length`
        Slow,       ///< links of nodes delay by `amount` ns, for `length`
        Narrow,     ///< links of nodes carry `amount` bytes a second, for `length`
        Corrupt,    ///< `amount` parts per million of the segments to nodes are changed, for `length`
        Break, ///< `amount` parts per million of the segments to nodes break their connection, for `length`
        Reset, ///< all connections of nodes break once
        RollingRestart, ///< nodes, one after the other, `length` apart: leave, and start again at the same
                        ///< address
        Down,           ///< nodes[0] downs nodes[1] by command
        ProxyRestart, ///< the proxies of nodes break all their connections, and refuse new ones for `length`
        Reject,       ///< a firewall between nodes and `others` (none: all the rest) resets what is sent, for
                      ///< `length`
        ProxyStall,   ///< they break them, accept new ones and forward nothing for `length`
        Claimant,     ///< for `length` a process on another machine asks to join with the address of each of
                      ///< nodes
        WrongAddress, ///< for `length` `amount` processes whose addresses lead nowhere ask each of nodes to
                      ///< join
        Expiry,       ///< the certificates of nodes expire; processes that start later have others
        ClockOff,     ///< the wall clocks of nodes are `amount` hours off, for `length`
        Foreign, ///< nodes are killed and come back with another cluster's credentials, after `length` with
                 ///< their own
        ForgedReset, ///< all connections between nodes and `others` break each `amount` ns, for `length`
        Overload,    ///< each message that nodes send keeps their thread busy for `amount` ns, for `length`
        Stuck, ///< what nodes[0] says to nodes[1] does not get through the connection that they have; a new
               ///< one works
        Flood, ///< nodes[0] tells nodes[1] as much as it may, `amount` tells of 4 KiB a second, for `length`
        Saturate, ///< nodes keep their queues to `others` (none: to each other) full of tells of `amount`
                  ///< bytes, for `length`
        Busy,     ///< each tell delivered to nodes occupies their loop for `amount` ns, for `length`
        Blackout, ///< nodes are cut off from all others and from each other, for `length`
        Freeze,   ///< nodes pause in the listed order, `amount` ns apart, and resume together after `length`;
                  ///< those in `others` resume later, `amount` ns apart
        StaleDns, ///< nodes get a new IP address at their next start. For `length` from then, their names
                  ///< resolve to an address that refuses (`amount` 0) or is silent (1), or do not resolve (2)
        Heal,     ///< ends the link faults in force whose `nodes` include one of nodes
        WorkerStall,      ///< the worker number `amount` of nodes is stuck in one call for `length`
        SlowCpu,          ///< the traffic of nodes takes `amount` times as much CPU, for `length`; needs
                          ///< Scenario::fleet
        DnsOutage,        ///< the names of nodes do not resolve, for `length`
        NoNewConnections, ///< no connection to or from nodes opens, for `length`; open ones work
        // These need Scenario::orchestrated.
        CrashLoop, ///< nodes crash, and again `amount` ns after each restart, for `length`
        Rollout,   ///< nodes are replaced in turn, each `length` after the last one was ready. An old process
                   ///< leaves (`amount` 0), is killed (1) or loses power (2).
        ScaleIn, ///< nodes leave for good, and lose power after `length`; those in `others` lose it at once.
                 ///< Scenario::pods are first listed as terminating for `amount` ns.
        // Any scenario may have these.
        NoDescriptors, ///< each dial and accept on nodes fails with Errc::no_descriptors, for `length`
        CompetingFlow, ///< another program fills a queue of `amount` ns on the way to nodes, for `length`
        NarrowHost,    ///< as Narrow, but all connections of a node share the `amount`, in each direction
        /// A shortage of CPU, for `length`: each of nodes keeps stalling, and runs for 20 to 200 ms in
        /// between. Four stalls in five last an eighth to a quarter of `amount` ns, and the others up to all
        /// of it.
        Starve,
    };
    Duration at{}; ///< since the start of the world; whole milliseconds, as `length`
    Kind kind{};
    std::vector<std::size_t> nodes;
    /// Partition, OneWay, Reject, ForgedReset: none is all the rest. Leave: the members that are also given
    /// the command, so that the node becomes Leaving before its hand-over.
    std::vector<std::size_t> others;
    Duration length{};
    std::int64_t amount = 0;
    /// Aims the fault: it begins this long before the first member is marked Down after `at`, or not at all
    /// if none is. A negative lead begins it afterwards. Whole microseconds, up to a minute.
    std::optional<Duration> lead{};
    /// Aims the fault: it begins this long after the first shard that ends from `at` on, or not at all if
    /// none does. Whole microseconds, up to a minute. Needs Scenario::shards.
    std::optional<Duration> after_hand_over{};
    /// Aims the fault: it begins when the process that runs on nodes[0] at `at` enters this phase of its
    /// shutdown, or not at all if it never does.
    std::optional<ShutdownPhase> in_phase{};
    /// With `after_hand_over`: its time counts from this step of a move instead of a shard's end. One of
    /// "offer", "accept", "commit", "arrival", "resend", "abort" and "survey", or with Scenario::actors
    /// also "loan", "relay", "return" and "census".
    std::string step{};
    bool hits_actor = false; ///< the node that takes `step` replaces `nodes`, which must be one node
    /// With Pause: only this I/O loop of the nodes stalls, and their other threads go on. The scenario
    /// promises the same as for a whole pause. It must be below Scenario::io_loops.
    std::optional<std::size_t> io_loop{};
    /// With Crash, PowerOff, Leave, CrashLoop and Rollout: each new process runs on a new machine, which
    /// later faults of that node then hit. A Rollout starts it before the old one ends, and a Leave `length`
    /// after its own beginning. Needs Scenario::orchestrated.
    bool new_address = false;
    /// With Start or `new_address`: each new process is told to join one address, as by `Node::join()`. That
    /// is others[0], or else any machine on which a node has ever run. Needs Scenario::orchestrated.
    bool joins_directly = false;
    bool operator==(const Fault&) const = default;
};
std::string_view to_string(Fault::Kind kind) noexcept;
/// The fault as text for people: "slow: nodes 2, 4; 220 ms", without the times. Runs of nodes are "3 to 9".
std::string describe(const Fault& fault);
/// The same with when and for how long, as one line: "at 20 s for 60 s, slow: nodes 2, 4; 220 ms".
std::string describe_with_times(const Fault& fault);
std::optional<Fault::Kind> parse_fault_kind(std::string_view text) noexcept;

/// The initial values are those of the keys that a scenario file lacks, and so they never change. A node's
/// own defaults are a stable_after of 20 s, unstable_guard, a failover_after of 3 s and a crash_after of 4 s.
struct Scenario {
    /// The distance between machines, as latency.
    enum class Distance : std::uint8_t {
        Lan,       ///< 100 us
        Metro,     ///< 0.5 to 5 ms
        Wan,       ///< 20 to 60 ms
        HeavyTail, ///< 0.2 ms and a heavy tail with a mean of 5 ms, at most 500 ms
    };

    /// What goes wrong in each lookup, from `from` until fault_time ends.
    struct DiscoveryFaults {
        Duration delay_max{};               ///< the answer takes up to this long
        Duration stale_max{};               ///< it lists the nodes that ran up to this long ago
        std::uint32_t omitted_permille = 0; ///< the chance that it omits a node
        std::uint32_t failed_permille = 0;  ///< the chance that the lookup fails
        Duration from{};
        bool operator==(const DiscoveryFaults&) const = default;
    };

    /// Entities that await each other, and their store.
    struct ActorSettings {
        Duration turn_max = std::chrono::seconds(1); ///< a turn sleeps up to that long; at most 3 s
        /// ActorOptions::turn_timeout. A shorter one counts as a fault.
        Duration turn_timeout = std::chrono::seconds(30);
        bool restarts = false;   ///< OnFailure::Restart, which counts as a fault
        Duration idle_timeout{}; ///< ActorOptions::idle_timeout; 0: none
        bool has_store = false;
        Duration store_delay_max{}; ///< of a call's way there, and of its way back; at most 200 ms
        std::uint32_t store_failed_permille = 0; ///< the chance that a call fails; at most 500
        Duration save_interval{};                ///< ActorOptions::save_interval; 0: none
        bool has_drills = false;                 ///< the run ends with the drills of muster-sim.md
        bool operator==(const ActorSettings&) const = default;
    };

    /// Idle entity types on every node, and cores that all nodes share. Their own traffic uses the cores up.
    struct Fleet {
        std::size_t types = 1;    ///< at most 16
        std::size_t shards = 100; ///< of each type; at most 4096
        std::size_t cores = 2;
        /// The CPU time of a small data segment, at each end. Whole microseconds, at most 10 ms.
        Duration segment_cost = std::chrono::microseconds(100);
        bool operator==(const Fleet&) const = default;
    };

    /// Every process updates its metadata until the faults end.
    struct MetadataUpdates {
        std::uint32_t per_second = 5; ///< of each process, on average; 1 to 1000
        std::uint32_t burst_max = 1;  ///< they come in bursts of up to this many; 1 to 100
        bool operator==(const MetadataUpdates&) const = default;
    };

    /// A consumer on node 0 hangs while node 1 floods it, and all processes publish to healthy subscribers.
    struct TopicTraffic {
        std::size_t hung_topics = 1000; ///< 1 to 16 000
        bool shares_mailbox = false;    ///< the hung subscriptions have one mailbox, not one each
        bool uses_filters = false;      ///< each subscription is a filter for several topics
        bool operator==(const TopicTraffic&) const = default;
    };

    /// Accounts that are DurableActors pay each other, in the first data center.
    struct Bank {
        std::size_t shards = 100;                ///< 1 to 1000
        Duration store_delay_max{};              ///< as in ActorSettings
        std::uint32_t store_failed_permille = 0; ///< as in ActorSettings
        /// A broken store: it loses 5 s of commits in the middle of fault_time, which must fail the run.
        bool store_loses_commits = false;
        bool operator==(const Bank&) const = default;
    };

    std::string name; ///< of a named one
    std::uint64_t seed = 1;
    std::size_t nodes = 3;                  ///< 1 to nodes_max machines
    std::size_t seed_nodes = 2;             ///< that many of the first machines
    std::size_t data_centers = 1;           ///< machine i is in data center i % data_centers
    std::string strategy = "keep-majority"; ///< of the resolver; also "none"
    std::string role;                       ///< of the strategy; every second machine has it, from 0
    Duration stable_after = std::chrono::seconds(3);
    bool unstable_guard = false;   ///< down-all-when-unstable (protocol.md §15.5)
    std::string detection = "lan"; ///< FailureDetectorSettings::preset()
    Distance distance = Distance::Lan;
    std::uint32_t tells_per_second = 1; ///< sent by each node to random others
    bool large_tells =
        false; ///< some travel in parts, and every application keeps what it is told for a while
    /// Links are encrypted with a secret, which every other stranger (claimant, wrong-address) does not know.
    bool tls = false;
    bool certificates = false;                       ///< of one authority, in place of that secret
    std::size_t association_bytes_max = 0;           ///< TcpTransportOptions; 0: the default
    Duration idle_timeout{};                         ///< TcpTransportOptions; 0: the default
    Duration exiting_tasks{};                        ///< the exiting tasks of every node take up to that long
    Duration fault_time = std::chrono::seconds(120); ///< the time in which faults begin and end
    Duration quiet = std::chrono::seconds(60);       ///< at the end, when everything has healed
    std::vector<Fault> faults;                       ///< by `at`
    std::size_t socket_buffer_bytes = 0;             ///< NetworkOptions::window_bytes; 0: the default
    /// If set, a supervisor replaces the operator who restarts nodes and merges clusters. It restarts a node
    /// this long after it stopped, with the configured seeds, whatever the state of the network.
    Duration supervisor{};
    std::size_t bootstrap_expect = 0; ///< ClusterSettings::bootstrap_expect; 0: the first seed bootstraps
    /// If set, nodes use discovery instead of seeds. Needs supervisor, and bootstrap_expect or
    /// bootstrap_expect_all.
    std::optional<DiscoveryFaults> discovery;
    /// If not 0, every node hosts entities in this many shards (up to 64), and sends them tells and asks.
    std::size_t shards = 0;
    std::size_t shard_proxies = 0;      ///< this many nodes, from node 1 on, only send
    bool sticky_shards = false;         ///< ShardPlacement::Sticky, as of a singleton
    std::size_t entity_state_bytes = 0; ///< padding in the state of each entity; at most 1 MiB
    Duration shard_hooks{};             ///< the begin and end of a shard take up to that long; at most 1 s
    /// DaemonConfig::workers of every node, up to 16. They send and handle the tells, and run the shards.
    std::size_t workers = 0;
    /// ShardPlacement::Balanced. Each process draws a weight and one of two app versions.
    bool balanced_shards = false;
    std::uint32_t failing_begins_permille = 0; ///< the chance that a shard's begin throws; at most 500
    /// If set, the shards hold Actors, and shard_hooks is the longest sleep of their on_start and on_stop.
    std::optional<ActorSettings> actors{};
    /// The last this many machines are non-voting members (ClusterSettings::voting). Seeds must vote.
    std::size_t non_voting = 0;
    Duration failover_after{};   ///< of the resolver (protocol.md §15.11); 0: off
    bool failover_mixed = false; ///< one process in five runs without it
    /// If set, no node may be lost, and the traffic must return to its idle level (muster-sim.md, Fleets).
    std::optional<Fleet> fleet{};
    /// If set, the guarantees of member metadata are checked (muster-sim.md, Metadata).
    std::optional<MetadataUpdates> metadata_updates{};
    /// If set, the healthy subscribers must get every publication (muster-sim.md, Topics).
    std::optional<TopicTraffic> topics{};
    std::size_t io_loops = 0; ///< TcpTransportOptions::io_loops of every node; at most 16
    /// An orchestrator runs the nodes, and their service is judged (muster-sim.md, The combined scenario). It
    /// needs a supervisor. The next three workloads need it.
    bool orchestrated = false;
    std::optional<Bank> bank{};
    bool feed = false;    ///< every process subscribes to one topic, and publishes to it each second
    bool watches = false; ///< every process watches handlers on other nodes
    /// Once the cluster has formed, processes start with `bootstrap` off. If no member is left, an operator
    /// makes a cold start. Needs a supervisor and bootstrap_expect.
    bool manual_bootstrap = false;
    Duration crash_after{};   ///< of the resolver (protocol.md §15.13); 0: off
    bool crash_mixed = false; ///< only the nodes with an odd number have it
    /// A downed node restarts inside its process, as under run_service (configuration.md). Needs
    /// `orchestrated`.
    bool rejoin = false;
    /// Discovery lists pods as Kubernetes does: also while their process is down, and until a deleted one has
    /// ended. Needs `discovery` and `orchestrated`.
    bool pods = false;
    bool singleton = false; ///< every data center runs one shard, on its oldest node; needs `orchestrated`
    /// ClusterSettings::bootstrap_expect_all, in place of bootstrap_expect. No operator then helps with a
    /// bootstrap. Needs `pods`, and a discovery that is neither stale nor partial.
    bool bootstrap_expect_all = false;
    /// The operator makes a cold start with ClusterDaemonHandle::force_bootstrap(), instead of restarting all
    /// voters. It matters only with `manual_bootstrap` or `rejoin`.
    bool forced_bootstrap = false;
    bool slow_recipients = false; ///< the first two nodes flood mailboxes that hang for 11 s at a time
    bool cycles = false; ///< handlers on the first two nodes await tells to themselves and to each other
    /// Every process has a handler that is a coroutine (muster-sim.md, Coroutine handlers). Needs
    /// `orchestrated`.
    bool coroutine_handlers = false;
    bool operator==(const Scenario&) const = default;

    static constexpr std::size_t nodes_max = 1000;

    /// Draws a scenario. Median 7 nodes and 3 virtual minutes, 60 nodes in 2 %. A seed gives the same
    /// scenario everywhere.
    static Scenario draw(std::uint64_t seed);
    /// A named scenario ("flip-flop", "mass-crash", ..) with `nodes` nodes. Errors: not_found, listing the
    /// names; invalid_argument for a number of nodes outside 3 to nodes_max.
    /// "combined:a,b" draws only the conditions a and b, and "combined:all" any.
    static result<Scenario> named(std::string_view name, std::size_t nodes, std::uint64_t seed);
    static std::vector<std::string_view> names();
    std::string to_json() const;
    /// Errors: malformed or invalid_argument, with the field as subject.
    static result<Scenario> from_json(std::string_view text);
    /// The checks of from_json, for scenarios made by hand.
    result<void> validate() const;

    bool is_voting(std::size_t node) const noexcept { return node + non_voting < nodes || orchestrated; }

    // --- what it promises

    /// Machines that no fault touches and that are always on the winning side: they must be neither downed
    /// nor removed, nor stop. In index order; empty when the faults or the strategy promise nothing.
    std::vector<std::size_t> protected_nodes() const;
    /// Whether the survivors may end as separate clusters. A resolver that votes rules this out under any
    /// topology; the others do so only for a clean partition (protocol.md §19, 7).
    bool may_split() const;
    /// Whether heartbeats come every second, or stop for so long that no detector learns from the gap: then a
    /// death is noticed as fast as protocol.md §12.5 says. Only for small single clusters, in which all nodes
    /// monitor each other.
    bool has_regular_heartbeats() const;
    /// Whether bytes were corrupted in flight: there is no checksum above TCP's, so nodes believe a corrupted
    /// message, and only robustness can be demanded.
    bool corrupts() const;
    /// Whether there are saturating senders and no fault that may make a node unreachable. Tolerated are
    /// handlers of up to 2 ms, links of at least 1 Mbit/s, and resets that the detector's preset allows for.
    bool has_only_load() const;
};

struct Outcome {
    std::uint64_t seed = 0;
    std::optional<std::string> broken; ///< the invariant's name
    std::string detail;
    std::string scene; ///< when broken: the state of every node, and the end of its log; many lines
    Duration virtual_time{};
    std::uint64_t trace_hash = 0;
    std::uint64_t events = 0;   ///< of the trace
    std::uint64_t checks = 0;   ///< states and tells checked
    std::uint64_t tells = 0;    ///< delivered
    std::uint64_t restarts = 0; ///< of processes that had been downed
    /// With Scenario::orchestrated: for some time the faults excused a whole data center from service.
    bool is_excused = false;
    bool ok() const noexcept { return !broken; }
};

/// Gives each aimed fault (Fault::lead) its time. Runs are deterministic, so a run without the fault shows
/// when the decision falls. run() does this itself.
Scenario with_aims_resolved(Scenario scenario);
/// Runs the scenario to its end, or to the first broken invariant.
Outcome run(const Scenario& scenario, std::shared_ptr<Recorder> recorder = nullptr);
/// Shrinks a scenario: leaves out faults and nodes and shortens times as long as `fails` holds; at most
/// `attempts` calls. `fails` must hold for `failing` itself.
Scenario shrink(const Scenario& failing, const std::function<bool(const Scenario&)>& fails,
                std::size_t attempts = 200);
/// The same with run(): `fails` means that the same invariant breaks.
Scenario shrink(const Scenario& failing, std::string_view invariant, std::size_t attempts = 200);

} // namespace muster::sim
