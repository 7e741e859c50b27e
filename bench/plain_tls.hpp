// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The baseline of the encrypted benchmarks: OpenSSL on a blocking socket. Like nodes with a shared secret,
/// it uses TLS 1.3 with a pre-shared key, a key exchange by X25519, and AES-128-GCM.
#include <cstring>
#include <memory>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <span>

#include "options.hpp"

namespace muster::bench {

inline void require_tls(bool has_succeeded) {
    if (!has_succeeded) fail("OpenSSL", ERR_error_string(ERR_get_error(), nullptr));
}

using TlsContext = std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)>;

inline TlsContext make_tls_context() {
    static constexpr unsigned secret_bytes = 32;
    TlsContext context{SSL_CTX_new(TLS_method()), SSL_CTX_free};
    require_tls(context && SSL_CTX_set_min_proto_version(context.get(), TLS1_3_VERSION) == 1 &&
                SSL_CTX_set_ciphersuites(context.get(), "TLS_AES_128_GCM_SHA256") == 1 &&
                SSL_CTX_set1_groups_list(context.get(), "X25519") == 1 &&
                SSL_CTX_set_num_tickets(context.get(), 0) == 1);
    static constexpr auto find_secret = [](SSL*, const char*, unsigned char* secret, unsigned) {
        std::memset(secret, 7, secret_bytes);
        return secret_bytes;
    };
    SSL_CTX_set_psk_server_callback(context.get(), find_secret);
    SSL_CTX_set_psk_client_callback(
        context.get(), [](SSL* ssl, const char*, char* name, unsigned, unsigned char* secret, unsigned room) {
            std::memcpy(name, "bench", sizeof "bench");
            return find_secret(ssl, name, secret, room);
        });
    return context;
}

/// Completes the handshake when it is constructed. The caller closes the socket.
class TlsStream {
public:
    /// `side` is SSL_accept or SSL_connect.
    TlsStream(const TlsContext& context, int socket, int (*side)(SSL*))
        : ssl_(SSL_new(context.get()), SSL_free) {
        require_tls(ssl_ && SSL_set_fd(ssl_.get(), socket) == 1 && side(ssl_.get()) == 1);
    }

    /// Lets one system call write many records.
    void buffer_output(std::size_t bytes) {
        BIO* const output = BIO_new(BIO_f_buffer());
        require_tls(output != nullptr && BIO_set_write_buffer_size(output, static_cast<long>(bytes)) == 1);
        SSL_set0_wbio(ssl_.get(), BIO_push(output, BIO_new_socket(SSL_get_fd(ssl_.get()), BIO_NOCLOSE)));
    }

    void write(std::span<const char> bytes) {
        std::size_t written = 0;
        require_tls(SSL_write_ex(ssl_.get(), bytes.data(), bytes.size(), &written) == 1 &&
                    BIO_flush(SSL_get_wbio(ssl_.get())) == 1);
    }
    /// Returns 0 if the connection has ended.
    std::size_t read(std::span<char> room) {
        std::size_t size = 0;
        return SSL_read_ex(ssl_.get(), room.data(), room.size(), &size) == 1 ? size : 0;
    }

private:
    std::unique_ptr<SSL, decltype(&SSL_free)> ssl_;
};

} // namespace muster::bench
