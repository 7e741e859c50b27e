// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a node proves itself with to others: certificates, or a secret that all nodes share
/// (src/doc/security.md). Free of OpenSSL's headers.
#include <cstdint>
#include <memory>
#include <muster/error.hpp>
#include <muster/time.hpp>
#include <optional>
#include <string>
#include <string_view>

namespace muster::tls {

/// PEM files that belong together. They are read as one set; renewal.hpp reads them again.
struct CertificateFiles {
    std::string authorities; ///< the certificates of the CAs by which peers' certificates have to be issued
    std::string chain;       ///< this node's certificate, then those between it and its CA
    std::string key;         ///< of this node's certificate; not encrypted
};

/// One generation of credentials, which never changes. Any thread.
///
/// Private files (the key, the secrets) have to belong to this process's user and be closed to all others
/// (0600), or to root and be at most readable for a group (0640).
class Credentials {
public:
    enum class Kind : std::uint8_t {
        Certificates, ///< of nodes
        Secrets,      ///< of nodes
        Https,        ///< of a server for browsers, curl and the like
    };

    /// Errors, each with file and cause: not_found, permission_denied, invalid_argument (no regular file, or
    /// a private one that is open to others), too_large, malformed, mismatch (the key is of another
    /// certificate, or no authority has issued the chain), io (it changed while it was read), not_supported
    /// (an OpenSSL without TLS 1.3). Blocks while it reads.
    static result<std::shared_ptr<const Credentials>> load(const CertificateFiles& files);
    /// A file of at most 16 lines "ID SECRET", where SECRET is 32 to 64 bytes in hexadecimal or base64. A
    /// node presents the first and accepts all: so a new secret is added to all nodes behind the old one, and
    /// then put first. Errors: as load(), and malformed for a short or repeated one. Blocks while it reads.
    static result<std::shared_ptr<const Credentials>> load_secrets(const std::string& file);

    /// For the HTTP management. Clients speak TLS 1.2 or 1.3, and need a certificate only if
    /// `files.authorities` is not empty: then it has to be issued by one of these. Errors: as load(), but
    /// that nobody has to have issued the chain. Blocks while it reads.
    static result<std::shared_ptr<const Credentials>> load_https(const CertificateFiles& files);

    /// Secrets from a text, for programs that have it from elsewhere, and for simulation.
    static result<std::shared_ptr<const Credentials>> of_secrets(std::string_view text);

    ~Credentials();
    Credentials(const Credentials&) = delete;
    Credentials& operator=(const Credentials&) = delete;

    Kind kind() const noexcept;
    /// The earliest expiry in this node's chain, up to and including its CA. Nothing for secrets.
    std::optional<WallTime> expires_at() const noexcept;
    /// Errors: mismatch, when a certificate of this node's chain is not valid at `now`, with the file and
    /// both times: the certificate or the machine's clock is wrong.
    result<void> check_time(WallTime now) const;

    struct Impl; ///< for tls/ only
    const Impl& impl() const noexcept { return *impl_; }

private:
    static result<std::shared_ptr<const Credentials>> secrets_of(const std::string& file,
                                                                 std::string_view text);
    explicit Credentials(std::unique_ptr<const Impl> impl) noexcept;
    std::unique_ptr<const Impl> impl_;
};

} // namespace muster::tls
