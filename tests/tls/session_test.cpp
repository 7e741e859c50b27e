// SPDX-License-Identifier: Apache-2.0
// Two sessions that talk through memory.
#include "tls/session.hpp"

#include "pki.hpp"
#include "tls/credentials_impl.hpp"
#include "tls/uri_pattern.hpp"
#include <array>
#include <fstream>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/err.h>

namespace muster::test {
namespace {

using testing::HasSubstr;
using tls::Credentials;
using tls::Session;
using tls::Side;
using Step = tls::Session::Step;
using Shared = std::shared_ptr<const Credentials>;

std::string text_of(std::vector<Slice>& parts) {
    std::string text;
    for (const Slice& part : parts) text += part.text();
    parts.clear();
    return text;
}

struct SessionEnd {
    SessionEnd(Shared credentials, Side side, WallTime now = today,
               std::uint64_t records_per_key = tls::records_per_key_default)
        : session(Session::make(std::move(credentials), side, now, ChunkPool::create(), records_per_key)
                      .value()) {}

    std::string output() {
        std::vector<Slice> parts;
        session->take_output(parts);
        return text_of(parts);
    }
    /// Everything that can be decrypted now.
    std::string read() {
        std::string text;
        std::array<std::byte, 20'000> room{};
        std::size_t got = 0;
        while ((last = session->read(room, got)) == Step::Done || last == Step::NeedsTurn) {
            text.append(reinterpret_cast<const char*>(room.data()), got);
            if (last == Step::NeedsTurn) session->begin_turn();
        }
        return text;
    }
    std::string sealed(std::string_view text) {
        const std::vector<Slice> parts{Slice::copy_of(text)};
        Session::Cursor at;
        std::string bytes;
        while (at.part < parts.size()) {
            EXPECT_TRUE(session->write(parts, at, 64 * 1024));
            bytes += output();
        }
        return bytes;
    }

    std::unique_ptr<Session> session;
    Step last = Step::NeedsInput;
};

class Sessions : public testing::Test {
protected:
    ~Sessions() override { EXPECT_EQ(ERR_peek_error(), 0UL) << "an error is left in OpenSSL's queue"; }

    /// Shakes hands in pieces of at most `piece` bytes. True: both are done.
    static bool shake(SessionEnd& client, SessionEnd& server, std::size_t piece = 100'000) {
        std::string to_server;
        std::string to_client;
        for (int round = 0; round < 100'000; ++round) {
            if (client.last != Step::Failed) client.last = client.session->shake_hands();
            to_server += client.output();
            if (!to_server.empty() || round > 0) {
                if (!to_server.empty()) server.session->feed(Slice::copy_of(to_server.substr(0, piece)));
                to_server.erase(0, piece);
                if (server.last != Step::Failed) server.last = server.session->shake_hands();
                to_client += server.output();
            }
            if (client.last == Step::Failed || server.last == Step::Failed) return false;
            if (client.last == Step::Done && server.last == Step::Done && to_client.empty()) return true;
            if (client.last == Step::NeedsInput && !to_client.empty()) {
                client.session->feed(Slice::copy_of(to_client.substr(0, piece)));
                to_client.erase(0, piece);
            }
        }
        return false;
    }
    /// The server's reason for refusing this client, which hears none.
    static std::string refusal(const Shared& client_has, const Shared& server_has) {
        SessionEnd client{client_has, Side::Client};
        SessionEnd server{server_has, Side::Server};
        EXPECT_FALSE(shake(client, server));
        EXPECT_EQ(server.output(), "") << "the client is told why";
        return server.last == Step::Failed ? server.session->error().message() : "no error";
    }

    /// A file with both of them.
    std::string both(const Authority& one, const Authority& other) const {
        std::ifstream first{one.file()};
        std::ifstream second{other.file()};
        return folder_.write("both.pem", std::string{std::istreambuf_iterator<char>{first}, {}} +
                                             std::string{std::istreambuf_iterator<char>{second}, {}});
    }

