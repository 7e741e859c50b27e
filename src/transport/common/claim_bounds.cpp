// SPDX-License-Identifier: Apache-2.0
#include "claim_bounds.hpp"

#include "base/byte_encoding.hpp"
#include "base/crash_role.hpp"
#include "base/failover_role.hpp"
#include "cluster/state/gossip_limits.hpp"
#include "tls/uri_pattern.hpp"
#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <muster/cluster/state/member.hpp>
#include <muster/tls/renewal.hpp>
#include <utility>

namespace muster {
namespace transport {
namespace {

constexpr std::string_view cluster = "{cluster}";
constexpr std::string_view cluster_hash = "{cluster-hash}";
constexpr std::string_view role_place = "{role}";
constexpr std::string_view data_center_place = "{dc}";

Error setting(std::string_view name, std::string advice) {
    return Error{Errc::invalid_argument, fmt::format("setting {}", name), std::move(advice), {}};
}

bool is_data_center(std::string_view role) noexcept { return role.starts_with(DC_ROLE_PREFIX); }

} // namespace

ClaimBounds::ClaimBounds(const TlsOptions& options, std::string_view cluster_name)
    : role_uri_(options.role_uri), data_center_uri_(options.data_center_uri), cluster_name_(cluster_name),
      cluster_hash_(tls::hash_of_cluster(cluster_name)) {}

std::string ClaimBounds::uri_for(std::string_view pattern, std::string_view role,
                                 std::string_view data_center) const {
    const std::array<tls::Placeholder, 4> places{{{cluster, cluster_name_},
                                                  {cluster_hash, cluster_hash_},
                                                  {role_place, percent_encoded(role)},
                                                  {data_center_place, percent_encoded(data_center)}}};
    return tls::filled(pattern, places);
}

std::optional<std::string> ClaimBounds::objection(std::span<const std::string> roles,
                                                  std::span<const std::string> uris) const {
    if (!any()) return std::nullopt;
    // Above these limits it is no member anyway, and there would be no end to looking.
    if (const auto fits = check_member_limits(roles, {}); !fits) return fits.error().message();
    const auto named = std::ranges::find_if(roles, is_data_center);
    const std::string data_center =
        named == roles.end() ? std::string{"default"} : named->substr(DC_ROLE_PREFIX.size());
    const auto lacks = [&](std::string_view pattern, std::string_view role) -> std::optional<std::string> {
        std::string uri = uri_for(pattern, role, data_center);
        if (std::ranges::binary_search(uris, uri)) return std::nullopt;
        return uri;
    };
    if (!data_center_uri_.empty())
        if (const auto uri = lacks(data_center_uri_, {}))
            return fmt::format("its certificate does not authorize data center \"{}\": it has no URI {}",
                               data_center, *uri);
    if (role_uri_.empty()) return std::nullopt;
    std::size_t count = 0;
    for (const std::string& role : roles) {
        if (is_data_center(role) || role == NON_VOTING_ROLE) continue; // that one only gives up rights
        if (role == muster::detail::failover_role) continue;           // likewise
        if (muster::detail::crash_after_in({&role, 1})) continue;      // likewise
        ++count;
        if (const auto uri = lacks(role_uri_, role))
            return fmt::format("its certificate does not authorize the role \"{}\": it has no URI {}", role,
                               *uri);
    }
    if (count == 0 && role_uri_.find(data_center_place) != std::string::npos)
        return fmt::format("it has no role, but its data center can be authorized only by a role URI ({})",
                           role_uri_);
    return std::nullopt;
}

Address without_final_dot(Address address) {
    if (address.host && address.host->ends_with('.')) address.host->pop_back();
    return address;
}

std::string certificate_uri_of(const TlsOptions& options, const std::string& cluster_name,
                               const Address& address) {
    if (options.certificate_uri.empty()) return {};
    const std::array<tls::Placeholder, 4> places{{{cluster, cluster_name},
                                                  {cluster_hash, tls::hash_of_cluster(cluster_name)},
                                                  {"{host}", address.host.value_or("")},
                                                  {"{port}", fmt::to_string(address.port.value_or(0))}}};
    return tls::filled(options.certificate_uri, places);
}

std::optional<std::string> own_name_objection(const TlsOptions& options, const tls::Credentials& own,
                                              const Address& address) {
    if (options.any_name) return std::nullopt;
    const std::string host = address.host.value_or("");
    if (!tls::missing_name(own, host, certificate_uri_of(options, address.system, address)))
        return std::nullopt;
    return tls::missing_name(own, host,
                             certificate_uri_of(options, address.system, without_final_dot(address)));
}

result<void> validate_names(const TlsOptions& o) {
    constexpr std::array<std::string_view, 4> of_node{cluster, cluster_hash, "{host}", "{port}"};
    constexpr std::array<std::string_view, 4> of_role{cluster, cluster_hash, data_center_place, role_place};
    constexpr std::array<std::string_view, 3> of_data_center{cluster, cluster_hash, data_center_place};
    const bool has_certificates =
        o.credentials->kind() == tls::Credentials::Kind::Certificates || o.also_takes;
    const bool says_certificate = o.credentials->kind() == tls::Credentials::Kind::Certificates;
    if (!o.certificate_uri.empty()) {
        if (!has_certificates)
            return setting("tls.certificate_uri",
                           "this setting requires certificates: secrets carry no names");
        if (auto ok = tls::check_pattern("tls.certificate_uri", o.certificate_uri, {}, of_node); !ok)
            return ok;
    }
    if (o.any_name && !has_certificates)
        return setting("tls.any_name", "this setting requires certificates: secrets carry no names");
    for (const auto& [name, pattern, needed, known] :
         {std::tuple{"tls.role_uri", &o.role_uri, role_place, std::span<const std::string_view>{of_role}},
          {"tls.data_center_uri", &o.data_center_uri, data_center_place, of_data_center}}) {
        if (pattern->empty()) continue;
        if (!says_certificate)
            return setting(
                name, "this setting requires the node to present a certificate: a secret carries no names");
        if (o.mode != Tls::Require)
            return setting(name,
                           "this setting requires tls = require: other modes accept unauthenticated peers");
        if (o.plain_on_same_host)
            return setting(name, "leave tls.plain_on_same_host off: such links have no certificates");
        if (auto ok = tls::check_pattern(name, *pattern, needed, known); !ok) return ok;
    }
    return {};
}

} // namespace transport

result<void> TlsOptions::may_claim(std::string_view cluster_name, std::span<const std::string> roles,
                                   std::string_view data_center) const {
    if (mode == Tls::Off || !credentials || (role_uri.empty() && data_center_uri.empty())) return {};
    const transport::ClaimBounds bounds{*this, cluster_name};
    std::vector<std::string> claimed{roles.begin(), roles.end()};
    claimed.push_back(dc_role(data_center));
    const auto why = bounds.objection(claimed, tls::uris_of(*tls::latest(credentials)));
    if (!why) return {};
    return Error{Errc::mismatch, "this node", *why + ". No member would admit this node", {}};
}

/// Neighbouring steps of a migration agree (security.md): a kind that one node says is a kind that all take.
std::map<std::string, std::string> TlsOptions::join_settings() const {
    std::map<std::string, std::string> settings;
    if (mode == Tls::Off || !credentials) return settings;
    const bool certificates = credentials->kind() == tls::Credentials::Kind::Certificates;
    settings.emplace(certificates ? "transport.tls.takes-certificates" : "transport.tls.takes-secrets",
                     "yes");
    if (!also_takes)
        settings.emplace(certificates ? "transport.tls.takes-secrets" : "transport.tls.takes-certificates",
                         "no");
    if (!role_uri.empty()) settings.emplace("transport.tls.role-uri", role_uri);
    if (!data_center_uri.empty()) settings.emplace("transport.tls.data-center-uri", data_center_uri);
    return settings;
}

} // namespace muster
