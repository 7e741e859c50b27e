// SPDX-License-Identifier: Apache-2.0
#pragma once
/// KubernetesOptions with the in-cluster defaults applied.
#include "platform/http/client.hpp"
#include <cstddef>
#include <muster/platform/kubernetes.hpp>
#include <string>

namespace muster::platform::kubernetes {

inline constexpr std::size_t token_bytes_max = 16 * 1024;

struct Access {
    http::Server server;
    std::string token_file;
    std::string namespace_name;

    /// Blocks while it reads the CA and namespace files and checks the token file, so call it at
    /// configuration time. Errors: invalid_argument, and those of read_text_file().
    static result<Access> load(const KubernetesOptions& options);
};

} // namespace muster::platform::kubernetes
