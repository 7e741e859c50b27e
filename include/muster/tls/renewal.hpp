// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Replaces the credentials of running nodes and management servers (src/doc/operations/security.md).
///
/// `in_use` below is the object that was given to TlsOptions or ManagementOptions. It stays the handle for
/// all later renewals. Every function may be called on any thread.
#include <memory>
#include <muster/error.hpp>
#include <muster/time.hpp>
#include <muster/tls/credentials.hpp>
#include <string>

namespace muster::tls {

/// Which certificates of the trusted CAs are accepted from peers.
struct TrustOptions {
    /// A file of certificate revocation lists (PEM, or one in DER). Empty: none. A CA needs no list, and a
    /// list still applies after its next update was due.
    std::string crl;
    /// A node certificate for *.example.org covers a.example.org, but not a.b.example.org.
    bool wildcards = false;
};

/// Credentials::load() with options. Errors: also mismatch, when no known CA signed any of the lists, or when
/// they revoke this node's own chain. Blocks while it reads.
result<std::shared_ptr<const Credentials>> load_certificates(const CertificateFiles& files,
                                                             const TrustOptions& trust);
/// Credentials::load_https() with options for client certificates. Errors: as load_certificates().
result<std::shared_ptr<const Credentials>> load_https(const CertificateFiles& files,
                                                      const TrustOptions& trust);

/// Makes all users of `in_use` continue with `next`. New connections use it at once. Open connections stay,
/// unless `next` does not trust their peer; TlsOptions::reload_grace postpones that. Returns whether the
/// contents differ from latest().
/// Errors, after which nothing has changed: invalid_argument (null, or another Kind), mismatch (not valid at
/// `now`, or a node's address is no longer covered).
result<bool> renew(const std::shared_ptr<const Credentials>& in_use, std::shared_ptr<const Credentials> next,
                   WallTime now);

/// Reads the files of latest() again and calls renew(). Blocks while it reads, so not for the Runtime's
/// thread. Errors: those of loading and of renew(); not_supported for Credentials::of_secrets().
result<bool> reload(const std::shared_ptr<const Credentials>& in_use, WallTime now);

/// What `in_use` was last renewed with; itself before that. Null for null.
std::shared_ptr<const Credentials> latest(const std::shared_ptr<const Credentials>& in_use);

} // namespace muster::tls
