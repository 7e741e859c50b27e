// SPDX-License-Identifier: Apache-2.0
#include "authority.hpp"

#include "base/ensure.hpp"
#include "tls/openssl.hpp"
#include <fmt/format.h>
#include <openssl/pem.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

namespace muster::tls {
namespace {

constexpr WallTime end_of_authorities{4'090'000'000'000};

void must(bool done) { MUSTER_ENSURE(done, "a certificate can be made: " + take_errors()); }

/// A file without a name, as Credentials read files.
class Unnamed {
public:
    explicit Unnamed(const std::string& content) : fd_(::memfd_create("muster-sim", MFD_CLOEXEC)) {
        MUSTER_ENSURE(fd_ >= 0 && ::fchmod(fd_, 0600) == 0 &&
                          ::write(fd_, content.data(), content.size()) ==
                              static_cast<ssize_t>(content.size()),
                      "there is memory for a file");
    }
    ~Unnamed() { ::close(fd_); }
    Unnamed(const Unnamed&) = delete;
    Unnamed& operator=(const Unnamed&) = delete;
    std::string path() const { return fmt::format("/proc/self/fd/{}", fd_); }

private:
    int fd_;
};

template <class Write>
std::string pem_of(Write write) {
    const OwnedBio bio{BIO_new(BIO_s_mem())};
    must(bio && write(bio.get()) == 1);
    char* text = nullptr;
    const long size = BIO_get_mem_data(bio.get(), &text);
    return {text, static_cast<std::size_t>(size)};
}

std::string pem_of(X509* certificate) {
    return pem_of([certificate](BIO* out) { return PEM_write_bio_X509(out, certificate); });
}

OwnedKey new_key() {
    OwnedKey key{EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519")};
    must(key != nullptr);
    return key;
}

OwnedCertificate new_certificate(const std::string& name, WallTime until, EVP_PKEY* key) {
    OwnedCertificate made{X509_new()};
    X509* const c = made.get();
    must(c != nullptr && X509_set_version(c, 2) == 1 && ASN1_INTEGER_set(X509_get_serialNumber(c), 1) == 1 &&
         ASN1_TIME_set(X509_getm_notBefore(c), 0) != nullptr &&
         ASN1_TIME_set(X509_getm_notAfter(c), static_cast<std::time_t>(until.ms / 1000)) != nullptr &&
         X509_set_pubkey(c, key) == 1 &&
         X509_NAME_add_entry_by_txt(X509_get_subject_name(c), "CN", MBSTRING_ASC,
                                    reinterpret_cast<const unsigned char*>(name.c_str()), -1, -1, 0) == 1);
    return made;
}

void add_extension(X509* certificate, int what, const std::string& value) {
    const Owned<X509_EXTENSION, X509_EXTENSION_free> extension{
        X509V3_EXT_conf_nid(nullptr, nullptr, what, value.c_str())};
    must(extension && X509_add_ext(certificate, extension.get(), -1) == 1);
}

} // namespace

struct Authority::Own {
    OwnedKey key;
    OwnedCertificate certificate;
};

Authority::Authority(const std::string& name) {
    auto own = std::make_unique<Own>();
    own->key = new_key();
    own->certificate = new_certificate(name, end_of_authorities, own->key.get());
    X509* const c = own->certificate.get();
    must(X509_set_issuer_name(c, X509_get_subject_name(c)) == 1);
    add_extension(c, NID_basic_constraints, "critical,CA:TRUE");
    must(X509_sign(c, own->key.get(), nullptr) != 0);
    own_ = std::move(own);
}

Authority::~Authority() = default;

CertificateTexts Authority::issue(const std::string& address, WallTime until) const {
    const OwnedKey key = new_key();
    const OwnedCertificate made = new_certificate("node", until, key.get());
    X509* const c = made.get();
    must(X509_set_issuer_name(c, X509_get_subject_name(own_->certificate.get())) == 1);
    add_extension(c, NID_subject_alt_name, "IP:" + address);
    must(X509_sign(c, own_->key.get(), nullptr) != 0);
    const auto write_key = [&key](BIO* out) {
        return PEM_write_bio_PrivateKey(out, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
    };
    return {pem_of(own_->certificate.get()), pem_of(c), pem_of(write_key)};
}

result<std::shared_ptr<const Credentials>> CertificateTexts::load() const {
    const Unnamed first{authorities};
    const Unnamed second{chain};
    const Unnamed third{key};
    return Credentials::load({first.path(), second.path(), third.path()});
}

} // namespace muster::tls
