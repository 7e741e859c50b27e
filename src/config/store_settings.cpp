// SPDX-License-Identifier: Apache-2.0
/// The store of the resolver's lease: its settings, and the Lease that they make.
#include "draft.hpp"

#include "base/problem_text.hpp"
#include "value_parts.hpp"
#include <muster/node/file_lease.hpp>

namespace muster::config {

void add_store_settings(Settings& s, Draft& d) {
    const auto with_backend = [&d](const std::string& name) {
        return Requirement{"--lease-backend " + name, [&d, name] { return d.lease_backend == name; }};
    };
    s.group("Kubernetes", Level::Expert, {"--lease-backend kubernetes or --discovery kubernetes:", [&d] {
                                              return d.lease_backend == "kubernetes" || d.discovers_pods();
                                          }});
    s.add(
        "kubernetes-api-url", text(d.kubernetes.api_url, "URL"),
        "URL of the API server. The default comes from KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT.");
    s.add("kubernetes-token-file", text(d.kubernetes.token_file, "FILE"),
          "File with the bearer token. The default is the token of the pod's service account.");
    s.add("kubernetes-ca-file", text(d.kubernetes.ca_file, "FILE"),
          "CA of the API server, in PEM form. The default is the one mounted in the pod.");
    s.add("kubernetes-namespace", text(d.kubernetes.namespace_name, "NAME"),
          "Namespace of the objects that the node uses. The default is the pod's.");

    s.group("etcd", Level::Expert, with_backend("etcd"));
    s.add("etcd-endpoint", comma_list(d.etcd.endpoints, "URL"),
          "Client URL of an etcd member. Give one for each member.");
    s.add("etcd-ca-file", text(d.etcd.ca_file, "FILE"),
          "CA of etcd, in PEM form. The default is the system's CAs.");
    s.add("etcd-cert", text(d.etcd.certificate_file, "FILE"), "Client certificate for etcd, in PEM form.");
    s.add("etcd-key", text(d.etcd.key_file, "FILE"), "Private key of --etcd-cert, if it is in another file.");
    s.add("etcd-user", text(d.etcd.user, "NAME"), "User for etcd's authentication.");
    s.add("etcd-password-file", text(d.etcd.password_file, "FILE"), "File with the password of --etcd-user.");
    s.add("etcd-key-prefix", text(d.etcd.key_prefix, "TEXT"),
          "Prefix of the lease's key, which ends with its name.");
}

result<std::shared_ptr<Lease>> make_lease(const Draft& draft, std::string owner) {
    if (draft.lease_backend == "file")
        return std::shared_ptr<Lease>{std::make_shared<FileLease>(
            draft.lease_file, std::move(owner), FileLease::system_monotonic(), draft.lease_time_to_live)};
    if (!draft.lease_file.empty()) return refusal("lease-file", "it requires --lease-backend file");
    if (draft.lease_backend == "etcd" && draft.etcd.endpoints.empty())
        return refusal("lease-backend", "etcd needs --etcd-endpoint");
    platform::LeaseOptions options;
    options.name = draft.sbr.lease_name.empty()
                       ? SbrSettings::default_lease_name(draft.config.node.transport.cluster_name)
                       : draft.sbr.lease_name;
    options.owner = std::move(owner);
    options.time_to_live = draft.lease_time_to_live;
    // The lease gives up before the node does, because only the lease knows the cause.
    options.timeout = draft.sbr.lease_operation_timeout - draft.sbr.lease_operation_timeout / 10;
    auto lease = draft.lease_backend == "etcd"
                     ? platform::make_etcd_lease(std::move(options), draft.etcd)
                     : platform::make_kubernetes_lease(std::move(options), draft.kubernetes);
    if (!lease) return refusal("lease-backend", problem_text(lease.error()));
    return lease;
}

} // namespace muster::config
