// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What Credentials hold: a context of OpenSSL, and the secrets.
#include "credential_choice.hpp"
#include "openssl.hpp"
#include "revocation.hpp"
#include "secret_memory.hpp"
#include "succession.hpp"
#include <array>
#include <muster/tls/credentials.hpp>
#include <muster/tls/renewal.hpp>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace muster::tls {

/// Both ends have to speak it (ALPN).
inline constexpr std::string_view protocol_name = "muster/1";

struct Credentials::Impl {
    struct Secret {
        std::string id;
        std::size_t offset = 0; ///< in `secrets`
        std::size_t size = 0;
    };

    std::span<const std::byte> key_of(const Secret& secret) const noexcept {
        return secrets.bytes().subspan(secret.offset, secret.size);
    }

    struct Validity {
        WallTime from;
        WallTime until;
    };

    static std::shared_ptr<const Credentials> seal(std::unique_ptr<Impl> impl);
    /// The files that it was loaded from.
    std::vector<std::string> paths() const;
    void add_to_digest(std::string_view content);

    Kind kind = Kind::Certificates;
    OwnedContext context;
    CertificateFiles files;
    TrustOptions trust;
    std::string secrets_file;
    std::array<unsigned char, 32> digest{}; ///< of all that was read
    mutable Succession succession;
    RevocationLists revoked;
    std::optional<WallTime> expires_at; ///< the earliest end in the chain, CAs included
    std::vector<Validity> chain;        ///< of each certificate; this node's is the first
    std::vector<CaFingerprint> issuers; ///< of this node's certificate, up to the root; sorted
    std::vector<CaFingerprint> anchors; ///< the trusted CAs; sorted
    SecretMemory secrets;
    std::vector<Secret> ids; ///< the first is the one that a client says
};

/// Of the extension of TLS that carries a Knock: one of those for private use (RFC 8446, 11).
inline constexpr unsigned int knock_extension = 0xff4d;
/// Carries CredentialOffers::extension().
inline constexpr unsigned int offer_extension = 0xff4e;

/// Called for a client's first words: to add to them, and before anything is made of them (session.cpp).
int add_knock(SSL* ssl, unsigned int type, unsigned int context, const unsigned char** out,
              std::size_t* out_size, X509* certificate, std::size_t index, int* alert, void* argument);
int add_offer(SSL* ssl, unsigned int type, unsigned int context, const unsigned char** out,
              std::size_t* out_size, X509* certificate, std::size_t index, int* alert, void* argument);
int choose_credentials(SSL* ssl, int* alert, void* argument);

/// A context for TLS 1.3 alone, without anything that outlives a connection: no tickets, no resumption, no
/// early data. Errors: not_supported.
result<OwnedContext> new_context(const char* ciphers);

/// A context for servers that speak HTTP/1.1 over TLS 1.2 or 1.3. Errors: not_supported.
result<OwnedContext> new_https_context();

/// Verifies a peer's chain against the CAs and revocation lists of `impl`, without regard to time. `between`
/// may be null. Returns the reason for a refusal.
std::optional<std::string> chain_objection(const Credentials::Impl& impl, X509* certificate,
                                           STACK_OF(X509) * between, int purpose);

/// Errors: malformed.
result<Credentials::Impl::Validity> validity_of(const X509& certificate);

/// Reads lines "ID SECRET" into `out`. Errors: malformed; they name the line and never show a secret.
result<void> read_secrets(const std::string& subject, std::string_view text, Credentials::Impl& out);
/// Lets connections of the context use these secrets, and nothing else. `impl` outlives it.
result<void> use_secrets(SSL_CTX& context, const Credentials::Impl& impl);
/// Makes a server's connection one of `impl`, whose certificates and their authorities it forgets. To be
/// called in choose_credentials() only.
void use_secrets(SSL& connection, const Credentials::Impl& impl);

} // namespace muster::tls
