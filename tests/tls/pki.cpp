// SPDX-License-Identifier: Apache-2.0
#include "pki.hpp"

#include "tls/openssl.hpp"
#include <cstdlib>
#include <fstream>
#include <gtest/gtest.h>
#include <openssl/pem.h>
#include <sstream>
#include <stdexcept>
#include <sys/stat.h>

namespace muster::test {
namespace {

using tls::Owned;
using tls::OwnedCertificate;
using tls::OwnedKey;

void must(bool done, const char* what) {
    if (!done) throw std::runtime_error(std::string{what} + ": " + tls::take_errors());
}

OwnedKey new_key() {
    OwnedKey key{EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519")};
    must(key != nullptr, "key");
    return key;
}

template <class Write>
std::string pem_of(const Write& write) {
    const tls::OwnedBio bio{BIO_new(BIO_s_mem())};
    must(bio && write(bio.get()) == 1, "PEM");
    char* text = nullptr;
    const long size = BIO_get_mem_data(bio.get(), &text);
    return {text, static_cast<std::size_t>(size)};
}

std::string pem_of(X509* certificate) {
    return pem_of([certificate](BIO* bio) { return PEM_write_bio_X509(bio, certificate); });
}

void set_time(ASN1_TIME* field, WallTime time) {
    must(ASN1_TIME_set(field, static_cast<std::time_t>(time.ms / 1000)) != nullptr, "time");
}

void add(X509* certificate, X509* issuer, int what, const std::string& value) {
    X509V3_CTX context;
    X509V3_set_ctx_nodb(&context);
    X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
    const Owned<X509_EXTENSION, X509_EXTENSION_free> extension{
        X509V3_EXT_conf_nid(nullptr, &context, what, value.c_str())};
    must(extension && X509_add_ext(certificate, extension.get(), -1) == 1, value.c_str());
}

OwnedCertificate new_certificate(const std::string& common_name, WallTime from, WallTime until,
                                 EVP_PKEY* key) {
    static long serial = 1;
    OwnedCertificate made{X509_new()};
    must(made != nullptr && X509_set_version(made.get(), 2) == 1, "certificate");
    must(ASN1_INTEGER_set(X509_get_serialNumber(made.get()), ++serial) == 1, "serial number");
    set_time(X509_getm_notBefore(made.get()), from);
    set_time(X509_getm_notAfter(made.get()), until);
    must(X509_set_pubkey(made.get(), key) == 1, "public key");
    must(X509_NAME_add_entry_by_txt(X509_get_subject_name(made.get()), "CN", MBSTRING_ASC,
                                    reinterpret_cast<const unsigned char*>(common_name.c_str()), -1, -1,
                                    0) == 1,
         "name");
    return made;
}

} // namespace

Folder::Folder() {
    std::string made = (std::filesystem::temp_directory_path() / "muster-tls-XXXXXX").string();
    must(::mkdtemp(made.data()) != nullptr, "folder");
    root_ = made;
}

Folder::~Folder() {
    std::error_code ignored;
    std::filesystem::remove_all(root_, ignored);
}

std::string Folder::write(const std::string& name, std::string_view content, unsigned mode) const {
    const std::string file = path(name);
    std::ofstream{file, std::ios::binary | std::ios::trunc} << content;
    must(::chmod(file.c_str(), mode) == 0, "mode");
    return file;
}

struct Authority::Keys {
    OwnedKey key;
    OwnedCertificate certificate;
};

Authority::Authority(const Folder& folder, const std::string& name, WallTime until)
    : folder_(folder), keys_(std::make_unique<Keys>()) {
    certify(name, until, *keys_);
}

Authority::Authority(const Folder& folder, const std::string& name, const Authority& issuer)
    : folder_(folder), keys_(std::make_unique<Keys>()) {
    certify(name, WallTime{4'100'000'000'000}, *issuer.keys_);
}

void Authority::certify(const std::string& name, WallTime until, const Keys& issuer) {
    keys_->key = new_key();
    keys_->certificate = new_certificate(name, WallTime{0}, until, keys_->key.get());
    X509* const own = keys_->certificate.get();
    must(X509_set_issuer_name(own, X509_get_subject_name(issuer.certificate.get())) == 1, "issuer");
    add(own, issuer.certificate.get(), NID_basic_constraints, "critical,CA:TRUE");
    add(own, issuer.certificate.get(), NID_key_usage, "critical,keyCertSign,cRLSign");
    must(X509_sign(own, issuer.key.get(), nullptr) != 0, "signature");
    file_ = folder_.write(name + ".pem", pem_of(own), 0644);
}

Authority::~Authority() = default;

tls::CertificateFiles Authority::issue(const std::string& name, const CertificateWish& wish) const {
    const OwnedKey key = new_key();
    const OwnedCertificate made = new_certificate(wish.common_name, wish.from, wish.until, key.get());
    X509* const authority = keys_->certificate.get();
    must(X509_set_issuer_name(made.get(), X509_get_subject_name(authority)) == 1, "issuer");
    std::string names;
    for (const std::string& one : wish.names) names += (names.empty() ? "" : ",") + one;
    if (!names.empty()) add(made.get(), authority, NID_subject_alt_name, names);
    if (!wish.purposes.empty()) add(made.get(), authority, NID_ext_key_usage, wish.purposes);
    must(X509_sign(made.get(), keys_->key.get(), nullptr) != 0, "signature");
    const auto write_key = [&key](BIO* bio) {
        return PEM_write_bio_PrivateKey(bio, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
    };
    return {file_, folder_.write(name + ".pem", pem_of(made.get()), 0644),
            folder_.write(name + ".key", pem_of(write_key))};
}

std::shared_ptr<const tls::Credentials> Authority::credentials(const std::string& name,
                                                               const CertificateWish& wish) const {
    return tls::Credentials::load(issue(name, wish)).value();
}

std::string Authority::revoke(const std::string& name, const std::vector<std::string>& files,
                              bool is_der) const {
    const Owned<X509_CRL, X509_CRL_free> list{X509_CRL_new()};
    const Owned<ASN1_TIME, ASN1_TIME_free> epoch{ASN1_TIME_set(nullptr, 0)};
    must(list && X509_CRL_set_issuer_name(list.get(), X509_get_subject_name(keys_->certificate.get())) == 1 &&
             X509_CRL_set1_lastUpdate(list.get(), epoch.get()) == 1 &&
             X509_CRL_set1_nextUpdate(list.get(), epoch.get()) == 1,
         "list");
    for (const std::string& file : files) {
        const tls::OwnedBio in{BIO_new_file(file.c_str(), "r")};
        const OwnedCertificate certificate{PEM_read_bio_X509(in.get(), nullptr, nullptr, nullptr)};
        X509_REVOKED* const entry = X509_REVOKED_new();
        must(certificate &&
                 X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(certificate.get())) == 1 &&
                 X509_REVOKED_set_revocationDate(entry, epoch.get()) == 1 &&
                 X509_CRL_add0_revoked(list.get(), entry) == 1,
             "entry");
    }
    must(X509_CRL_sign(list.get(), keys_->key.get(), nullptr) != 0, "signature");
    const auto write = [&](BIO* bio) {
        return is_der ? i2d_X509_CRL_bio(bio, list.get()) : PEM_write_bio_X509_CRL(bio, list.get());
    };
    return folder_.write(name, pem_of(write), 0644);
}

std::string content_of(const std::string& file) {
    std::ostringstream text;
    text << std::ifstream{file, std::ios::binary}.rdbuf();
    return text.str();
}

std::shared_ptr<const tls::Credentials> secrets(const Folder& folder, const std::string& content) {
    return tls::Credentials::load_secrets(folder.write("secrets", content)).value();
}

std::string secret_of(char digit) { return std::string(64, digit); }

} // namespace muster::test
