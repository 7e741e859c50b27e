// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Certificate revocation lists.
#include "openssl.hpp"
#include <muster/error.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace muster::tls {

/// OpenSSL's own check refuses every peer once a list is missing or overdue, which would stop a cluster.
/// Here a list only refuses what it names. Immutable; any thread.
class RevocationLists {
public:
    /// Lists in PEM form, or one in DER. Errors: malformed, too_large.
    static result<RevocationLists> parse(const std::string& subject, std::string_view bytes);

    bool has_list_of(X509* issuer) const;
    /// Names the first revoked certificate of a verified chain, which starts with the leaf.
    std::optional<std::string> objection(const STACK_OF(X509) * chain) const;

private:
    bool revokes(X509* certificate, X509* issuer) const;

    std::vector<Owned<X509_CRL, X509_CRL_free>> lists_;
};

} // namespace muster::tls
