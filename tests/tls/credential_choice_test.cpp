// SPDX-License-Identifier: Apache-2.0
// Handshakes between nodes that keep previous credentials.
#include "tls/credential_choice.hpp"

#include "pki.hpp"
#include "tls/session.hpp"
#include <algorithm>
#include <gtest/gtest.h>
#include <random>

namespace muster::test {
namespace {

/// The parameter says whether they are secrets. All secrets have one id, and all CAs one name.
class PreviousCredentials : public testing::TestWithParam<bool> {
protected:
    using Versions = std::vector<std::size_t>; ///< newest first

    PreviousCredentials() {
        for (const char digit : {'0', '1', '2', '3', '4'}) versions_.push_back(make(GetParam(), digit));
    }
    std::shared_ptr<const tls::Credentials> make(bool is_secret, char digit) const {
        if (is_secret) return tls::Credentials::of_secrets("id " + secret_of(digit)).value();
        return Authority{folder_}.credentials("node");
    }
    std::unique_ptr<tls::Session> end(tls::Side side, const Versions& held, bool negotiates = true) const {
        auto session = tls::Session::make(versions_.at(held.front()), side, today, ChunkPool::create(),
                                          tls::records_per_key_default, also_takes_)
                           .value();
        tls::CredentialList previous;
        if (also_takes_) previous.push_back(also_takes_);
        for (std::size_t i = 1; i < held.size(); ++i) previous.push_back(versions_.at(held[i]));
        if (negotiates) session->negotiate(previous);
        return session;
    }
    /// In pieces of random sizes.
    void pass(tls::Session& from, tls::Session& to) {
        std::vector<Slice> parts;
        from.take_output(parts);
        for (const Slice& part : parts)
            for (std::string_view rest = part.text(); !rest.empty();) {
                const std::string_view piece = rest.substr(0, 1 + random_() % 400);
                rest.remove_prefix(piece.size());
                to.feed(Slice::copy_of(piece));
                while (to.shake_hands() == tls::Session::Step::Knocked) ++knocks_;
            }
    }
    bool agree(tls::Session& client, tls::Session& server) {
        client.shake_hands();
        for (int round = 0; round < 10; ++round) {
            pass(client, server);
            pass(server, client);
        }
        return client.shake_hands() == tls::Session::Step::Done &&
               server.shake_hands() == tls::Session::Step::Done;
    }
    Versions drawn() {
        Versions held(1 + random_() % (tls::previous_credentials_max + 1));
        for (std::size_t& version : held) version = random_() % versions_.size();
        return held;
    }

    Folder folder_;
    tls::CredentialList versions_;
    std::shared_ptr<const tls::Credentials> also_takes_;
    std::mt19937 random_{1};
    unsigned knocks_ = 0;
};
INSTANTIATE_TEST_SUITE_P(Secrets, PreviousCredentials, testing::Bool());

TEST_P(PreviousCredentials, TheClientsNewestThatTheServerHasAreChosenAndNoOthersWork) {
    for (unsigned seed = 0; seed < 100; ++seed) {
        random_.seed(seed);
        if (seed == 50) also_takes_ = make(!GetParam(), 'f');
        const Versions of_client = drawn();
        const Versions of_server = drawn();
        const auto client = end(tls::Side::Client, of_client);
        const auto server = end(tls::Side::Server, of_server);
        client->knock({});
        const auto common = std::ranges::find_first_of(of_client, of_server);
        ASSERT_EQ(agree(*client, *server), common != of_client.end()) << "seed " << seed;
        ASSERT_EQ(knocks_, seed + 1);
        if (common == of_client.end()) continue;
        EXPECT_FALSE(client->objection(*versions_[*common]) || server->objection(*versions_[*common]))
            << "seed " << seed;
        EXPECT_TRUE(client->has_tried(*versions_[of_client[0]]) &&
                    server->has_tried(*versions_[of_server[0]]))
            << "seed " << seed;
    }
}

TEST_P(PreviousCredentials, APeerThatDoesNotNegotiateGetsTheNewest) {
    EXPECT_TRUE(agree(*end(tls::Side::Client, {1, 0}), *end(tls::Side::Server, {1}, false)));
    EXPECT_TRUE(agree(*end(tls::Side::Client, {1}, false), *end(tls::Side::Server, {1, 0})));
}

TEST_P(PreviousCredentials, AServerLimitsTheAttemptsOfAConnection) {
    EXPECT_TRUE(agree(*end(tls::Side::Client, {1, 1, 1, 1, 0}), *end(tls::Side::Server, {0})));
    EXPECT_FALSE(agree(*end(tls::Side::Client, {1, 1, 1, 1, 1, 0}), *end(tls::Side::Server, {0})));
}

TEST_P(PreviousCredentials, AnArbitraryLastOfferGetsTheNewest) {
    for (unsigned seed = 0; seed < 1000; ++seed) {
        random_.seed(seed);
        std::vector<unsigned char> extension(seed % 50);
        for (unsigned char& byte : extension) byte = static_cast<unsigned char>(random_() % 4 * 2);
        ASSERT_TRUE(tls::CredentialChoice{versions_}.accepts(extension, *versions_[0])) << "seed " << seed;
    }
}

} // namespace
} // namespace muster::test
