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
                     const ManagementOptions& options, const Access& access);

/// /cluster/why.
Route::Handler why_handler(net::Runtime& runtime, ClusterDaemonHandle& daemon, bool has_writes);
/// /cluster/activity.
void add_activity_route(Router& router, net::Runtime& runtime, ClusterDaemonHandle& daemon, Access& access);
/// /cluster/shards.
void add_shard_routes(Router& router, net::Runtime& runtime, ClusterDaemonHandle& daemon);
/// /cluster/problems, which calls the handlers of the routes above. `router` must not move afterwards.
void add_problems_route(Router& router, ClusterDaemonHandle& daemon);
/// /cluster/owner.
void add_owner_route(Router& router, ClusterDaemonHandle& daemon);
/// Looks up the fields `type` and `key`, and passes on what /cluster/owner returns, unless `route` has
/// expired. It answers errors itself.
void find_owner(ClusterDaemonHandle& daemon, std::weak_ptr<void> route, const std::vector<Field>& fields,
                Responder answer, std::function<void(boost::json::object, Responder)> then);
/// /cluster/entity, /cluster/entity-keys and /cluster/entity-failures.
void add_key_routes(Router& router, ClusterDaemonHandle& daemon);
/// /cluster/entity-shapes.
void add_shape_routes(Router& router, ClusterDaemonHandle& daemon);
/// /cluster/data-centers.
void add_data_center_route(Router& router, ClusterDaemonHandle& daemon);
/// /cluster/bootstrap.
void add_bootstrap_route(Router& router, ClusterDaemonHandle& daemon);
/// /cluster/metadata.
void add_metadata_route(Router& router, ClusterDaemonHandle& daemon);
/// /cluster/versions.
void add_version_route(Router& router, ClusterDaemonHandle& daemon);

} // namespace muster::management
