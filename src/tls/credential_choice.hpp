// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Finds credentials that both ends have, while they keep previous ones (wire.md, Previous credentials).
///
/// OpenSSL offers one external secret per ClientHello, and two secrets or CAs may share their name. So the
/// client tries its credentials on one connection, newest first, and the server matches each ClientHello
/// against all of its own. If nothing fits, the last attempt uses the newest, so that errors are about those.
///
/// The choice grants nothing: an ordinary handshake with the chosen credentials authenticates the peer.
#include <array>
#include <cstddef>
#include <memory>
#include <muster/tls/credentials.hpp>
#include <span>
#include <utility>
#include <vector>

namespace muster::tls {

using CredentialList = std::vector<std::shared_ptr<const Credentials>>;
/// Of a CA's subject and public key.
using CaFingerprint = std::array<unsigned char, 8>;

/// A further reload ends the grace of the oldest early.
inline constexpr std::size_t previous_credentials_max = 3;

/// Whether both have the same secrets, or the same issuers and trusted CAs.
bool have_same_trust(const Credentials& a, const Credentials& b);

/// The client's side.
class CredentialOffers {
public:
    /// Ignores those of `previous` that are of another kind.
    CredentialOffers(const std::shared_ptr<const Credentials>& newest, const CredentialList& previous);

    /// The ClientHello extension of the present attempt.
    std::span<const unsigned char> extension() const noexcept { return extension_; }
    /// Begins the next attempt. Null after the last.
    std::shared_ptr<const Credentials> next();

private:
    void encode();

    CredentialList attempts_;
    std::size_t attempt_ = 0;
    std::vector<unsigned char> extension_;
};

/// The server's side.
class CredentialChoice {
public:
    /// `held` has the newest of each kind first.
    explicit CredentialChoice(CredentialList held) noexcept : held_(std::move(held)) {}

    /// Reads the extension of a ClientHello, which may be empty or malformed. Returns whether to go on with
    /// `in_use`. A secret always goes on, because only OpenSSL can check it.
    bool accepts(std::span<const unsigned char> extension, const Credentials& in_use) noexcept;
    /// After a ClientHello has failed: what to read it again with. Null: nothing is left.
    std::shared_ptr<const Credentials> instead_of(const Credentials& failed);
    /// After that: whether to ask the client for its next attempt. True a bounded number of times.
    bool asks_for_next() noexcept;
    /// Null if it holds none of this kind.
    std::shared_ptr<const Credentials> newest(Credentials::Kind kind) const noexcept;

private:
    CredentialList held_;
    std::shared_ptr<const Credentials> fitting_; ///< the certificates for the latest ClientHello
    std::size_t secrets_failed_ = 0;             ///< for that ClientHello
    bool client_has_more_ = false;
    std::size_t asked_ = 0;
};

} // namespace muster::tls
