// SPDX-License-Identifier: Apache-2.0
// Sessions with credentials for HTTPS, and clients that are no nodes: OpenSSL as everybody uses it.
#include "pki.hpp"
#include "tls/openssl.hpp"
#include "tls/session.hpp"
#include <array>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/err.h>

namespace muster::test {
namespace {

using testing::HasSubstr;
using tls::Credentials;
using tls::Session;
using Step = tls::Session::Step;

class ForeignClient {
public:
    ForeignClient(const std::string& authorities, int version) : context_(SSL_CTX_new(TLS_client_method())) {
        SSL_CTX_set_min_proto_version(context_.get(), version);
        SSL_CTX_set_max_proto_version(context_.get(), version);
        SSL_CTX_set_verify(context_.get(), SSL_VERIFY_PEER, nullptr);
        EXPECT_EQ(SSL_CTX_load_verify_file(context_.get(), authorities.c_str()), 1);
        ssl_.reset(SSL_new(context_.get()));
        X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl_.get()), "127.0.0.1");
        X509_VERIFY_PARAM_set_time(SSL_get0_param(ssl_.get()), today.ms / 1000);
        in_ = BIO_new(BIO_s_mem());
        out_ = BIO_new(BIO_s_mem());
        SSL_set_bio(ssl_.get(), in_, out_); // which owns them now
        SSL_set_connect_state(ssl_.get());
    }

    void identify(const tls::CertificateFiles& files) {
        EXPECT_EQ(SSL_use_certificate_file(ssl_.get(), files.chain.c_str(), SSL_FILETYPE_PEM), 1);
        EXPECT_EQ(SSL_use_PrivateKey_file(ssl_.get(), files.key.c_str(), SSL_FILETYPE_PEM), 1);
    }
    /// Exchanges bytes with `server` until nobody has any. What the client reads meanwhile, or why it fails.
    std::string talk(Session& server, std::string_view says) {
        bool said = false;
        std::string heard;
        for (int round = 0; round < 20; ++round) {
            std::array<char, 20'000> room{};
            ERR_clear_error();
            const int got = SSL_read(ssl_.get(), room.data(), static_cast<int>(room.size()));
            if (got > 0) heard.append(room.data(), static_cast<std::size_t>(got));
            if (got <= 0 && SSL_get_error(ssl_.get(), got) == SSL_ERROR_SSL) return tls::take_errors();
            if (SSL_is_init_finished(ssl_.get()) == 1 && !std::exchange(said, true)) {
                EXPECT_EQ(SSL_write(ssl_.get(), says.data(), static_cast<int>(says.size())),
                          static_cast<int>(says.size()));
            }
            pass(server);
        }
        ERR_clear_error();
        return heard;
    }

    std::string server_heard;

private:
    void pass(Session& server) {
        char* text = nullptr;
        const auto size = static_cast<std::size_t>(BIO_get_mem_data(out_, &text));
        if (size == 0) return;
        server.feed(Slice::copy_of(std::string_view{text, size}));
        BIO_reset(out_);
        if (server.shake_hands() == Step::Done) {
            std::array<std::byte, 20'000> room{};
            std::size_t got = 0;
            if (server.read(room, got) == Step::Done) {
                server_heard.append(reinterpret_cast<const char*>(room.data()), got);
                const std::vector<Slice> answer{Slice::copy_of(std::string_view{"hello"})};
                Session::Cursor at;
                EXPECT_TRUE(server.write(answer, at, 64 * 1024));
            }
        }
        std::vector<Slice> output;
        server.take_output(output);
        for (const Slice& part : output) BIO_write(in_, part.text().data(), static_cast<int>(part.size()));
    }

    tls::OwnedContext context_;
    tls::OwnedSsl ssl_;
    BIO* in_ = nullptr;
    BIO* out_ = nullptr;
};

class Https : public testing::Test {
protected:
    ~Https() override { EXPECT_EQ(ERR_peek_error(), 0UL) << "an error is left in OpenSSL's queue"; }
    static std::unique_ptr<Session> server(const tls::CertificateFiles& files) {
        return Session::make(Credentials::load_https(files).value(), tls::Side::Server, today,
                             ChunkPool::create())
            .value();
    }

    Folder folder_;
    Authority authority_{folder_};
    tls::CertificateFiles files_ = [this] {
        tls::CertificateFiles files = authority_.issue("node");
        files.authorities.clear();
        return files;
    }();
};

} // namespace

TEST_F(Https, ServesClientsWithoutCertificates) {
    for (const int version : {TLS1_2_VERSION, TLS1_3_VERSION}) {
        const auto session = server(files_);
        ForeignClient client(authority_.file(), version);
        EXPECT_EQ(client.talk(*session, "GET /"), "hello") << version;
        EXPECT_EQ(client.server_heard, "GET /");
    }
    const auto session = server(files_);
    ForeignClient old(authority_.file(), TLS1_1_VERSION);
    EXPECT_NE(old.talk(*session, "GET /"), "hello");
}

TEST_F(Https, TellsAClientThatItsCertificateIsMissing) {
    files_.authorities = authority_.file();
    for (const int version : {TLS1_2_VERSION, TLS1_3_VERSION}) {
        const auto without = server(files_);
        ForeignClient stranger(authority_.file(), version);
        EXPECT_THAT(stranger.talk(*without, "GET /"), HasSubstr("alert")) << version;
        const auto with = server(files_);
        ForeignClient known(authority_.file(), version);
        known.identify(authority_.issue("operator"));
        EXPECT_EQ(known.talk(*with, "GET /"), "hello") << version;
    }
}

TEST_F(Https, CredentialsNeedNoAuthority) {
    const auto loaded = Credentials::load_https(files_);
    ASSERT_TRUE(loaded) << loaded.error().message();
    EXPECT_EQ((*loaded)->kind(), Credentials::Kind::Https);
    files_.key = authority_.issue("other").key;
    EXPECT_THAT(Credentials::load_https(files_).error().message(), HasSubstr("key does not match"));
}

} // namespace muster::test
