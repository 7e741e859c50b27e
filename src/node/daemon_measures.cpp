// SPDX-License-Identifier: Apache-2.0
// What a node tells of its state by metrics (metrics.md).
#include "cluster/failure/heartbeat_monitor.hpp"
#include "daemon_impl.hpp"
#include <fmt/format.h>

namespace muster {

using Daemon = ClusterDaemonHandle::Daemon;

void Daemon::measure_tombstones() {
    const GossipPtr& gossip = core_.state()->gossip;
    if (measured_ && measured_->tombstones().data() == gossip->tombstones().data()) return;
    measured_ = gossip;
    runtime_.metrics()
        .gauge("cluster.tombstones")
        .set(static_cast<std::int64_t>(gossip->tombstones().size()));
    runtime_.metrics()
        .gauge("cluster.tombstones.bytes")
        .set(static_cast<std::int64_t>(core_.tombstones_bytes()));
}

void Daemon::measure_identity() {
    runtime_.metrics().gauge("cluster.split").set(core_.sees_other_cluster() ? 1 : 0);
    const std::optional<ClusterId> id = core_.cluster_id();
    if (!id) return;
    // Prometheus stores a double, which holds 53 bits exactly.
    runtime_.metrics().gauge("cluster.identity").set(static_cast<std::int64_t>(id->number >> 11U));
}

void Daemon::record_downings(const effect::Publish& published) {
    const WallTime now = runtime_.now().wall;
    downings_.on_published(*snapshot_.state, published, now, runtime_.log());
    // A node can stop as downed without ever publishing that status.
    if (core_.former_cluster()) downings_.add(core_.self(), now);
}

RecentDownings& RecentDownings::of(const ClusterDaemonHandle& node) { return Daemon::of(node)->downings(); }

void Daemon::report_failing_dials() {
    const std::vector<UniqueAddress>& members = core_.heartbeats().undialable();
    std::string text;
    const auto with_shortage =
        removal_->resolver().shortages().members(core_.self(), runtime_.monotonic_now());
    if (!with_shortage.empty())
        text = fmt::format(
            "{} lacks descriptors or memory for new connections; raise its limits, or look for a leak",
            with_shortage.front().address().host_port());
    else if (!members.empty())
        text = fmt::format("{} cannot dial {} of the members whose heartbeats it receives, such as {}; check "
                           "DNS, firewall rules, the connection tracking table and the limit of open files",
                           core_.self().address().host_port(), members.size(),
                           members.front().address().host_port());
    messaging().port()->backlogs->set_dial_problem(std::move(text));
}

void Daemon::report_outgrown_bootstrap() {
    messaging().port()->backlogs->set_bootstrap_problem(
        outgrown_bootstrap_.check(core_.settings(), core_.state()->latest(), core_.self().address(),
                                  runtime_.monotonic_now(), runtime_.log()));
}

void Daemon::measure_convergence(const std::vector<ClusterEvent>& events) {
    for (const ClusterEvent& event : events) {
        const auto* seen = std::get_if<SeenChanged>(&event);
        if (seen == nullptr || seen->convergence == !diverged_at_) continue;
        const Instant now = runtime_.monotonic_now();
        if (diverged_at_)
            runtime_.metrics()
                .histogram("cluster.convergence_us")
                .record(static_cast<std::uint64_t>((now - *diverged_at_) / std::chrono::microseconds(1)));
        diverged_at_ = seen->convergence ? std::nullopt : std::optional{now};
    }
}

void Daemon::publish_stats() {
    const Gossip& gossip = core_.state()->latest();
    const auto set = [&metrics = runtime_.metrics()](std::string_view name, std::size_t value) {
        metrics.gauge(name).set(static_cast<std::int64_t>(value));
    };
    set("cluster.stats.members", gossip.members().size());
    set("cluster.stats.unreachable", core_.state()->unreachable_addresses().size());
    set("cluster.stats.seen", gossip.overview().seen.count());
    set("cluster.stats.clock_entries", gossip.version().size());
    set("cluster.stats.tombstones", gossip.tombstones().size());
}

} // namespace muster
