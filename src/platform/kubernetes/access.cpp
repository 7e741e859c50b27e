// SPDX-License-Identifier: Apache-2.0
#include "access.hpp"

#include "base/text_file.hpp"
#include "platform/support/file_reader.hpp"
#include "platform/support/text.hpp"
#include <algorithm>
#include <cstdlib>
#include <fmt/format.h>
#include <utility>

namespace muster::platform::kubernetes {
namespace {

std::string or_service_account_file(const std::string& path, const char* name) {
    return path.empty() ? fmt::format("/var/run/secrets/kubernetes.io/serviceaccount/{}", name) : path;
}

result<http::Url> api_url_of(const KubernetesOptions& options) {
    const std::string& given = options.api_url;
    // A URL without a scheme must not send the token in clear text.
    if (!given.empty())
        return http::Url::parse(given.find("://") == std::string::npos ? "https://" + given : given);
    const char* const host = std::getenv("KUBERNETES_SERVICE_HOST");
    const char* const port = std::getenv("KUBERNETES_SERVICE_PORT");
    if (host == nullptr || port == nullptr)
        return Error{Errc::invalid_argument,
                     "the Kubernetes API server",
                     "KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not set: outside a pod, set "
                     "--kubernetes-api-url",
                     {}};
    const bool is_v6 = std::string_view{host}.find(':') != std::string_view::npos;
    return http::Url::parse(is_v6 ? fmt::format("https://[{}]:{}", host, port)
                                  : fmt::format("https://{}:{}", host, port));
}

result<std::string> namespace_of(const KubernetesOptions& options) {
    std::string name = options.namespace_name;
    if (name.empty()) {
        const auto content = read_text_file("Kubernetes namespace file",
                                            or_service_account_file({}, "namespace"), 256, FileKind::Regular);
        if (!content) {
            Error error = content.error();
            error.advice = "outside a pod, set --kubernetes-namespace";
            return error;
        }
        name = without_trailing_newlines(*content);
    }
    const auto is_allowed = [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-';
    };
    if (name.empty() || name.size() > 63 || !std::ranges::all_of(name, is_allowed))
        return Error{Errc::invalid_argument,
                     fmt::format("Kubernetes namespace '{}'", printable(name, 80)),
                     "use 1 to 63 lower-case letters, digits and hyphens",
                     {}};
    return name;
}

} // namespace

result<Access> Access::load(const KubernetesOptions& options) {
    auto url = api_url_of(options);
    if (!url) return url.error();
    auto name = namespace_of(options);
    if (!name) return name.error();
    Access access{
        {std::move(*url), nullptr}, or_service_account_file(options.token_file, "token"), std::move(*name)};
    if (const auto token =
            read_text_file("Kubernetes token file", access.token_file, token_bytes_max, FileKind::Regular);
        !token)
        return token.error();
    if (access.server.url.tls) {
        auto trust = http::Trust::load({or_service_account_file(options.ca_file, "ca.crt"), {}, {}},
                                       {"--kubernetes-ca-file", {}});
        if (!trust) return trust.error();
        access.server.trust = std::move(*trust);
    }
    return access;
}

} // namespace muster::platform::kubernetes
