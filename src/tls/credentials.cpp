// SPDX-License-Identifier: Apache-2.0
#include <muster/tls/credentials.hpp>

#include "certificate_names.hpp"
#include "credentials_impl.hpp"
#include "files.hpp"
#include "key_file.hpp"
#include <algorithm>
#include <ctime>
#include <fmt/format.h>
#include <new>
#include <openssl/pem.h>
#include <utility>

namespace muster::tls {
namespace {

constexpr std::size_t authorities_bytes_max = 1024 * 1024;
constexpr std::size_t authorities_max = 256;
constexpr std::size_t chain_bytes_max = 64 * 1024;
constexpr std::size_t chain_certificates_max = 6;
constexpr std::size_t crl_bytes_max = 4 * 1024 * 1024;
constexpr std::size_t secrets_bytes_max = 64 * 1024;
/// The one that both sides have hardware for comes first.
constexpr const char* certificate_suites =
    "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";
constexpr const char* secret_suites = "TLS_AES_128_GCM_SHA256";

OwnedBio bio_of(const SecretMemory& content) {
    return OwnedBio{BIO_new_mem_buf(content.bytes().data(), static_cast<int>(content.size()))};
}

std::string subject_of(const char* what, const std::string& path) { return fmt::format("{} {}", what, path); }

/// Every certificate of a PEM file, in its order.
result<std::vector<OwnedCertificate>> certificates_of(const char* what, const std::string& path,
                                                      std::size_t bytes_max, std::size_t count_max,
                                                      Credentials::Impl& impl) {
    auto content = read_file(what, path, Readers::Anybody, bytes_max);
    if (!content) return content.error();
    impl.add_to_digest(content->text());
    const std::string subject = subject_of(what, path);
    const OwnedBio bio = bio_of(*content);
    if (!bio) return Error{Errc::no_memory, subject, take_errors(), {}};
    std::vector<OwnedCertificate> certificates;
    for (;;) {
        OwnedCertificate certificate{PEM_read_bio_X509(bio.get(), nullptr, nullptr, nullptr)};
        if (!certificate) break;
        if (certificates.size() == count_max)
            return Error{
                Errc::too_large, subject, fmt::format("at most {} certificates are allowed", count_max), {}};
        certificates.push_back(std::move(certificate));
    }
    if (auto ok = check_pem_end(subject, content->text()); !ok) return ok.error();
    if (certificates.empty())
        return Error{Errc::malformed, subject, "the file contains no PEM certificate", {}};
    return certificates;
}

result<WallTime> time_of(const ASN1_TIME* time) {
    std::tm broken{};
    if (time == nullptr || ASN1_TIME_to_tm(time, &broken) != 1)
        return Error{Errc::malformed,
                     "certificate",
                     "the certificate's validity period cannot be read: " + take_errors(),
                     {}};
    return WallTime{static_cast<std::int64_t>(::timegm(&broken)) * 1000};
}

/// Says the certificates between this node's and its authority, which are among the authorities when they are
/// not in the chain's file. A peer has the authority itself.
bool say_between(SSL_CTX* context, X509_STORE_CTX* check) {
    const STACK_OF(X509)* const chain = X509_STORE_CTX_get0_chain(check);
    for (int i = 1; i < sk_X509_num(chain); ++i) {
        X509* const certificate = sk_X509_value(chain, i);
        if (X509_self_signed(certificate, 0) != 1 && SSL_CTX_add1_chain_cert(context, certificate) != 1)
            return false;
    }
    return true;
}

/// The time of day is checked elsewhere. The result holds the chain, or an error other than X509_V_OK.
OwnedCheck verified(SSL_CTX* context, X509* certificate, STACK_OF(X509) * between, int purpose,
                    unsigned long flags) {
    OwnedCheck check{X509_STORE_CTX_new()};
    if (!check ||
        X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(context), certificate, between) != 1 ||
        X509_STORE_CTX_set_purpose(check.get(), purpose) != 1)
        throw std::bad_alloc();
    X509_STORE_CTX_set_flags(check.get(), X509_V_FLAG_NO_CHECK_TIME | flags);
    if (X509_verify_cert(check.get()) != 1 && X509_STORE_CTX_get_error(check.get()) == X509_V_OK)
        X509_STORE_CTX_set_error(check.get(), X509_V_ERR_UNSPECIFIED);
    return check;
}

/// A renewed CA certificate with the same key may be in the file beside its predecessor: the later one
/// counts.
result<WallTime> end_of(X509* certificate, const std::vector<OwnedCertificate>& authorities) {
    auto end = time_of(X509_get0_notAfter(certificate));
    for (const OwnedCertificate& other : authorities) {
        if (!end || X509_subject_name_cmp(certificate, other.get()) != 0 ||
            EVP_PKEY_eq(X509_get0_pubkey(certificate), X509_get0_pubkey(other.get())) != 1)
            continue;
        const auto later = time_of(X509_get0_notAfter(other.get()));
        if (later) end = std::max(*end, *later);
    }
    return end;
}

/// A CA that is renewed with its key keeps its fingerprint, as it keeps its certificates.
void add_fingerprint(std::vector<CaFingerprint>& sorted, const X509* authority) {
    std::array<unsigned char, EVP_MAX_MD_SIZE> name{};
    std::array<unsigned char, EVP_MAX_MD_SIZE> key{};
    if (X509_NAME_digest(X509_get_subject_name(authority), EVP_sha256(), name.data(), nullptr) != 1 ||
        X509_pubkey_digest(authority, EVP_sha256(), key.data(), nullptr) != 1)
        throw std::bad_alloc();
    CaFingerprint fingerprint{};
    for (std::size_t i = 0; i < fingerprint.size(); ++i)
        fingerprint[i] = static_cast<unsigned char>(name[i] ^ key[i]);
    sorted.insert(std::ranges::upper_bound(sorted, fingerprint), fingerprint);
}

/// Verifies this node's own chain as its peers will, which have the same CAs.
result<void> check_chain(Credentials::Impl& impl, X509* certificate, STACK_OF(X509) * between,
                         const std::vector<OwnedCertificate>& authorities) {
    SSL_CTX* const context = impl.context.get();
    const std::string subject = subject_of("certificate", impl.files.chain);
    OwnedCheck check;
    for (const int purpose : {X509_PURPOSE_SSL_CLIENT, X509_PURPOSE_SSL_SERVER}) {
        // Up to the root if possible: a peer that trusts only the root needs all intermediates.
        check = verified(context, certificate, between, purpose, 0);
        if (X509_STORE_CTX_get_error(check.get()) != X509_V_OK)
            check = verified(context, certificate, between, purpose, X509_V_FLAG_PARTIAL_CHAIN);
        const int error = X509_STORE_CTX_get_error(check.get());
        if (error == X509_V_OK) continue;
        const char* const use = purpose == X509_PURPOSE_SSL_CLIENT ? "client" : "server";
        return Error{Errc::mismatch,
                     subject,
                     fmt::format("the CAs do not accept it as a {} certificate: {}", use,
                                 X509_verify_cert_error_string(error)),
                     {}};
    }
    const STACK_OF(X509)* const chain = X509_STORE_CTX_get0_chain(check.get());
    if (const auto why = impl.revoked.objection(chain))
        return Error{Errc::mismatch, subject, fmt::format("{} by {}", *why, impl.trust.crl), {}};
    for (int i = 0; i < sk_X509_num(chain); ++i) {
        const auto end = end_of(sk_X509_value(chain, i), authorities);
        if (!end) return end.error();
        impl.expires_at = std::min(impl.expires_at.value_or(*end), *end);
        if (i > 0 || sk_X509_num(chain) == 1) add_fingerprint(impl.issuers, sk_X509_value(chain, i));
    }
    if (sk_X509_num(between) != 0 || say_between(context, check.get())) return {};
    return Error{Errc::no_memory, subject, take_errors(), {}};
}

/// Every certificate of the file becomes a trust anchor, whether it is a root or an intermediate.
result<std::vector<OwnedCertificate>> trust(Credentials::Impl& impl) {
    const std::string subject = subject_of("authorities", impl.files.authorities);
    auto authorities =
        certificates_of("authorities", impl.files.authorities, authorities_bytes_max, authorities_max, impl);
    if (!authorities) return authorities.error();
    X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(impl.context.get()), X509_V_FLAG_PARTIAL_CHAIN);
    X509_STORE* const store = SSL_CTX_get_cert_store(impl.context.get());
    for (const OwnedCertificate& authority : *authorities) {
        if (X509_check_ca(authority.get()) == 0)
            return Error{
                Errc::mismatch, subject, "the file contains a certificate that is not a CA certificate", {}};
        if (X509_STORE_add_cert(store, authority.get()) != 1)
            return Error{Errc::no_memory, subject, take_errors(), {}};
        add_fingerprint(impl.anchors, authority.get());
    }
    return authorities;
}

