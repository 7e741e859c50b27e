// SPDX-License-Identifier: Apache-2.0
#include <muster/management/options.hpp>

#include "base/setting_limits.hpp"
#include "net/loopback_address.hpp"
#include "tls/secret_file.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <muster/net/endpoint.hpp>
#include <muster/tls/credentials.hpp>

namespace muster::management {
namespace {

constexpr std::size_t tokens_max = 2;
constexpr std::size_t token_bytes_min = 16;
constexpr std::size_t token_bytes_max = 1024;

Error setting(std::string_view name, std::string advice) {
    return Error{Errc::invalid_argument, fmt::format("setting management.{}", name), std::move(advice), {}};
}

bool is_path(std::string_view path) noexcept {
    const auto is_letter = [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
               c == '_' || c == '/';
    };
    return path.empty() ||
           (path.starts_with('/') && !path.ends_with('/') && std::ranges::all_of(path, is_letter));
}

result<void> validate_token(std::string_view name, const std::vector<std::string>& tokens) {
    if (tokens.size() > tokens_max) return setting(name, "use at most two: the old one and the new one");
    for (const std::string& token : tokens) {
        if (token.size() < token_bytes_min || token.size() > token_bytes_max)
            return setting(name, fmt::format("use {} to {} characters", token_bytes_min, token_bytes_max));
        if (!std::ranges::all_of(token, [](char c) { return c > ' ' && c < 0x7f; }))
            return setting(name, "use visible ASCII characters without spaces");
    }
    return {};
}

result<void> validate_address(const ManagementOptions& o) {
    if ((o.probes_only || !o.probe_host.empty()) && !net::Endpoint::parse(o.probe_host, o.probe_port))
        return setting("probe-host", "use an IP address, or 0.0.0.0 for all interfaces");
    if (o.probes_only) return {};
    const auto endpoint = net::Endpoint::parse(o.host, o.port);
    if (!endpoint) return setting("host", "use an IP address, or 127.0.0.1 for local access only");
    if (net::is_loopback_address(*endpoint)) return {};
    if (o.access.tokens.read.empty())
        return setting("read-token-file",
                       "a read token is required because other machines can reach " + o.host);
    if (!o.tls && !o.decorate_connection && !o.cleartext)
        return setting("tls-cert", "a certificate is required, or tokens would be sent in cleartext. If the "
                                   "network encrypts traffic, set management.cleartext");
    return {};
}

} // namespace

result<void> Tokens::validate() const {
    if (auto ok = validate_token("read-token-file", read); !ok) return ok;
    return validate_token("write-token-file", write);
}

result<std::vector<std::string>> Tokens::from_file(const std::string& path) { return tls::read_tokens(path); }

result<void> ManagementOptions::validate() const {
    if (tls && tls->kind() != tls::Credentials::Kind::Https)
        return setting("tls-cert", "load the certificate with tls::Credentials::load_https");
    if (auto ok = validate_address(*this); !ok) return ok;
    if (!is_path(base_path))
        return setting("base-path", "leave it empty or use /name with letters, digits, - and _");
    if (auto ok = access.tokens.validate(); !ok) return ok;
    if (access.writes && access.tokens.write.empty())
        return setting("writes",
                       "set management-write-token-file: every user of this machine can reach the port");
    const auto lacks_function = [](const HealthCheck& check) { return !check.run; };
    for (const auto& [name, checks] :
         {std::pair{"alive-checks", &alive_checks}, {"ready-checks", &ready_checks}})
        if (std::ranges::any_of(*checks, lacks_function))
            return setting(name, "every health check needs a function");
    if (access.wrong_tokens_max == 0) return setting("wrong-tokens-max", "use 1 or more");
    if (connections_max == 0 || connections_max > 65'536) return setting("connections-max", "use 1 to 65536");
    if (streams_max > connections_max) return setting("streams-max", "use at most connections-max");
    if (stream_bytes_max < 4096) return setting("stream-bytes-max", "use at least 4096");
    if (header_bytes_max < 1024 || header_bytes_max > 1024 * 1024)
        return setting("header-bytes-max", "use 1024 to 1048576");
    if (body_bytes_max > 16 * 1024 * 1024) return setting("body-bytes-max", "use at most 16777216");
    if (drain.count() < 0 || drain > setting_duration_max) return setting("drain", "use 0 to 8760 hours");
    for (const auto& [name, value] : {std::pair{"idle-timeout", idle_timeout},
                                      {"request-timeout", request_timeout},
                                      {"send-timeout", send_timeout},
                                      {"wrong-tokens-window", access.wrong_tokens_window}})
        if (value.count() <= 0 || value > setting_duration_max)
            return setting(name, "use more than 0 ms and at most 8760 hours");
    return {};
}

} // namespace muster::management
