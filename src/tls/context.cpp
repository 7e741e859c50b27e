// SPDX-License-Identifier: Apache-2.0
#include "credentials_impl.hpp"

#include <algorithm>
#include <array>
#include <cstring>

namespace muster::tls {
namespace {

constexpr std::size_t protocols_bytes = protocol_name.size() + 1;

/// ALPN's list with the one name.
std::array<unsigned char, protocols_bytes> protocols() noexcept {
    std::array<unsigned char, protocols_bytes> list{};
    list[0] = static_cast<unsigned char>(protocol_name.size());
    std::memcpy(list.data() + 1, protocol_name.data(), protocol_name.size());
    return list;
}

int choose_protocol(SSL* /*ssl*/, const unsigned char** out, unsigned char* out_size,
                    const unsigned char* offered, unsigned int offered_size, void* /*argument*/) {
    for (unsigned int at = 0; at < offered_size; at += 1U + offered[at]) {
        const unsigned int size = offered[at];
        if (size > offered_size - at - 1) break;
        if (std::string_view{reinterpret_cast<const char*>(offered + at + 1), size} != protocol_name)
            continue;
        *out = offered + at + 1;
        *out_size = static_cast<unsigned char>(size);
        return SSL_TLSEXT_ERR_OK;
    }
    return SSL_TLSEXT_ERR_ALERT_FATAL;
}

/// A client that only speaks something else finds that out by itself.
int choose_http(SSL* /*ssl*/, const unsigned char** out, unsigned char* out_size,
                const unsigned char* offered, unsigned int offered_size, void* /*argument*/) {
    static constexpr unsigned char list[] = "\x08http/1.1";
    unsigned char* chosen = nullptr;
    const int found = SSL_select_next_proto(&chosen, out_size, list, sizeof list - 1, offered, offered_size);
    *out = chosen;
    return found == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

/// Of a whole handshake message; a chain of certificates has to fit.
constexpr long certificates_bytes_max = 32 * 1024;
constexpr int chain_length_max = 6;

/// Without an option that would keep something beyond a connection, or let a peer ask for work again and
/// again.
void restrict_context(SSL_CTX* context) noexcept {
    SSL_CTX_set_security_level(context, 2);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_options(context, SSL_OP_NO_TICKET | SSL_OP_NO_COMPRESSION | SSL_OP_NO_RENEGOTIATION |
                                     SSL_OP_CIPHER_SERVER_PREFERENCE);
    // An idle connection keeps no buffers.
    SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_max_cert_list(context, certificates_bytes_max);
    SSL_CTX_set_verify_depth(context, chain_length_max);
}

/// Generates a key, because a provider may list an algorithm and still refuse it.
bool has_x25519() noexcept {
    const ErrorScope errors;
    return OwnedKey{EVP_PKEY_Q_keygen(nullptr, nullptr, "X25519")} != nullptr;
}

} // namespace

result<OwnedContext> new_context(const char* ciphers) {
    OwnedContext context{SSL_CTX_new(TLS_method())};
    const auto list = protocols();
    constexpr std::string_view session_context = protocol_name;
    SSL_CTX* const c = context.get();
    const bool made =
        c != nullptr && SSL_CTX_set_min_proto_version(c, TLS1_3_VERSION) == 1 &&
        SSL_CTX_set_max_proto_version(c, TLS1_3_VERSION) == 1 && SSL_CTX_set_ciphersuites(c, ciphers) == 1 &&
        SSL_CTX_set_num_tickets(c, 0) == 1 && SSL_CTX_set_max_early_data(c, 0) == 1 &&
        SSL_CTX_set_recv_max_early_data(c, 0) == 1 &&
        SSL_CTX_set_alpn_protos(c, list.data(), static_cast<unsigned int>(list.size())) == 0 &&
        SSL_CTX_add_custom_ext(c, knock_extension, SSL_EXT_CLIENT_HELLO, add_knock, nullptr, nullptr, nullptr,
                               nullptr) == 1 &&
        SSL_CTX_add_custom_ext(c, offer_extension, SSL_EXT_CLIENT_HELLO, add_offer, nullptr, nullptr, nullptr,
                               nullptr) == 1 &&
        // Without one a server that asks for certificates refuses every secret.
        SSL_CTX_set_session_id_context(c, reinterpret_cast<const unsigned char*>(session_context.data()),
                                       static_cast<unsigned int>(session_context.size())) == 1;
    if (!made) return unavailable("TLS 1.3 with the required options");
    // FIPS mode has no X25519. Every node accepts P-256.
    if (SSL_CTX_set1_groups_list(c, has_x25519() ? "X25519:P-256" : "P-256") != 1)
        return unavailable("key exchange with X25519 or P-256");
    restrict_context(c);
    // OpenSSL would look for this node's own chain anew in each handshake, and check its signatures.
    SSL_CTX_set_mode(c, SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_set_alpn_select_cb(c, choose_protocol, nullptr);
    SSL_CTX_set_client_hello_cb(c, choose_credentials, nullptr);
    forget_errors();
    return context;
}

result<OwnedContext> new_https_context() {
    OwnedContext context{SSL_CTX_new(TLS_server_method())};
    constexpr const char* suites_of_1_2 = "ECDHE+AESGCM:ECDHE+CHACHA20";
    constexpr std::string_view session_context = "muster/https";
    SSL_CTX* const c = context.get();
    const bool made =
        c != nullptr && SSL_CTX_set_min_proto_version(c, TLS1_2_VERSION) == 1 &&
        SSL_CTX_set_cipher_list(c, suites_of_1_2) == 1 && SSL_CTX_set_num_tickets(c, 0) == 1 &&
        SSL_CTX_set_session_id_context(c, reinterpret_cast<const unsigned char*>(session_context.data()),
                                       static_cast<unsigned int>(session_context.size())) == 1;
    if (!made) return unavailable("TLS 1.2");
    restrict_context(c);
    SSL_CTX_set_alpn_select_cb(c, choose_http, nullptr);
    forget_errors();
    return context;
}

} // namespace muster::tls