/// A file without any list of a known CA is the wrong file, and would revoke nothing in silence.
result<void> read_revocations(Credentials::Impl& impl, const std::vector<OwnedCertificate>& authorities,
                              const std::vector<OwnedCertificate>& chain) {
    if (impl.trust.crl.empty()) return {};
    const std::string subject = subject_of("CRL", impl.trust.crl);
    if (authorities.empty())
        return Error{Errc::invalid_argument, subject, "a client CA file is required", {}};
    const auto content = read_file("CRL", impl.trust.crl, Readers::Anybody, crl_bytes_max);
    if (!content) return content.error();
    impl.add_to_digest(content->text());
    auto lists = RevocationLists::parse(subject, content->text());
    if (!lists) return lists.error();
    impl.revoked = std::move(*lists);
    const auto has_list = [&impl](const OwnedCertificate& ca) { return impl.revoked.has_list_of(ca.get()); };
    if (std::ranges::any_of(authorities, has_list) || std::ranges::any_of(chain, has_list)) return {};
    return Error{Errc::mismatch,
                 subject,
                 fmt::format("no CA in {} or {} signed any of its revocation lists", impl.files.authorities,
                             impl.files.chain),
                 {}};
}

/// Peers take no more than this node does: whoever has a thousand names would be refused everywhere.
result<void> check_size(const std::string& subject, const std::vector<OwnedCertificate>& chain,
                        SSL_CTX* context) {
    constexpr long head = 4;        // of TLS's message
    constexpr long around_each = 5; // its length, and that of its extensions
    const long bytes_max = SSL_CTX_get_max_cert_list(context);
    long bytes = head;
    for (const OwnedCertificate& certificate : chain)
        bytes += std::max(i2d_X509(certificate.get(), nullptr), 0) + around_each;
    if (bytes <= bytes_max) return {};
    return Error{Errc::too_large,
                 subject,
                 fmt::format("the certificate chain has {} bytes, but peers accept at most {}: use "
                             "certificates with fewer names",
                             bytes, bytes_max),
                 {}};
}

