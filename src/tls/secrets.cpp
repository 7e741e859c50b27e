// SPDX-License-Identifier: Apache-2.0
// Shared secrets: TLS 1.3's external pre-shared keys.
#include "credentials_impl.hpp"

#include "secret_encoding.hpp"
#include "secret_file.hpp"
#include "session.hpp"
#include <algorithm>
#include <cstring>
#include <fmt/format.h>
#include <new>
#include <openssl/rand.h>

namespace muster::tls {
namespace {

constexpr std::size_t secrets_max = 16;
constexpr std::size_t id_bytes_max = 64;

/// A secret is good for suites of one hash only, and a suite of another makes OpenSSL ignore it without a
/// word. So there is one suite.
constexpr unsigned char suite[] = {0x13, 0x01}; // TLS_AES_128_GCM_SHA256

bool is_id(std::string_view id) noexcept {
    return !id.empty() && id.size() <= id_bytes_max &&
           std::ranges::all_of(id, [](char c) { return c > ' ' && c < 0x7f; });
}

OwnedSession session_of(SSL* ssl, std::span<const std::byte> key) noexcept {
    OwnedSession session{SSL_SESSION_new()};
    const SSL_CIPHER* const cipher = SSL_CIPHER_find(ssl, suite);
    if (!session || cipher == nullptr ||
        SSL_SESSION_set1_master_key(session.get(), reinterpret_cast<const unsigned char*>(key.data()),
                                    key.size()) != 1 ||
        SSL_SESSION_set_cipher(session.get(), cipher) != 1 ||
        SSL_SESSION_set_protocol_version(session.get(), TLS1_3_VERSION) != 1 ||
        // As new_context() says it, or the client refuses its own secret.
        SSL_SESSION_set1_id_context(session.get(),
                                    reinterpret_cast<const unsigned char*>(protocol_name.data()),
                                    static_cast<unsigned int>(protocol_name.size())) != 1)
        return nullptr;
    return session;
}

const Credentials::Impl* impl_of(const SSL* ssl) noexcept {
    return static_cast<const Credentials::Impl*>(SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl)));
}

/// The client's side: the first secret.
int say_secret(SSL* ssl, const EVP_MD* digest, const unsigned char** id, std::size_t* id_size,
               SSL_SESSION** out) {
    const Credentials::Impl* const impl = impl_of(ssl);
    const Credentials::Impl::Secret& secret = impl->ids.front();
    OwnedSession session = session_of(ssl, impl->key_of(secret));
    if (!session) return 0;
    // After a HelloRetryRequest the suite is chosen. OpenSSL has several objects for one digest.
    if (digest != nullptr && EVP_MD_get_type(digest) != NID_sha256) return 0;
    *id = reinterpret_cast<const unsigned char*>(secret.id.data());
    *id_size = secret.id.size();
    *out = session.release();
    return 1;
}

/// The server's side. Who says an id that nobody has is refused as one with a wrong secret is: by a key that
/// nobody knows.
int find_secret(SSL* ssl, const unsigned char* id, std::size_t id_size, SSL_SESSION** out) {
    const Credentials::Impl* const impl = impl_of(ssl);
    const std::string_view said{reinterpret_cast<const char*>(id), id_size};
    const auto found = std::ranges::find(impl->ids, said, &Credentials::Impl::Secret::id);
    if (auto* const owner = static_cast<Session*>(SSL_get_app_data(ssl)))
        owner->set_secret(static_cast<std::size_t>(found - impl->ids.begin()));
    std::byte unknown[secret_bytes_min];
    if (RAND_priv_bytes(reinterpret_cast<unsigned char*>(unknown), sizeof(unknown)) != 1) return 0;
    OwnedSession session = session_of(ssl, found != impl->ids.end() ? impl->key_of(*found) : unknown);
    if (!session) return 0;
    *out = session.release();
    return 1;
}

} // namespace

result<void> read_secrets(const std::string& subject, std::string_view text, Credentials::Impl& out) {
    const auto wrong = [&subject](std::size_t line, const std::string& why) {
        return Error{Errc::malformed, fmt::format("{}, line {}", subject, line), why, {}};
    };
    const auto lines = secret_lines(subject, text);
    if (!lines) return lines.error();
    out.secrets = SecretMemory{secrets_max * secret_bytes_max};
    std::size_t used = 0;
    for (const auto& [line, content] : *lines) {
        if (out.ids.size() == secrets_max)
            return wrong(line, fmt::format("at most {} secrets are allowed", secrets_max));
        const std::size_t blank = content.find_first_of(" \t");
        const std::string_view id = content.substr(0, blank);
        const std::string_view digits = blank == std::string_view::npos
                                            ? std::string_view{}
                                            : content.substr(content.find_first_not_of(" \t", blank));
        // What is before the blank may be a secret whose id was forgotten: it is not shown.
        if (!is_id(id) || digits.empty())
            return wrong(line, "write a printable ASCII id, a space, and the secret in hexadecimal or "
                               "base64, all on one line: "
                               "echo \"1 $(openssl rand -hex 32)\"");
        if (std::ranges::find(out.ids, id, &Credentials::Impl::Secret::id) != out.ids.end())
            return wrong(line, "duplicate secret id");
        const auto size = decode_secret(digits, out.secrets.bytes().subspan(used).first<secret_bytes_max>());
        if (!size) return wrong(line, size.error().advice);
        out.ids.push_back({std::string{id}, used, *size});
        used += *size;
    }
    if (out.ids.empty()) return Error{Errc::malformed, subject, "the file contains no secret", {}};
    return {};
}

result<void> use_secrets(SSL_CTX& context, const Credentials::Impl& impl) {
    // The callbacks only read it.
    if (SSL_CTX_set_app_data(&context, const_cast<Credentials::Impl*>(&impl)) != 1)
        return Error{Errc::no_memory, "OpenSSL", take_errors(), {}};
    SSL_CTX_set_psk_use_session_callback(&context, say_secret);
    SSL_CTX_set_psk_find_session_callback(&context, find_secret);
    // There is no authority, so whoever answers with a certificate in place of the secret is refused.
    SSL_CTX_set_verify(&context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
    return {};
}

/// The suites stay: the one for secrets is the first.
void use_secrets(SSL& connection, const Credentials::Impl& impl) {
    SSL_set_SSL_CTX(&connection, impl.context.get());
    SSL_set_psk_find_session_callback(&connection, find_secret);
    SSL_set_verify(&connection, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
}

} // namespace muster::tls
