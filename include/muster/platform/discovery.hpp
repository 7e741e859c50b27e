// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Discovery by DNS, a file or the Kubernetes API (operations/deployment.md). Part of libmuster-platform.
#include <cstdint>
#include <memory>
#include <muster/node/discovery.hpp>
#include <muster/platform/kubernetes.hpp>
#include <string>
#include <string_view>
#include <vector>

namespace muster::platform {

struct DiscoveryOptions {
    /// dns and srv: name servers as "IP:PORT". Empty: those of the system, with its search domains. dns
    /// then adds the addresses of /etc/hosts, and a name without records is a failed lookup.
    std::vector<std::string> dns_servers{};
    /// kubernetes, and dns without a port: the port of the nodes. 0: the port that this node advertises.
    std::uint16_t port = 0;
    KubernetesOptions kubernetes{};
};

/// A source for DaemonConfig::discovery. Several nodes may share it.
///
/// | `source`            | lists                                                |
/// |---------------------|------------------------------------------------------|
/// | dns:NAME[:PORT]     | the IPv4 and IPv6 addresses of NAME                  |
/// | srv:NAME            | the targets of the SRV records of NAME               |
/// | file:PATH           | the lines HOST:PORT of a file, which may come later  |
/// | kubernetes:SELECTOR | the pods of the namespace that match a label selector |
///
/// Contacts no server. For kubernetes it reads the service account's files, so it blocks.
/// Errors: invalid_argument, and those of reading these files.
result<std::shared_ptr<Discovery>> make_discovery(std::string_view source,
                                                  const DiscoveryOptions& options = {});

} // namespace muster::platform
