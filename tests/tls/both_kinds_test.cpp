// SPDX-License-Identifier: Apache-2.0
// A server that takes certificates and secrets, while a cluster changes from one to the other: each peer is
// judged by what it offers, and by nothing else.
#include "pki.hpp"
#include "tls/credentials_impl.hpp"
#include "tls/session.hpp"

#include <gmock/gmock.h>
#include <openssl/err.h>

namespace muster::test {
namespace {

using testing::HasSubstr;
using tls::Credentials;
using tls::Session;
using tls::Side;
using Step = Session::Step;
using Shared = std::shared_ptr<const Credentials>;

std::string output_of(Session& session) {
    std::vector<Slice> parts;
    session.take_output(parts);
    std::string text;
    for (const Slice& part : parts) text += part.text();
    return text;
}

class BothKinds : public testing::Test {
protected:
    ~BothKinds() override { EXPECT_EQ(ERR_peek_error(), 0UL) << "an error is left in OpenSSL's queue"; }

    static std::unique_ptr<Session> server(const Shared& says, const Shared& also_takes) {
        return Session::make(says, Side::Server, today, ChunkPool::create(), tls::records_per_key_default,
                             also_takes)
            .value();
    }
    /// Whether they come to an agreement.
    static bool shake(Session& client, Session& server) {
        Step at_client = Step::NeedsInput;
        Step at_server = Step::NeedsInput;
        for (int round = 0; round < 10 && at_client != Step::Failed && at_server != Step::Failed; ++round) {
            at_client = client.shake_hands();
            if (const std::string said = output_of(client); !said.empty()) server.feed(Slice::copy_of(said));
            at_server = server.shake_hands();
            if (at_client == Step::Done && at_server == Step::Done) return true;
            if (const std::string said = output_of(server); !said.empty()) client.feed(Slice::copy_of(said));
        }
        return false;
    }
    static std::unique_ptr<Session> client(const Shared& has) {
        return Session::make(has, Side::Client, today, ChunkPool::create()).value();
    }

    Folder folder_;
    Authority authority_{folder_};
    const Shared certificates_ = authority_.credentials("node");
    const Shared secrets_ = secrets(folder_, "one " + secret_of('1'));
};

} // namespace

TEST_F(BothKinds, AreTakenEachForWhatItIs) {
    for (const bool says_secret : {false, true}) {
        const Shared& says = says_secret ? secrets_ : certificates_;
        const Shared& takes = says_secret ? certificates_ : secrets_;
        const auto to_certificate = server(says, takes);
        EXPECT_TRUE(shake(*client(certificates_), *to_certificate));
        EXPECT_TRUE(to_certificate->has_certificate());
        const auto to_secret = server(says, takes);
        EXPECT_TRUE(shake(*client(secrets_), *to_secret));
        EXPECT_FALSE(to_secret->has_certificate()) << "a secret has no names, and so no rights by name";
    }
}

TEST_F(BothKinds, AreRefusedWhereTheyAreWrong) {
    const Folder elsewhere;
    const Authority foreign{elsewhere, "foreign"};
    for (const Shared& wrong : {foreign.credentials("thief"), secrets(elsewhere, "one " + secret_of('2')),
                                secrets(elsewhere, "two " + secret_of('1'))}) {
        const auto victim = server(certificates_, secrets_);
        EXPECT_FALSE(shake(*client(wrong), *victim));
        EXPECT_EQ(output_of(*victim), "") << "nobody is told why";
    }
}

/// A client that offers a secret and has a certificate, too: of OpenSSL's own, which would take any answer.
TEST_F(BothKinds, AreNoSecondChanceForEachOther) {
    const auto step_with = [&](const Shared& said) {
        SSL_CTX* const its = certificates_->impl().context.get();
        const tls::OwnedSsl client{SSL_new(said->impl().context.get())};
        EXPECT_EQ(SSL_use_certificate(client.get(), SSL_CTX_get0_certificate(its)), 1);
        EXPECT_EQ(SSL_use_PrivateKey(client.get(), SSL_CTX_get0_privatekey(its)), 1);
        BIO* const to_client = BIO_new(BIO_s_mem());
        BIO* const from_client = BIO_new(BIO_s_mem());
        SSL_set_bio(client.get(), to_client, from_client);
        SSL_set_verify(client.get(), SSL_VERIFY_NONE, nullptr);
        SSL_set_connect_state(client.get());
        const auto victim = server(certificates_, secrets_);
        Step last = Step::NeedsInput;
        for (int round = 0; round < 4 && last == Step::NeedsInput; ++round) {
            SSL_do_handshake(client.get());
            char* bytes = nullptr;
            const long size = BIO_get_mem_data(from_client, &bytes);
            victim->feed(Slice::copy_of(std::string_view{bytes, static_cast<std::size_t>(size)}));
            EXPECT_EQ(BIO_reset(from_client), 1);
            last = victim->shake_hands();
            const std::string answer = output_of(*victim);
            BIO_write(to_client, answer.data(), static_cast<int>(answer.size()));
        }
        if (last == Step::Done) {
            EXPECT_FALSE(victim->has_certificate()) << "a secret has a secret's rights";
        }
        ERR_clear_error();
        return last;
    };
    EXPECT_EQ(step_with(secrets_), Step::Done);
    EXPECT_EQ(step_with(secrets(folder_, "unknown " + secret_of('1'))), Step::Failed);
}

TEST_F(BothKinds, AreNamedWhereOneIsMissing) {
    const auto reason = [](const Shared& client_has, const Shared& server_has) {
        const auto refuses = server(server_has, nullptr);
        EXPECT_FALSE(shake(*client(client_has), *refuses));
        // A client that refuses first leaves the server waiting.
        return refuses->shake_hands() == Step::Failed ? refuses->error().message() : std::string{"it waits"};
    };
    EXPECT_THAT(reason(certificates_, secrets_), HasSubstr("the peer presented no secret"));
    const auto asks = client(secrets_);
    EXPECT_FALSE(shake(*asks, *server(certificates_, nullptr)));
    EXPECT_THAT(asks->error().message(), HasSubstr("does not know the secret and presented a certificate"));
}

TEST_F(BothKinds, HaveAChainThatPeersTakeOrSayWhyNot) {
    const auto with_names = [&](int count) {
        CertificateWish wish;
        for (int i = 0; i < count; ++i)
            wish.names.push_back("URI:muster-role:role-" + std::to_string(100'000 + i));
        const auto loaded = Credentials::load(authority_.issue("many", wish));
        return loaded ? std::string{"it is good"} : loaded.error().message();
    };
    EXPECT_EQ(with_names(1000), "it is good");
    EXPECT_THAT(with_names(1500), testing::AllOf(HasSubstr("many.pem"), HasSubstr("fewer names")));
    EXPECT_THAT(with_names(10'000), testing::AllOf(HasSubstr("many.pem"), HasSubstr("65536 are allowed")));
}

} // namespace muster::test
