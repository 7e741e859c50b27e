// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How a node reaches the Kubernetes API. Part of libmuster-platform.
#include <muster/language.hpp> // first

#include <string>

namespace muster::platform {

/// An empty field selects the in-cluster default, so a pod needs no settings. The default files are in
/// /var/run/secrets/kubernetes.io/serviceaccount.
struct KubernetesOptions {
    /// "https://host:port". Default: from KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT.
    std::string api_url;
    /// The bearer token. It is read again every minute and after a 401. Default: the file `token`.
    std::string token_file;
    /// The CA of the API server, in PEM form. It is read once. Default: the file `ca.crt`.
    std::string ca_file;
    /// Default: the content of the file `namespace`.
    std::string namespace_name;
};

} // namespace muster::platform
