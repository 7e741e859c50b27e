// SPDX-License-Identifier: Apache-2.0
#include "node_settings.hpp"

#include "../actors/share_drills.hpp"
#include "../discovery_scenario.hpp"
#include "../promises.hpp"
#include <algorithm>
#include <fmt/format.h>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;
using Kind = Fault::Kind;

std::shared_ptr<const tls::Credentials> secret_of(char digit) {
    return tls::Credentials::of_secrets("sim " + std::string(64, digit)).value();
}
std::unique_ptr<const tls::Authority> authority_if(bool needed) {
    return needed ? std::make_unique<const tls::Authority>("sim") : nullptr;
}
/// Of certificates, unless they expire earlier.
constexpr std::chrono::hours validity{24 * 90};
/// With large tells, an application that keeps this much stops its peers.
constexpr std::size_t retained_bytes_max = 64 * 1024;

} // namespace

NodeSettings::NodeSettings(World& world, const Scenario& scenario, const Replicas& replicas,
                           const PodList& pods, Random& random)
    : world_(world), s_(scenario), replicas_(replicas), random_(random),
      leases_(std::make_shared<InMemoryLeaseStore>([&world] { return world.now(); })),
      discovery_(s_.discovery ? simulated_discovery(world, s_, pods) : nullptr),
      secret_(s_.tls ? secret_of('a') : nullptr), foreign_secret_(s_.tls ? secret_of('f') : nullptr),
      authority_(authority_if(s_.certificates)), foreign_authority_(authority_if(s_.certificates)) {}

void NodeSettings::configure(std::size_t node, RemoteAdapterConfig& config) {
    auto& cluster = config.daemon.cluster;
    cluster.failure_detector = FailureDetectorSettings::preset(s_.detection).value();
    config.daemon.workers = s_.workers;
    config.transport.io_loops = s_.io_loops;
    if (s_.balanced_shards && random_.chance(1, 3)) cluster.app_version = AppVersion::parse("2.0.0").value();
    cluster.bootstrap = bootstrap_expect_.has_value();
    cluster.bootstrap_expect = bootstrap_expect_.value_or(0);
    cluster.bootstrap_expect_all = s_.bootstrap_expect_all;
    cluster.voting = s_.is_voting(node);
    if (s_.data_centers > 1)
        cluster.multi_dc.self_data_center = fmt::format("dc{}", replicas_.replica_on(node) % s_.data_centers);
    if (!s_.role.empty() && replicas_.replica_on(node) % 2 == 0) cluster.roles.push_back(s_.role);
    if (s_.large_tells) {
        config.transport.retained_bytes_max = retained_bytes_max;
        config.transport.tell_window_bytes = 64 * 1024;
    }
    if (s_.tls) {
        config.transport.tls.mode = Tls::Require;
        config.transport.tls.credentials = credentials_of(node, foreign_.contains(node));
    }
    if (s_.actors && s_.actors->has_drills) config.transport.frame_bytes_max = drills::drill_frame_bytes_max;
    if (s_.association_bytes_max != 0) config.transport.association_bytes_max = s_.association_bytes_max;
    if (s_.idle_timeout != Duration{})
        config.transport.association_idle_timeout =
            std::chrono::duration_cast<std::chrono::milliseconds>(s_.idle_timeout);
    configure_resolver(node, config);
    if (!seeds_instead_.empty()) cluster.seed_nodes = seeds_instead_;
    if (discovery_) cluster.seed_nodes.clear();
    config.daemon.discovery = discovery_;
    config.daemon.former_cluster = std::exchange(former_cluster_, nullptr);
}

RemoteAdapterConfig NodeSettings::stranger_config(std::size_t node) {
    RemoteAdapterConfig config;
    config.daemon.cluster.seed_nodes.push_back(world_[0].address); // what the resolver's referee is named by
    configure(node, config);
    config.daemon.cluster.seed_nodes.clear();
    config.daemon.discovery.reset();
    if (config.daemon.lease)
        config.daemon.lease = std::make_shared<InMemoryLease>(
            leases_, fmt::format("sim-{}", replicas_.replica_on(node) % s_.data_centers), "stranger", 30s);
    if (s_.tls && ++strangers_made_ % 2 == 0) config.transport.tls.credentials = credentials_of(node, true);
    return config;
}

std::shared_ptr<const tls::Credentials> NodeSettings::credentials_of(std::size_t node, bool is_foreign) {
    if (!s_.certificates) return is_foreign ? foreign_secret_ : secret_;
    const WallTime now = world_.network().wall_now();
    WallTime until = now + validity;
    for (const Fault& m : s_.faults) {
        const Duration left = m.at - world_.elapsed();
        if (m.kind == Kind::Expiry && left > 1s && std::ranges::find(m.nodes, node) != m.nodes.end())
            until = std::min(until, now + std::chrono::floor<std::chrono::milliseconds>(left));
    }
    return (is_foreign ? foreign_authority_ : authority_)
        ->issue(*world_[node].address.host, until)
        .load()
        .value();
}

void NodeSettings::configure_resolver(std::size_t node, RemoteAdapterConfig& config) {
    auto& sbr = config.daemon.sbr;
    if (s_.strategy == "none") {
        sbr.reset();
        return;
    }
    sbr->strategy = s_.strategy;
    sbr->role = s_.role;
    sbr->stable_after = std::chrono::duration_cast<std::chrono::milliseconds>(s_.stable_after);
    sbr->down_all_when_unstable =
        s_.unstable_guard ? SbrSettings::Unstable::on() : SbrSettings::Unstable::off();
    const auto process = static_cast<std::uint64_t>(world_.elapsed().count()) + node;
    const bool has_failover = !s_.failover_mixed || Random(s_.seed ^ process).chance(4, 5);
    sbr->failover_after =
        has_failover ? std::chrono::duration_cast<std::chrono::milliseconds>(s_.failover_after) : 0ms;
    sbr->crash_after =
        std::chrono::duration_cast<std::chrono::milliseconds>(crash_after_of(s_, replicas_.replica_on(node)));
    sbr->quorum_size = counted_in_center(replicas_.replica_on(node) % s_.data_centers) / 2 + 1;
    sbr->referee = config.daemon.cluster.seed_nodes.front();
    if (s_.strategy == "lease-majority") {
        sbr->lease_implementation = "memory";
        // One lease for each data center, since each has a resolver of its own.
        const auto name = fmt::format("sim-{}", replicas_.replica_on(node) % s_.data_centers);
        config.daemon.lease =
            std::make_shared<InMemoryLease>(leases_, name, fmt::format("node-{}", node), 30s);
    }
}

std::size_t NodeSettings::counted_in_center(std::size_t center) const {
    std::size_t count = 0;
    for (std::size_t i = center; i + s_.non_voting < s_.nodes; i += s_.data_centers)
        count += s_.role.empty() || i % 2 == 0 ? 1 : 0;
    return count;
}

} // namespace muster::sim
