// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a certificate lets a joiner be: the roles and the data center that its URIs have (protocol.md §16,
/// Encrypted links).
#include <muster/error.hpp>
#include <muster/transport/tcp.hpp>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace muster::transport {

class ClaimBounds {
public:
    /// `cluster_name`: of this node, and so of every joiner.
    ClaimBounds(const TlsOptions& options, std::string_view cluster_name);

    /// False: a joiner may claim anything.
    bool any() const noexcept { return !role_uri_.empty() || !data_center_uri_.empty(); }
    /// The first of `roles`, among them that of the data center as in a Join, for which none of `uris`
    /// stands. `uris` are sorted. Nothing: the certificate has them all.
    std::optional<std::string> objection(std::span<const std::string> roles,
                                         std::span<const std::string> uris) const;

private:
    std::string uri_for(std::string_view pattern, std::string_view role, std::string_view data_center) const;

    std::string role_uri_;
    std::string data_center_uri_;
    std::string cluster_name_;
    std::string cluster_hash_;
};

/// The first setting of `options` about names that cannot work.
result<void> validate_names(const TlsOptions& options);

/// `address` with its host as certificates spell it.
Address without_final_dot(Address address);

/// The URI that the certificate of the node at `address` needs. Empty: it needs the host instead.
std::string certificate_uri_of(const TlsOptions& options, const std::string& cluster_name,
                               const Address& address);

/// Why peers would refuse `own` as the credentials of the node at `address`.
std::optional<std::string> own_name_objection(const TlsOptions& options, const tls::Credentials& own,
                                              const Address& address);

} // namespace muster::transport
