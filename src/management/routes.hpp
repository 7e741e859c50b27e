// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the routes under /cluster and those of the process do.
#include "router.hpp"
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include <muster/management/options.hpp>
#include <muster/net/runtime.hpp>
#include <muster/node/daemon.hpp>

namespace muster::management {

inline Response json_response(const boost::json::object& data) {
    Response response;
    response.body = boost::json::serialize(data);
    return response;
}

/// Pekko Management's routes: members, domain-events and the whole cluster. `daemon` outlives the router.
void add_cluster_routes(Router& router, ClusterDaemonHandle& daemon, const ManagementOptions& options);

/// muster's own: why, decisions, reachability, peers, config, log-level, metrics.
void add_node_routes(Router& router, net::Runtime& runtime, ClusterDaemonHandle& daemon,
                     const ManagementOptions& options);

/// /cluster/shards.
void add_shard_routes(Router& router, net::Runtime& runtime, ClusterDaemonHandle& daemon);
/// /cluster/owner.
void add_owner_route(Router& router, ClusterDaemonHandle& daemon);
/// /cluster/metadata.
void add_metadata_route(Router& router, ClusterDaemonHandle& daemon);
/// /cluster/versions.
void add_version_route(Router& router, ClusterDaemonHandle& daemon);

} // namespace muster::management
