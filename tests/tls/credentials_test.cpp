// SPDX-License-Identifier: Apache-2.0
// Files of credentials: what is wrong with one is said in a line that names it.
#include "pki.hpp"
#include "tls/openssl.hpp"
#include "tls/secret_memory.hpp"
#include <algorithm>
#include <cstdio>
#include <fstream>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <muster/tls/renewal.hpp>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <sys/stat.h>

namespace muster::test {
namespace {

using testing::HasSubstr;
using testing::Not;
using tls::CertificateFiles;
using tls::Credentials;

class CredentialFiles : public testing::Test {
protected:
    ~CredentialFiles() override { EXPECT_EQ(ERR_peek_error(), 0UL) << "an error is left in OpenSSL's queue"; }
    std::string error_of(const CertificateFiles& files) const {
        const auto loaded = Credentials::load(files);
        return loaded ? "no error" : loaded.error().message();
    }
    std::string error_of_secrets(const std::string& content) const {
        const auto loaded = Credentials::load_secrets(folder_.write("secrets", content));
        return loaded ? "no error" : loaded.error().message();
    }

    Folder folder_;
    Authority authority_{folder_};
    CertificateFiles good_ = authority_.issue("node");
};

} // namespace

TEST_F(CredentialFiles, ThatFitAreLoaded) {
    const auto loaded = Credentials::load(good_);
    ASSERT_TRUE(loaded) << loaded.error().message();
    EXPECT_EQ((*loaded)->kind(), Credentials::Kind::Certificates);
    EXPECT_EQ((*loaded)->expires_at(), WallTime{4'000'000'000'000});
}

TEST_F(CredentialFiles, KeyOfAnotherCertificateIsNamed) {
    good_.key = authority_.issue("other").key;
    EXPECT_THAT(error_of(good_), testing::AllOf(HasSubstr("other.key"), HasSubstr("key does not match")));
}

TEST_F(CredentialFiles, EncryptedKeyIsNamed) {
    const tls::OwnedKey key{EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519")};
    const tls::OwnedBio bio{BIO_new(BIO_s_mem())};
    ASSERT_EQ(
        PEM_write_bio_PKCS8PrivateKey(bio.get(), key.get(), EVP_aes_128_cbc(), "word", 4, nullptr, nullptr),
        1);
    char* text = nullptr;
    const auto size = static_cast<std::size_t>(BIO_get_mem_data(bio.get(), &text));
    good_.key = folder_.write("locked.key", {text, size});
    EXPECT_THAT(error_of(good_), testing::AllOf(HasSubstr("locked.key"), HasSubstr("encrypted")));
}

TEST_F(CredentialFiles, KeyThatOthersMayReadIsRefused) {
    ASSERT_EQ(::chmod(good_.key.c_str(), 0644), 0);
    EXPECT_THAT(error_of(good_), testing::AllOf(HasSubstr("node.key"), HasSubstr("mode is 0644")));
    ASSERT_EQ(::chmod(good_.key.c_str(), 0400), 0);
    EXPECT_EQ(error_of(good_), "no error");
}

TEST_F(CredentialFiles, LargeBundleIsRefusedUnread) {
    good_.authorities = folder_.write("bundle.pem", std::string(10 * 1024 * 1024, 'x'));
    EXPECT_THAT(error_of(good_), testing::AllOf(HasSubstr("bundle.pem"), HasSubstr("10485760 bytes")));
}

TEST_F(CredentialFiles, WhatIsNoRegularFileIsNamed) {
    good_.authorities = folder_.path("");
    EXPECT_THAT(error_of(good_), HasSubstr("is a directory"));
    good_.authorities = folder_.path("fifo");
    ASSERT_EQ(::mkfifo(good_.authorities.c_str(), 0600), 0);
    EXPECT_THAT(error_of(good_), HasSubstr("not a regular file")); // and nobody waits for a writer
    good_.authorities = folder_.path("missing");
    EXPECT_THAT(error_of(good_), testing::AllOf(HasSubstr("missing"), HasSubstr("No such file")));
    good_.authorities = "";
    EXPECT_THAT(error_of(good_), HasSubstr("file name is empty"));
}

TEST_F(CredentialFiles, WithoutCertificateAreNamed) {
    good_.chain = folder_.write("empty.pem", "");
    EXPECT_THAT(error_of(good_), testing::AllOf(HasSubstr("empty.pem"), HasSubstr("empty")));
    good_.chain = folder_.write("binary.pem", std::string_view{"\0\1\2\3\xff\xfe", 6});
    EXPECT_THAT(error_of(good_), testing::AllOf(HasSubstr("binary.pem"), HasSubstr("no PEM certificate")));
    good_.chain = folder_.write("half.pem", "-----BEGIN CERTIFICATE-----\nMIIB\n");
    EXPECT_THAT(error_of(good_), HasSubstr("half.pem"));
}

TEST_F(CredentialFiles, ChainOfAForeignAuthorityIsRefused) {
    const Authority other{folder_, "foreign"};
    good_.authorities = other.file();
    EXPECT_THAT(error_of(good_), testing::AllOf(HasSubstr("node.pem"), HasSubstr("do not accept it")));
}

TEST_F(CredentialFiles, CertificateForOneSideOnlyIsRefused) {
    EXPECT_THAT(error_of(authority_.issue("server", {.purposes = "serverAuth"})),
                HasSubstr("as a client certificate"));
    EXPECT_THAT(error_of(authority_.issue("client", {.purposes = "clientAuth"})),
                HasSubstr("as a server certificate"));
}

TEST_F(CredentialFiles, LeafAmongTheAuthoritiesIsRefused) {
    good_.authorities = good_.chain;
    EXPECT_THAT(error_of(good_), HasSubstr("not a CA certificate"));
}

TEST_F(CredentialFiles, AuthorityWhoseConstraintsCannotBeReadIsRefused) {
    good_.authorities = folder_.write("odd.pem", R"(-----BEGIN CERTIFICATE-----
MIHhMIGUoAMCAQICAQEwBQYDK4VwMA8xDTALBgNVBAMMBGZ1enowIBcNNzAwMTAx
MDAwMDAwWhgPMjA5OTA4MDkyMzA2NDBaMA8xDTALBgNVBAMMBGZ1enowKjAFBgMr
ZXADIQBs9Lw9G+FvTi8f+e/GKADTuLY0DMWu1I1X/ShcXK4DGKMTMBEwDwYDVR0T
AQH/BAUBwAwE/zAFBgMrZXADQQBb/YYwGXkqysvVi/fpfXwleW3Qd9XldQHAA5VI
qZ8c1RR5J8lyAdQUIKO8VZEy+iiblOMi1FUjv0CP/FRJAFkM
-----END CERTIFICATE-----
)");
    EXPECT_THAT(error_of(good_), testing::AllOf(HasSubstr("odd.pem"), HasSubstr("not a CA certificate")));
}

TEST_F(CredentialFiles, TimeOutsideTheirValidityNamesBothTimes) {
    const auto credentials = authority_.credentials("short", {.from = {1'000'000}, .until = {2'000'000}});
    EXPECT_TRUE(credentials->check_time({1'500'000}));
    for (const WallTime wrong : {WallTime{999'000}, WallTime{2'001'000}}) {
        const auto checked = credentials->check_time(wrong);
        ASSERT_FALSE(checked);
        EXPECT_THAT(
            checked.error().message(),
            testing::AllOf(HasSubstr("short.pem"), HasSubstr(to_utc(wrong)), HasSubstr("set the clock")));
    }
}

TEST_F(CredentialFiles, SecretsNeedAnIdAndThirtyTwoBytes) {
    const std::string good = secret_of('7');
    EXPECT_EQ(error_of_secrets("# of this year\n\n2026 " + good + "\r\n2027\t" + secret_of('8')), "no error");
    EXPECT_THAT(error_of_secrets(""), HasSubstr("empty"));
    EXPECT_THAT(error_of_secrets("# nothing\n"), HasSubstr("no secret"));
    EXPECT_THAT(error_of_secrets("a " + good.substr(2)),
                testing::AllOf(HasSubstr("line 1"), HasSubstr("31 bytes")));
    EXPECT_THAT(error_of_secrets("a " + good + "\na " + good),
                testing::AllOf(HasSubstr("line 2"), HasSubstr("duplicate secret id")));
    EXPECT_THAT(error_of_secrets("a " + good + "x"), HasSubstr("hexadecimal"));
    EXPECT_THAT(error_of_secrets(std::string(40, '\xff')), HasSubstr("not UTF-8"));
    EXPECT_THAT(error_of_secrets("\xc3\xa9 " + good), HasSubstr("printable"));
}

TEST_F(CredentialFiles, ErrorsShowNoSecret) {
    const std::string secret = "5ec5e75ec5e75ec5e75ec5e75ec5e7";
    for (const std::string& content : {secret, "id " + secret, "id " + secret + "x", secret + " " + secret})
        EXPECT_THAT(error_of_secrets(content), testing::AllOf(HasSubstr("line 1"), Not(HasSubstr("5ec5e7"))));
}

TEST_F(CredentialFiles, SecretMemoryIsNotDumped) {
    tls::SecretMemory memory{100};
    std::ranges::fill(memory.bytes(), std::byte{1});
    std::ifstream maps{"/proc/self/smaps"};
    const auto address = reinterpret_cast<std::uintptr_t>(memory.bytes().data());
    bool is_inside = false;
    std::string flags;
    for (std::string line; std::getline(maps, line);) {
        std::uintptr_t begin = 0;
        std::uintptr_t end = 0;
        if (std::sscanf(line.c_str(), "%lx-%lx ", &begin, &end) == 2)
            is_inside = begin <= address && address < end;
        else if (is_inside && line.starts_with("VmFlags:"))
            flags = line;
    }
    EXPECT_THAT(flags, HasSubstr(" dd")); // do not dump
}

TEST_F(CredentialFiles, ExpireWithTheFirstCertificateOfTheChainToEnd) {
    constexpr WallTime soon{1'900'000'000'000};
    const Authority root{folder_, "root", soon};
    const Authority between{folder_, "between", root};
    tls::CertificateFiles files = between.issue("leaf");
    files.authorities = root.file();
    files.chain = folder_.write("chain", content_of(files.chain) + content_of(between.file()));
    EXPECT_EQ(Credentials::load(files).value()->expires_at(), soon);
    files.chain = folder_.write("chain", content_of(files.chain) + content_of(root.file()));
    EXPECT_EQ(Credentials::load_https(files).value()->expires_at(), soon);
}

TEST_F(CredentialFiles, MountedForEverybodyGetAdviceThatWorksInAPod) {
    const std::string file = folder_.write("secret", "one " + secret_of('1'), 0644);
    ::setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1", 1);
    EXPECT_THAT(Credentials::load_secrets(file).error().message(), HasSubstr("defaultMode to 0440"));
    ::unsetenv("KUBERNETES_SERVICE_HOST");
}

TEST_F(CredentialFiles, ARevocationListThatCannotWorkIsNamed) {
    const tls::CertificateFiles files = authority_.issue("own");
    const auto error_with = [&files](const std::string& crl) {
        return tls::load_certificates(files, {.crl = crl}).error().message();
    };
    EXPECT_THAT(error_with(Authority{folder_, "foreign"}.revoke("crl", {})),
                HasSubstr("signed any of its revocation lists"));
    EXPECT_THAT(error_with(authority_.revoke("crl", {files.chain})), HasSubstr("certificate revoked"));
    EXPECT_THAT(error_with(files.chain), HasSubstr("not a revocation list"));
    for (const bool is_der : {false, true}) {
        const std::string whole = content_of(authority_.revoke("crl", {}, is_der));
        EXPECT_THAT(error_with(folder_.write("crl", whole + whole.substr(0, 60))),
                    HasSubstr("CRL " + folder_.path("crl")));
    }
    EXPECT_THAT(tls::load_https({{}, files.chain, files.key}, {.crl = "crl"}).error().message(),
                HasSubstr("client CA file"));
}

} // namespace muster::test
