// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Turns a scenario's settings into the configuration of each process.
#include "../../support/authority.hpp"
#include "pod_list.hpp"
#include "replicas.hpp"
#include <muster/node/in_memory_lease.hpp>
#include <muster/tls/credentials.hpp>
#include <set>

namespace muster::sim {

class NodeSettings {
public:
    NodeSettings(World& world, const Scenario& scenario, const Replicas& replicas, const PodList& pods,
                 Random& random);

    /// For the processes that start from now on. Empty: the configured seeds.
    void override_seeds(std::vector<Address> seeds) { seeds_instead_ = std::move(seeds); }
    /// For the next node that starts.
    void pass_on(std::shared_ptr<const FormerCluster> former) { former_cluster_ = std::move(former); }
    /// For the processes that start from now on.
    void allow_bootstrap(std::size_t expected) { bootstrap_expect_ = expected; }
    void forbid_bootstrap() { bootstrap_expect_.reset(); }
    /// Whether the node's next process gets another cluster's credentials. Returns whether that has changed.
    bool set_foreign(std::size_t node, bool is_foreign) {
        return is_foreign ? foreign_.insert(node).second : foreign_.erase(node) != 0;
    }
    void configure(std::size_t node, RemoteAdapterConfig& config);
    RemoteAdapterConfig stranger_config(std::size_t node);

private:
    /// Of this cluster, or of another one.
    std::shared_ptr<const tls::Credentials> credentials_of(std::size_t node, bool is_foreign);
    void configure_resolver(std::size_t node, RemoteAdapterConfig& config);
    std::size_t counted_in_center(std::size_t center) const;

    World& world_;
    const Scenario& s_;
    const Replicas& replicas_;
    Random& random_;
    std::shared_ptr<InMemoryLeaseStore> leases_;
    std::shared_ptr<Discovery> discovery_;
    std::size_t strangers_made_ = 0;
    const std::shared_ptr<const tls::Credentials> secret_;
    const std::shared_ptr<const tls::Credentials> foreign_secret_;
    const std::unique_ptr<const tls::Authority> authority_;
    const std::unique_ptr<const tls::Authority> foreign_authority_;
    std::set<std::size_t> foreign_; ///< nodes with another cluster's credentials
    std::vector<Address> seeds_instead_;
    std::shared_ptr<const FormerCluster> former_cluster_;
    std::optional<std::size_t> bootstrap_expect_ = s_.bootstrap_expect; ///< absent: `bootstrap` is off
};

} // namespace muster::sim