    Folder folder_;
    Authority authority_{folder_};
    Shared certificates_ = authority_.credentials("node");
    Shared secrets_ = secrets(folder_, "new " + secret_of('1') + "\nold " + secret_of('2'));
};

} // namespace

TEST_F(Sessions, ShakeHandsAndTalkWhateverPiecesTheBytesComeIn) {
    for (const Shared& credentials : {certificates_, secrets_})
        for (const std::size_t piece :
             {std::size_t{1}, std::size_t{7}, std::size_t{500}, std::size_t{100'000}}) {
            SessionEnd client{credentials, Side::Client};
            SessionEnd server{credentials, Side::Server};
            ASSERT_TRUE(shake(client, server, piece));
            EXPECT_EQ(client.session->binding(), server.session->binding());
            EXPECT_NE(client.session->binding(), (std::array<std::byte, 32>{}));
            const std::string said(50'000, 'x');
            const std::string sealed = client.sealed(said);
            EXPECT_EQ(sealed.find("xxxxxxxx"), std::string::npos);
            std::string heard;
            for (std::size_t at = 0; at < sealed.size(); at += piece) {
                server.session->feed(Slice::copy_of(std::string_view{sealed}.substr(at, piece)));
                heard += server.read();
            }
            EXPECT_EQ(heard, said);
        }
}

TEST_F(Sessions, KnockBeforeAnythingElseAndGoOnIfThatIsNotEnough) {
    for (const Shared& credentials : {certificates_, secrets_}) {
        SessionEnd client{credentials, Side::Client};
        SessionEnd server{credentials, Side::Server};
        tls::Knock knock{};
        knock.fill(std::byte{7});
        client.session->knock(knock);
        EXPECT_EQ(client.session->shake_hands(), Step::NeedsInput);
        server.session->feed(Slice::copy_of(client.output()));
        ASSERT_EQ(server.session->shake_hands(), Step::Knocked);
        EXPECT_EQ(server.session->knocked(), knock);
        EXPECT_EQ(server.output(), "");
        EXPECT_EQ(server.session->shake_hands(), Step::NeedsInput);
        client.session->feed(Slice::copy_of(server.output()));
        EXPECT_EQ(client.session->shake_hands(), Step::Done);
        server.session->feed(Slice::copy_of(client.output()));
        EXPECT_EQ(server.session->shake_hands(), Step::Done);
    }
}

TEST_F(Sessions, OfTwoConnectionsHaveDifferentBindings) {
    SessionEnd a{secrets_, Side::Client};
    SessionEnd b{secrets_, Side::Server};
    SessionEnd c{secrets_, Side::Client};
    SessionEnd d{secrets_, Side::Server};
    ASSERT_TRUE(shake(a, b) && shake(c, d));
    EXPECT_NE(a.session->binding(), c.session->binding());
}

TEST_F(Sessions, WriteFullRecordsWhereverThePartsBegin) {
    SessionEnd client{certificates_, Side::Client};
    SessionEnd server{certificates_, Side::Server};
    ASSERT_TRUE(shake(client, server));
    std::vector<Slice> parts;
    for (int i = 0; i < 64; ++i) parts.push_back(Slice::copy_of(std::string(1024, 'x')));
    parts.push_back(Slice{});
    Session::Cursor at;
    ASSERT_TRUE(client.session->write(parts, at, 1'000'000));
    EXPECT_EQ(at.part, parts.size());
    EXPECT_EQ(client.output().size(), 64U * 1024 + 4 * 22); // four records, each with 22 bytes more
}

TEST_F(Sessions, CertificateOfAForeignAuthorityIsRefusedWithoutAWord) {
    const Authority other{folder_, "foreign"};
    const Shared foreign = other.credentials("stranger");
    // The client refuses first where it trusts only its own authority; one that trusts both reaches the
    // server.
    tls::CertificateFiles files = other.issue("spy");
    files.authorities = both(authority_, other);
    EXPECT_THAT(refusal(Credentials::load(files).value(), certificates_),
                testing::AllOf(HasSubstr("certificate is refused"), HasSubstr("CN=foreign")));
    SessionEnd client{foreign, Side::Client};
    SessionEnd server{certificates_, Side::Server};
    EXPECT_FALSE(shake(client, server));
    EXPECT_THAT(client.session->error().message(), HasSubstr("certificate is refused"));
}

TEST_F(Sessions, SayWhatIsBetweenTheirCertificateAndThePeersAuthority) {
    const Authority between{folder_, "between", authority_};
    tls::CertificateFiles files = between.issue("below");
    files.authorities = both(authority_, between); // and not in the chain's file
    SessionEnd client{Credentials::load(files).value(), Side::Client};
    SessionEnd server{certificates_, Side::Server};
    EXPECT_TRUE(shake(client, server)) << server.session->error().message();
}

TEST_F(Sessions, PeerOutsideItsCertificatesTimeIsLeftToTheCaller) {
    const Shared expired = authority_.credentials("expired", {.until = {today.ms - 1000}});
    SessionEnd client{expired, Side::Client};
    SessionEnd server{certificates_, Side::Server};
    ASSERT_TRUE(shake(client, server));
    ASSERT_TRUE(server.session->out_of_date());
    EXPECT_THAT(*server.session->out_of_date(),
                testing::AllOf(HasSubstr("expired"), HasSubstr(to_utc(today))));
    EXPECT_FALSE(client.session->out_of_date());
}

/// One context with both kinds would not ask for a certificate where a secret is known.
TEST_F(Sessions, SecretIsNoCertificateAndTheOtherWayRound) {
    // A client of OpenSSL's own, which would take any answer.
    const tls::OwnedSsl client{SSL_new(secrets_->impl().context.get())};
    BIO* const to_client = BIO_new(BIO_s_mem());
    BIO* const from_client = BIO_new(BIO_s_mem());
    SSL_set_bio(client.get(), to_client, from_client);
    SSL_set_verify(client.get(), SSL_VERIFY_NONE, nullptr);
    SSL_set_connect_state(client.get());
    SessionEnd server{certificates_, Side::Server};
    for (int round = 0; round < 4 && server.last == Step::NeedsInput; ++round) {
        EXPECT_EQ(SSL_do_handshake(client.get()), round == 0 ? -1 : 1);
        char* bytes = nullptr;
        const long size = BIO_get_mem_data(from_client, &bytes);
        server.session->feed(Slice::copy_of(std::string_view{bytes, static_cast<std::size_t>(size)}));
        ASSERT_EQ(BIO_reset(from_client), 1);
        server.last = server.session->shake_hands();
        const std::string answer = server.output();
        BIO_write(to_client, answer.data(), static_cast<int>(answer.size()));
    }
    ASSERT_EQ(server.last, Step::Failed);
    EXPECT_THAT(server.session->error().message(), HasSubstr("did not return a certificate"));
    ERR_clear_error();
    EXPECT_NE(refusal(certificates_, secrets_), "no error");
}

TEST_F(Sessions, CertificateIsNoAnswerToWhoKnowsASecret) {
    SessionEnd client{secrets_, Side::Client};
    SessionEnd server{certificates_, Side::Server};
    EXPECT_FALSE(shake(client, server));
    EXPECT_EQ(client.last, Step::Failed);
}

TEST_F(Sessions, UnknownIdAndWrongSecretFailAlike) {
    const std::string wrong = refusal(secrets(folder_, "new " + secret_of('3')), secrets_);
    const std::string unknown = refusal(secrets(folder_, "who " + secret_of('1')), secrets_);
    EXPECT_EQ(wrong, unknown);
    EXPECT_NE(wrong, "no error");
}

TEST_F(Sessions, EverySecretOfAServerIsTaken) {
    SessionEnd client{secrets(folder_, "old " + secret_of('2')), Side::Client};
    SessionEnd server{secrets_, Side::Server};
    EXPECT_TRUE(shake(client, server));
    EXPECT_FALSE(server.session->has_certificate());
}

TEST_F(Sessions, NamesAreTakenLiterallyAndFromTheAlternativeNamesOnly) {
    const Shared named =
        authority_.credentials("named", {.names = {"DNS:node-1.example", "DNS:*.wild.example", "IP:10.0.0.1",
                                                   "IP:fd00::1", "URI:muster://bank/node-1:2551"},
                                         .common_name = "common.example"});
    SessionEnd client{named, Side::Client};
    SessionEnd server{certificates_, Side::Server};
    ASSERT_TRUE(shake(client, server));
    for (const char* const covered : {"node-1.example", "node-1.example.", "10.0.0.1", "fd00::1"})
        EXPECT_TRUE(server.session->covers(covered)) << covered;
    for (const char* const foreign : {"node-2.example", "example", "a.wild.example", "common.example",
                                      "10.0.0.2", "fd00::2", "", ".", "node-1.example..", "10.0.0.1."})
        EXPECT_FALSE(server.session->covers(foreign)) << foreign;
    EXPECT_EQ(server.session->uris(), std::vector<std::string>{"muster://bank/node-1:2551"});
}

TEST_F(Sessions, RenewTheirKeysInBothDirectionsBeforeTheLimit) {
    constexpr std::uint64_t records_per_key = 8;
    SessionEnd client{certificates_, Side::Client, today, records_per_key};
    SessionEnd server{certificates_, Side::Server, today, records_per_key};
    ASSERT_TRUE(shake(client, server));
    for (int i = 0; i < 100; ++i) {
        server.session->feed(Slice::copy_of(client.sealed("there")));
        ASSERT_EQ(server.read(), "there");
        client.session->feed(Slice::copy_of(server.sealed("back")));
        ASSERT_EQ(client.read(), "back");
    }
    EXPECT_GE(client.session->key_updates(), 100 / records_per_key);
    EXPECT_GE(server.session->key_updates(), 100 / records_per_key);
}

TEST_F(Sessions, AskAPeerThatDoesNotRenewItsKeys) {
    SessionEnd client{certificates_, Side::Client, today, 1'000'000};
    SessionEnd server{certificates_, Side::Server, today, 8};
    ASSERT_TRUE(shake(client, server));
    for (int i = 0; i < 100; ++i) {
        server.session->feed(Slice::copy_of(client.sealed("there")));
        ASSERT_EQ(server.read(), "there");
        client.session->feed(Slice::copy_of(server.sealed("back")));
        ASSERT_EQ(client.read(), "back");
    }
    EXPECT_GE(client.session->key_updates(), 4U);
}

TEST_F(Sessions, PeerThatNeverRenewsItsKeysIsGivenUp) {
    SessionEnd client{certificates_, Side::Client, today, 1'000'000};
    SessionEnd server{certificates_, Side::Server, today, 8};
    ASSERT_TRUE(shake(client, server));
    int heard = 0;
    for (; heard < 1000 && server.last != Step::Failed; ++heard) {
        server.session->feed(Slice::copy_of(client.sealed("there"))); // and it hears nothing
        server.read();
    }
    EXPECT_LE(heard, 70);
    EXPECT_THAT(server.session->error().message(), HasSubstr("does not update its keys"));
}

TEST_F(Sessions, SmallRecordsTakeOneTurnAfterAnother) {
    SessionEnd client{certificates_, Side::Client};
    SessionEnd server{certificates_, Side::Server};
    ASSERT_TRUE(shake(client, server));
    std::string flood;
    for (int i = 0; i < 2000; ++i) flood += client.sealed("x");
    server.session->feed(Slice::copy_of(flood));
    std::array<std::byte, 4096> room{};
    std::size_t got = 0;
    server.session->begin_turn();
    EXPECT_EQ(server.session->read(room, got), Step::Done);
    EXPECT_EQ(got, Session::records_per_turn_max);
    EXPECT_EQ(server.session->read(room, got), Step::NeedsTurn);
    server.session->begin_turn();
    EXPECT_EQ(server.session->read(room, got), Step::Done);
}

TEST_F(Sessions, PeerThatOnlyRenewsItsKeysIsGivenUp) {
    SessionEnd client{certificates_, Side::Client, today, 0}; // before each write
    SessionEnd server{certificates_, Side::Server};
    ASSERT_TRUE(shake(client, server));
    // Only the records that renew: each write is a KeyUpdate of 27 bytes and the data behind it.
    std::string flood;
    for (int i = 0; i < 100; ++i) flood += client.sealed("x").substr(0, 27);
    server.session->feed(Slice::copy_of(flood));
    EXPECT_EQ(server.read(), "");
    EXPECT_EQ(server.last, Step::Failed);
}

TEST_F(Sessions, AnyChangedByteEndsThem) {
    for (const std::size_t place : {std::size_t{0}, std::size_t{4}, std::size_t{5}, std::size_t{30}}) {
        SessionEnd client{secrets_, Side::Client};
        SessionEnd server{secrets_, Side::Server};
        ASSERT_TRUE(shake(client, server));
        std::string sealed = client.sealed("a tell that somebody on the path would change");
        sealed[place] = static_cast<char>(sealed[place] ^ 1);
        server.session->feed(Slice::copy_of(sealed));
        EXPECT_EQ(server.read(), "");
        if (place == 4) continue; // a longer record: its end is awaited
        EXPECT_EQ(server.last, Step::Failed) << place;
    }
}

TEST_F(Sessions, RepeatedRecordEndsThem) {
    SessionEnd client{secrets_, Side::Client};
    SessionEnd server{secrets_, Side::Server};
    ASSERT_TRUE(shake(client, server));
    const std::string sealed = client.sealed("once");
    server.session->feed(Slice::copy_of(sealed));
    EXPECT_EQ(server.read(), "once");
    server.session->feed(Slice::copy_of(sealed));
    EXPECT_EQ(server.read(), "");
    EXPECT_EQ(server.last, Step::Failed);
}

TEST_F(Sessions, EndlessHandshakeIsGivenUp) {
    SessionEnd server{secrets_, Side::Server};
    // Records of a ClientHello that claims 16 MiB.
    std::string hello{"\x16\x03\x01\x40\x00\x01\xff\xff\xff", 9};
    hello += std::string(0x4000 - 4, 'x');
    for (int i = 0; i < 10 && server.last != Step::Failed; ++i) {
        server.session->feed(Slice::copy_of(hello));
        server.last = server.session->shake_hands();
    }
    EXPECT_EQ(server.last, Step::Failed);
}

TEST_F(Sessions, LastWordIsAnEndOfTheStream) {
    SessionEnd client{secrets_, Side::Client};
    SessionEnd server{secrets_, Side::Server};
    ASSERT_TRUE(shake(client, server));
    std::string bytes = client.sealed("goodbye");
    client.session->finish();
    bytes += client.output();
    server.session->feed(Slice::copy_of(bytes));
    EXPECT_EQ(server.read(), "goodbye");
    EXPECT_EQ(server.session->error().code, Errc::end_of_stream);
}

TEST_F(Sessions, TrustAnIntermediateWithoutItsSiblings) {
    const Authority ours{folder_, "ours", authority_};
    const Authority sibling{folder_, "sibling", authority_};
    SessionEnd client{ours.credentials("a"), Side::Client};
    SessionEnd server{ours.credentials("b"), Side::Server};
    EXPECT_TRUE(shake(client, server));
    tls::CertificateFiles files = sibling.issue("c");
    files.authorities = both(authority_, sibling);
    EXPECT_THAT(refusal(Credentials::load(files).value(), ours.credentials("b")), HasSubstr("CN=sibling"));
}

TEST_F(Sessions, RefuseWhatARevocationListNames) {
    const Authority issuer{folder_, "issuer", authority_};
    tls::CertificateFiles peer = issuer.issue("peer");
    peer.authorities = both(authority_, issuer);
    const auto server_with = [&](const std::string& crl, const std::string& authorities) {
        tls::CertificateFiles own = authority_.issue("own");
        own.authorities = authorities;
        return tls::load_certificates(own, {.crl = crl}).value();
    };
    const Shared client_has = Credentials::load(peer).value();
    for (const bool is_der : {false, true})
        EXPECT_THAT(
            refusal(client_has, server_with(issuer.revoke("crl", {peer.chain}, is_der), peer.authorities)),
            HasSubstr("certificate revoked (CN=node, issued by CN=issuer)"));
    for (const std::string& authorities : {authority_.file(), peer.authorities})
        EXPECT_THAT(refusal(client_has, server_with(authority_.revoke("crl", {issuer.file()}), authorities)),
                    HasSubstr("certificate revoked (CN=issuer"));
    // Another CA with the issuer's name revokes nothing.
    const Authority impostor{folder_, "issuer"};
    const std::string lists =
        content_of(authority_.revoke("crl", {})) + content_of(impostor.revoke("crl", {peer.chain}));
    SessionEnd client{client_has, Side::Client};
    SessionEnd server{server_with(folder_.write("crl", lists), authority_.file()), Side::Server};
    EXPECT_TRUE(shake(client, server));
}

TEST_F(Sessions, MatchAWildcardForOneLabelIfTheOptionSaysSo) {
    const tls::CertificateFiles files =
        authority_.issue("any", {.names = {"DNS:*.pods.example.org", "DNS:n*.example.org"}});
    for (const bool wildcards : {false, true}) {
        const Shared own = tls::load_certificates(files, {.wildcards = wildcards}).value();
        SessionEnd client{own, Side::Client};
        SessionEnd server{own, Side::Server};
        ASSERT_TRUE(shake(client, server));
        EXPECT_EQ(server.session->covers("a.pods.example.org"), wildcards);
        EXPECT_EQ(server.session->covers("a.pods.example.org."), wildcards);
        for (const char* host :
             {"a.b.pods.example.org", "pods.example.org", "n1.example.org", ".example.org"})
            EXPECT_FALSE(server.session->covers(host)) << host;
        EXPECT_EQ(tls::missing_name(*own, "a.pods.example.org", {})
                      .value_or("")
                      .ends_with("tls-wildcards on all nodes"),
                  !wildcards);
    }
}

TEST_F(Sessions, WithOnlyP256MeetOnesThatPreferX25519) {
    for (const bool client_is_limited : {false, true}) {
        const Shared limited = Credentials::of_secrets("one " + secret_of('1')).value();
        const Shared usual = Credentials::of_secrets("one " + secret_of('1')).value();
        ASSERT_EQ(SSL_CTX_set1_groups_list(limited->impl().context.get(), "P-256"), 1);
        SessionEnd client{client_is_limited ? limited : usual, Side::Client};
        SessionEnd server{client_is_limited ? usual : limited, Side::Server};
        EXPECT_TRUE(shake(client, server)) << client_is_limited;
    }
}

} // namespace muster::test
