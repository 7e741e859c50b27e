// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Leases in Kubernetes and in etcd, for DaemonConfig::lease (split-brain.md). Part of
/// libmuster-platform.
///
/// Each lease does its I/O on a thread of its own, `muster-lease`, and calls `done` there. Clocks of two
/// machines are never compared: a grant expires once this process has seen it unchanged for its time to live.
#include <chrono>
#include <functional>
#include <memory>
#include <muster/cluster/sbr/lease.hpp>
#include <muster/error.hpp>
#include <muster/platform/kubernetes.hpp>
#include <muster/time.hpp>
#include <string>
#include <vector>

namespace muster::platform {

struct LeaseOptions {
    /// Equal on all nodes of a cluster, such as SbrSettings::default_lease_name(cluster). 1 to 200 bytes.
    std::string name;
    /// lease_owner() of this node. 1 to 1000 bytes of printable ASCII.
    std::string owner;
    /// Equal on all nodes; 1 s to 8760 h. Kubernetes stores it rounded up to seconds.
    std::chrono::milliseconds time_to_live{120'000};
    /// Limit of one operation, with its time in the queue and all its requests; 1 ms to 8760 h. Transient
    /// failures are retried for so long. Keep it below SbrSettings::lease_operation_timeout, so that the node
    /// learns the cause of a failure.
    std::chrono::milliseconds timeout{4'500};
    /// Measures the time to live, on the lease's thread. Null: CLOCK_BOOTTIME.
    std::function<Instant()> monotonic;
};

struct EtcdOptions {
    /// Client URLs of the members, "https://host:2379"; 1 to 16. The next is tried when one fails or refuses.
    std::vector<std::string> endpoints;
    std::string ca_file;          ///< PEM; empty: the system's CAs
    std::string certificate_file; ///< PEM client certificate; empty: none
    std::string key_file;         ///< empty: the key is in `certificate_file`
    std::string user;             ///< empty: no authentication
    std::string password_file;    ///< required with `user`; read again for every login
    /// The key of a lease is this prefix and its name.
    std::string key_prefix = "/muster/leases/";
};

/// A Lease object (coordination.k8s.io/v1), which needs the verbs get, create and update. A name that is not
/// a valid object name is converted to one. Blocks while it reads local files, and contacts no server.
/// Errors: invalid_argument for an option, and those of reading the files.
result<std::shared_ptr<Lease>> make_kubernetes_lease(LeaseOptions lease,
                                                     const KubernetesOptions& kubernetes = {});

/// One key in etcd 3.4 or later, through its JSON gateway. Blocks and fails like make_kubernetes_lease().
result<std::shared_ptr<Lease>> make_etcd_lease(LeaseOptions lease, EtcdOptions etcd);

} // namespace muster::platform
