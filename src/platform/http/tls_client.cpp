// SPDX-License-Identifier: Apache-2.0
#include "tls_client.hpp"

#include "tls/key_file.hpp"
#include "tls/openssl.hpp"
#include <array>
#include <fmt/format.h>
#include <openssl/err.h>
#include <utility>

namespace muster::platform::http {

result<std::shared_ptr<const Trust>> Trust::load(const TrustFiles& files, TrustSettingNames names) {
    const auto bad = [](const std::string& file, const char* advice) {
        return Error{Errc::invalid_argument, fmt::format("'{}'", file), advice + tls::take_errors(), {}};
    };
    const tls::ErrorScope errors;
    Trust trust{{SSL_CTX_new(TLS_client_method()), SSL_CTX_free}, std::move(names)};
    SSL_CTX* const context = trust.context.get();
    if (context == nullptr || SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION) != 1)
        return Error{Errc::not_supported, "OpenSSL", tls::take_errors(), {}};
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);
    SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION);
    // An intermediate CA is a trust anchor, as it is for nodes.
    X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
    if (files.authorities.empty())
        SSL_CTX_set_default_verify_paths(context);
    else if (SSL_CTX_load_verify_file(context, files.authorities.c_str()) != 1)
        return bad(files.authorities, "cannot read CA certificates in PEM form: ");
    if (!files.certificate.empty()) {
        const std::string& key = files.key.empty() ? files.certificate : files.key;
        if (SSL_CTX_use_certificate_chain_file(context, files.certificate.c_str()) != 1)
            return bad(files.certificate, "cannot read a certificate in PEM form: ");
        if (files.is_interactive) {
            if (SSL_CTX_use_PrivateKey_file(context, key.c_str(), SSL_FILETYPE_PEM) != 1)
                return bad(key, "cannot read the certificate's private key in PEM form: ");
        } else if (const auto read = tls::read_key(key)) {
            SSL_CTX_use_PrivateKey(context, read->get()); // the next check reports a failure
        } else {
            return read.error();
        }
        if (SSL_CTX_check_private_key(context) != 1)
            return bad(key, "it is not the certificate's private key: ");
    }
    return std::make_shared<const Trust>(std::move(trust));
}

void free_thread_state() noexcept { OPENSSL_thread_stop(); }

void TlsClient::Free::operator()(ssl_st* ssl) const noexcept { SSL_free(ssl); }

result<TlsClient> TlsClient::create(std::shared_ptr<const Trust> trust, std::string host) {
    const tls::ErrorScope errors;
    TlsClient client;
    client.trust_ = std::move(trust);
    client.host_ = std::move(host);
    client.ssl_.reset(SSL_new(client.trust_->context.get()));
    tls::OwnedBio input{BIO_new(BIO_s_mem())};
    tls::OwnedBio output{BIO_new(BIO_s_mem())};
    SSL* const ssl = client.ssl_.get();
    if (ssl == nullptr || !input || !output) return Error{Errc::no_memory, {}, tls::take_errors(), {}};
    SSL_set_bio(ssl, input.release(), output.release());
    SSL_set_connect_state(ssl);
    SSL_set_hostflags(ssl, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    const bool is_literal = X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), client.host_.c_str()) == 1;
    // Neither certificates nor the server name extension have a final dot (RFC 6066, 3).
    if (client.host_.size() > 1 && client.host_.back() == '.') client.host_.pop_back();
    char* const name = client.host_.data();
    // The macro SSL_set_tlsext_host_name expands to this SSL_ctrl call, but with an old-style cast.
    if (!is_literal && (SSL_set1_host(ssl, name) != 1 ||
                        SSL_ctrl(ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, name) != 1))
        return Error{Errc::invalid_argument, {}, "the host name is unusable: " + tls::take_errors(), {}};
    return client;
}

result<void> TlsClient::feed(std::string_view bytes) {
    std::size_t written = 0;
    if (BIO_write_ex(SSL_get_rbio(ssl_.get()), bytes.data(), bytes.size(), &written) != 1)
        return Error{Errc::no_memory, {}, tls::take_errors(), {}};
    return {};
}

std::string TlsClient::take_output() {
    BIO* const output = SSL_get_wbio(ssl_.get());
    std::string bytes(BIO_ctrl_pending(output), '\0');
    std::size_t count = 0;
    if (!bytes.empty()) BIO_read_ex(output, bytes.data(), bytes.size(), &count);
    bytes.resize(count);
    return bytes;
}

result<bool> TlsClient::shake_hands() {
    tls::forget_errors();
    const int done = SSL_do_handshake(ssl_.get());
    if (done == 1) return true;
    if (SSL_get_error(ssl_.get(), done) == SSL_ERROR_WANT_READ) return false;
    return failure();
}

result<void> TlsClient::encrypt(std::string_view text) {
    tls::forget_errors();
    std::size_t written = 0;
    if (SSL_write_ex(ssl_.get(), text.data(), text.size(), &written) != 1) return failure();
    return {};
}

result<std::string> TlsClient::decrypt() {
    tls::forget_errors();
    std::string text;
    std::array<char, 16 * 1024> record{};
    std::size_t count = 0;
    while (SSL_read_ex(ssl_.get(), record.data(), record.size(), &count) == 1)
        text.append(record.data(), count);
    const int why = SSL_get_error(ssl_.get(), 0);
    closed_ = why == SSL_ERROR_ZERO_RETURN;
    if (!closed_ && why != SSL_ERROR_WANT_READ) return failure();
    return text;
}

Error TlsClient::failure() const {
    const auto refusal = [](std::string why) { return Error{Errc::mismatch, {}, std::move(why), {}}; };
    const long verdict = SSL_get_verify_result(ssl_.get());
    const int reason = ERR_GET_REASON(ERR_peek_error());
    const std::string detail = tls::take_errors();
    const TrustSettingNames& names = trust_->names;
    if (verdict == X509_V_ERR_HOSTNAME_MISMATCH || verdict == X509_V_ERR_IP_ADDRESS_MISMATCH)
        return refusal(fmt::format("its certificate is not for {}", host_));
    if (verdict == X509_V_ERR_CERT_HAS_EXPIRED || verdict == X509_V_ERR_CERT_NOT_YET_VALID)
        return refusal(
            fmt::format("{}: renew it, or set this machine's clock", X509_verify_cert_error_string(verdict)));
    if (verdict != X509_V_OK)
        return refusal(fmt::format("its certificate is not trusted ({}): name its CA with {}",
                                   X509_verify_cert_error_string(verdict), names.authorities));
    if (reason == SSL_R_WRONG_VERSION_NUMBER || reason == SSL_R_HTTP_REQUEST)
        return refusal("it does not speak TLS: write http://");
    const bool wants_certificate =
        reason == SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED || reason == SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE ||
        reason == SSL_R_SSLV3_ALERT_BAD_CERTIFICATE || reason == SSL_R_TLSV1_ALERT_UNKNOWN_CA;
    if (wants_certificate && !names.certificate.empty())
        return refusal(fmt::format("it refuses this client and may require a certificate: check {} ({})",
                                   names.certificate, detail));
    return Error{Errc::malformed, {}, "TLS: " + detail, {}};
}

} // namespace muster::platform::http