/// Takes over this node's chain and key. Its peers may have to check the chain as this node does itself.
result<void> identify(Credentials::Impl& impl, const std::vector<OwnedCertificate>& authorities) {
    const CertificateFiles& files = impl.files;
    SSL_CTX* const context = impl.context.get();
    const std::string subject = subject_of("certificate", files.chain);
    auto chain = certificates_of("certificate", files.chain, chain_bytes_max, chain_certificates_max, impl);
    if (!chain) return chain.error();
    if (auto ok = read_revocations(impl, authorities, *chain); !ok) return ok;
    if (auto ok = check_size(subject, *chain, context); !ok) return ok;
    auto key = read_key(files.key);
    if (!key) return key.error();
    X509* const own = chain->front().get();
    if (X509_check_private_key(own, key->get()) != 1)
        return Error{Errc::mismatch,
                     subject_of("key", files.key),
                     fmt::format("the key does not match the certificate in {}; in a chain, the node's own "
                                 "certificate comes first",
                                 files.chain),
                     {}};
    if (SSL_CTX_use_certificate(context, own) != 1 || SSL_CTX_use_PrivateKey(context, key->get()) != 1)
        return Error{Errc::mismatch, subject, take_errors(), {}}; // too weak a key, for example
    const Owned<STACK_OF(X509), [](STACK_OF(X509) * stack) { sk_X509_free(stack); }> between{
        sk_X509_new_null()};
    if (!between) return Error{Errc::no_memory, subject, take_errors(), {}};
    for (const OwnedCertificate& certificate : *chain) {
        auto validity = validity_of(*certificate);
        if (!validity) return validity.error();
        impl.chain.push_back(*validity);
        impl.expires_at = std::min(impl.expires_at.value_or(validity->until), validity->until);
        if (certificate.get() == own) continue;
        if (sk_X509_push(between.get(), certificate.get()) == 0 ||
            SSL_CTX_add1_chain_cert(context, certificate.get()) != 1)
            return Error{Errc::no_memory, subject, take_errors(), {}};
    }
    // A browser trusts whom it wants.
    if (impl.kind == Credentials::Kind::Https) return {};
    return check_chain(impl, own, between.get(), authorities);
}

result<std::shared_ptr<const Credentials>> load_set(Credentials::Kind kind, const CertificateFiles& files,
                                                    const TrustOptions& options) {
    const ErrorScope errors;
    const bool is_https = kind == Credentials::Kind::Https;
    auto context = is_https ? new_https_context() : new_context(certificate_suites);
    if (!context) return context.error();
    auto impl = std::make_unique<Credentials::Impl>();
    impl->kind = kind;
    impl->context = std::move(*context);
    impl->files = files;
    impl->trust = options;
    const bool verifies = !is_https || !files.authorities.empty();
    const auto authorities = verifies ? trust(*impl) : std::vector<OwnedCertificate>{};
    if (!authorities) return authorities.error();
    if (is_https && verifies)
        SSL_CTX_set_verify(impl->context.get(), SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
    if (auto ok = identify(*impl, *authorities); !ok) return ok.error();
    return Credentials::Impl::seal(std::move(impl));
}

} // namespace

