// SPDX-License-Identifier: Apache-2.0
// The private key of an HTTPS client: strict rules for etcd, and OpenSSL's for the command line.
#include "../tls/pki.hpp"
#include "platform/http/tls_client.hpp"
#include "tls/key_file.hpp"
#include <gmock/gmock.h>
#include <muster/platform/lease.hpp>
#include <openssl/pem.h>
#include <openssl/ui.h>

namespace muster::platform {
namespace {

class ClientKey : public testing::Test {
protected:
    /// Replaces the terminal with a user who types the password.
    ClientKey() {
        prompts = 0;
        UI_method_set_reader(terminal.get(), [](UI* ui, UI_STRING* prompt) {
            ++prompts;
            return UI_set_result(ui, prompt, password) == 0 ? 1 : 0;
        });
        UI_set_default_method(terminal.get());
    }
    ~ClientKey() override { UI_set_default_method(UI_OpenSSL()); }

    void encrypt_key() {
        const tls::OwnedKey key = tls::read_key(files.key).value();
        const tls::OwnedBio file{BIO_new_file(files.key.c_str(), "w")};
        ASSERT_EQ(PEM_write_bio_PKCS8PrivateKey(file.get(), key.get(), EVP_aes_128_cbc(), password,
                                                sizeof password - 1, nullptr, nullptr),
                  1);
    }
    /// Empty if the options are accepted. Nothing connects before the first operation.
    std::string etcd_refusal(const std::string& certificate, const std::string& key) const {
        const LeaseOptions options{"lease", "a:1", std::chrono::minutes{2}, std::chrono::seconds{30}, {}};
        const auto lease =
            make_etcd_lease(options, {{"https://127.0.0.1:1"}, files.authorities, certificate, key});
        return lease ? "" : lease.error().message();
    }

    static constexpr char password[] = "sesame";
    static inline int prompts = 0;
    tls::Owned<UI_METHOD, UI_destroy_method> terminal{UI_create_method("test")};
    test::Folder folder;
    test::Authority authority{folder};
    tls::CertificateFiles files = authority.issue("client");
};

TEST_F(ClientKey, OfEtcdMustBeClosedToOtherUsers) {
    EXPECT_EQ(etcd_refusal(files.chain, files.key), "");
    const std::string key = test::content_of(files.key);
    const std::string open = folder.write("open.key", key, 0644);
    EXPECT_THAT(etcd_refusal(files.chain, open),
                testing::AllOf(testing::HasSubstr(open), testing::HasSubstr("mode is 0644")));
    const std::string both = test::content_of(files.chain) + key;
    EXPECT_EQ(etcd_refusal(folder.write("closed.pem", both), ""), "");
    EXPECT_THAT(etcd_refusal(folder.write("open.pem", both, 0644), ""), testing::HasSubstr("mode is 0644"));
}

TEST_F(ClientKey, OfEtcdMustBelongToTheCertificate) {
    EXPECT_THAT(etcd_refusal(files.chain, authority.issue("other").key),
                testing::HasSubstr("not the certificate's private key"));
}

TEST_F(ClientKey, OfEtcdIsRefusedWithoutAPromptIfItIsEncrypted) {
    encrypt_key();
    EXPECT_THAT(etcd_refusal(files.chain, files.key),
                testing::AllOf(testing::HasSubstr(files.key), testing::HasSubstr("the key is encrypted")));
    EXPECT_EQ(prompts, 0);
}

TEST_F(ClientKey, OfTheCommandLineMayBeEncryptedAndHaveAnyMode) {
    encrypt_key();
    const std::string open = folder.write("open.key", test::content_of(files.key), 0644);
    EXPECT_TRUE(http::Trust::load({files.authorities, files.chain, open, true}, {}));
    EXPECT_EQ(prompts, 1);
}

} // namespace
} // namespace muster::platform