result<Credentials::Impl::Validity> validity_of(const X509& certificate) {
    const auto from = time_of(X509_get0_notBefore(&certificate));
    if (!from) return from.error();
    const auto until = time_of(X509_get0_notAfter(&certificate));
    if (!until) return until.error();
    return Credentials::Impl::Validity{*from, *until};
}

std::optional<std::string> chain_objection(const Credentials::Impl& impl, X509* certificate,
                                           STACK_OF(X509) * between, int purpose) {
    const ErrorScope errors;
    const OwnedCheck check =
        verified(impl.context.get(), certificate, between, purpose, X509_V_FLAG_PARTIAL_CHAIN);
    const int error = X509_STORE_CTX_get_error(check.get());
    if (error == X509_V_OK) return impl.revoked.objection(X509_STORE_CTX_get0_chain(check.get()));
    return fmt::format("{} ({})", X509_verify_cert_error_string(error), subject_and_issuer_of(certificate));
}

std::shared_ptr<const Credentials> Credentials::Impl::seal(std::unique_ptr<Impl> impl) {
    return std::shared_ptr<const Credentials>{new Credentials{std::move(impl)}};
}

std::vector<std::string> Credentials::Impl::paths() const {
    std::vector<std::string> all{files.chain, files.key, files.authorities, trust.crl, secrets_file};
    std::erase(all, "");
    return all;
}

void Credentials::Impl::add_to_digest(std::string_view content) {
    const OwnedDigest hash{EVP_MD_CTX_new()};
    if (!hash || EVP_DigestInit_ex(hash.get(), EVP_sha256(), nullptr) != 1 ||
        EVP_DigestUpdate(hash.get(), digest.data(), digest.size()) != 1 ||
        EVP_DigestUpdate(hash.get(), content.data(), content.size()) != 1 ||
        EVP_DigestFinal_ex(hash.get(), digest.data(), nullptr) != 1)
        throw std::bad_alloc(); // TLS 1.3 has proven that there is SHA-256
}

Credentials::Credentials(std::unique_ptr<const Impl> impl) noexcept : impl_(std::move(impl)) {}
Credentials::~Credentials() = default;

result<std::shared_ptr<const Credentials>> load_certificates(const CertificateFiles& files,
                                                             const TrustOptions& trust) {
    return load_set(Credentials::Kind::Certificates, files, trust);
}

result<std::shared_ptr<const Credentials>> load_https(const CertificateFiles& files,
                                                      const TrustOptions& trust) {
    return load_set(Credentials::Kind::Https, files, trust);
}

result<std::shared_ptr<const Credentials>> Credentials::load(const CertificateFiles& files) {
    return load_certificates(files, {});
}

result<std::shared_ptr<const Credentials>> Credentials::load_https(const CertificateFiles& files) {
    return tls::load_https(files, {});
}

result<std::shared_ptr<const Credentials>> Credentials::load_secrets(const std::string& file) {
    const auto content = read_file("secret", file, Readers::Owner, secrets_bytes_max);
    if (!content) return content.error();
    return secrets_of(file, content->text());
}

result<std::shared_ptr<const Credentials>> Credentials::of_secrets(std::string_view text) {
    return secrets_of({}, text);
}

result<std::shared_ptr<const Credentials>> Credentials::secrets_of(const std::string& file,
                                                                   std::string_view text) {
    const ErrorScope errors;
    auto impl = std::make_unique<Impl>();
    impl->kind = Kind::Secrets;
    impl->secrets_file = file;
    if (auto ok = read_secrets(file.empty() ? "secret" : subject_of("secret", file), text, *impl); !ok)
        return ok.error();
    auto context = new_context(secret_suites);
    if (!context) return context.error();
    impl->context = std::move(*context);
    impl->add_to_digest(text);
    if (auto ok = use_secrets(*impl->context, *impl); !ok) return ok.error();
    return Impl::seal(std::move(impl));
}

Credentials::Kind Credentials::kind() const noexcept { return impl_->kind; }

std::optional<WallTime> Credentials::expires_at() const noexcept { return impl_->expires_at; }

result<void> Credentials::check_time(WallTime now) const {
    for (const Impl::Validity& validity : impl_->chain) {
        if (validity.from <= now && now <= validity.until) continue;
        return Error{Errc::mismatch,
                     subject_of("certificate", impl_->files.chain),
                     fmt::format("the certificate is valid from {} to {}, but the local time is {}: renew "
                                 "the certificate, or set the clock",
                                 to_utc(validity.from), to_utc(validity.until), to_utc(now)),
                     {}};
    }
    return {};
}

} // namespace muster::tls
