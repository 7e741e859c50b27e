// SPDX-License-Identifier: Apache-2.0
/// What the error of an ask says about the connection to the asked node.
#include "node/messaging/asks/ask_diagnosis.hpp"

#include "world.hpp"
#include <gmock/gmock.h>
#include <muster/tls/credentials.hpp>

namespace muster::test {
namespace {

/// Machine 0 is a cluster of its own, which answers "/echo" and never answers "/mute". Machine 1 joins
/// nobody.
struct ExplainedAsks : testing::Test {
    static constexpr const char* plain_timeout = "no reply arrived before the timeout; the ask may have run";

    ExplainedAsks() {
        for (int i = 0; i < 2; ++i) world.add_host();
        server_address = world.address_of(0);
        server_config = world.config(0);
        server_config.daemon.cluster.seed_nodes = {world.address_of(0)};
        client_config = world.config(1);
        client_config.daemon.cluster.seed_nodes.clear();
        client_config.daemon.workers = 1;
    }
    void start_server() {
        server = &world.start(0, server_config);
        const auto echo = [this](const Delivery& request) {
            ++ran;
            request.reply(text("done"));
        };
        handlers.push_back(server->node->receive("/echo", echo).value());
        handlers.push_back(server->node->receive("/mute", [](const Delivery&) {}).value());
    }
    void start() {
        start_server();
        client = &world.start(1, client_config);
    }
    /// From the client's worker. Nothing if the reply arrives.
    std::optional<Error> ask(std::string_view path, std::chrono::milliseconds timeout = 1s) {
        const ActorAddress to = ActorAddress::of(server_address, path).value();
        const auto outcome = std::make_shared<std::optional<std::optional<Error>>>();
        client->daemon().workers().front()->post([this, to, timeout, outcome] {
            client->daemon().async_ask(to, text("?"), timeout, [outcome](const result<Answer>& reply) {
                outcome->emplace(reply ? std::nullopt : std::optional{reply.error()});
            });
        });
        world.run_until([&] { return outcome->has_value(); });
        return outcome->value();
    }
    static auto fails(Errc code, const testing::Matcher<std::string>& advice) {
        return testing::Optional(
            testing::AllOf(testing::Field(&Error::code, code), testing::Field(&Error::advice, advice)));
    }

    RemoteAdapterConfig server_config;
    RemoteAdapterConfig client_config;
    int ran = 0;
    World world;
    Address server_address;
    SimNode* server = nullptr;
    SimNode* client = nullptr;
    std::vector<Registration> handlers;
};

TEST_F(ExplainedAsks, NameTheAdvertisedAddressOfAnAskerThatCannotBeDialled) {
    client_config.transport.advertised_host = "inner";
    start();
    const auto diagnosis =
        testing::AllOf(testing::StartsWith(plain_timeout), testing::HasSubstr("set advertise"),
                       testing::HasSubstr("cannot reach this node at its advertised address inner:2551"),
                       testing::HasSubstr("the ask may have run"));
    EXPECT_THAT(ask("/echo"), fails(Errc::timed_out, diagnosis));
    EXPECT_THAT(ask("/echo", 50s), fails(Errc::timed_out, diagnosis)) << "after the connection was idle";
    EXPECT_EQ(ran, 2);
}

TEST_F(ExplainedAsks, DoNotDoubtTheAddressOnceAReplyHasArrived) {
    start();
    EXPECT_EQ(ask("/echo"), std::nullopt);
    EXPECT_THAT(ask("/mute"), fails(Errc::timed_out, plain_timeout));
    world.network.run_for(10min);
    EXPECT_THAT(ask("/mute"), fails(Errc::timed_out, plain_timeout)) << "on a new connection";
}

TEST_F(ExplainedAsks, DoNotDoubtTheAddressOnceTheAskedNodeHasDied) {
    client_config.transport.advertised_host = "inner";
    start();
    EXPECT_THAT(ask("/echo"), fails(Errc::timed_out, testing::HasSubstr("set advertise")));
    handlers.clear();
    server->kill();
    for (int attempt = 0; attempt < 2; ++attempt) {
        const std::optional<Error> failure = ask("/echo");
        ASSERT_TRUE(failure);
        EXPECT_TRUE(*failure == Errc::timed_out || *failure == Errc::unreachable || *failure == Errc::reset)
            << failure->message();
        EXPECT_THAT(failure->advice, testing::Not(testing::HasSubstr("advertise")));
    }
}

TEST_F(ExplainedAsks, PassOnThatAnotherNodeHasTheAdvertisedAddress) {
    world.add_host();
    RemoteAdapterConfig member = world.config(2);
    member.daemon.cluster.seed_nodes = {world.address_of(0)};
    start_server();
    world.start(2, member);
    ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
    client_config.transport.advertised_host = *world.address_of(2).host;
    client = &world.start(1, client_config);
    EXPECT_THAT(ask("/echo"), fails(Errc::timed_out, testing::HasSubstr("advertise another address")));
    EXPECT_EQ(ran, 0);
}

TEST_F(ExplainedAsks, DoNotDoubtTheAddressOfAMember) {
    client_config.daemon.cluster.seed_nodes = {world.address_of(0)};
    start();
    ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
    EXPECT_THAT(ask("/mute"), fails(Errc::timed_out, plain_timeout));
}

TEST_F(ExplainedAsks, DoNotDoubtTheAddressIfNoConnectionCameAbout) {
    start();
    world.cut({world.hosts[0]}, {world.hosts[1]});
    EXPECT_THAT(ask("/echo"), fails(Errc::timed_out, plain_timeout));
}

TEST_F(ExplainedAsks, PassOnTheRightSpellingOfTheAddress) {
    start();
    world.network.set_name("alias", {world.network.address(world.hosts[0], World::port)});
    server_address.host = "alias";
    const auto refusal = testing::HasSubstr("this node is " + world.address_of(0).to_string());
    EXPECT_THAT(ask("/echo"),
                fails(Errc::unreachable, testing::AllOf(refusal, testing::HasSubstr("not run"))));
    EXPECT_THAT(ask("/echo"), fails(Errc::timed_out, refusal)) << "before the next attempt";
    server_address = world.address_of(0);
    EXPECT_EQ(ask("/echo"), std::nullopt);
}

TEST_F(ExplainedAsks, PassOnAnotherClusterNameUntilAHandshakeSucceeds) {
    server_config.transport.cluster_name = "other";
    server_config.daemon.cluster.seed_nodes.clear();
    start();
    EXPECT_THAT(ask("/echo"),
                fails(Errc::unreachable, testing::HasSubstr("belongs to cluster other, not test")));

    handlers.clear();
    server->kill();
    server_config.transport.cluster_name = "test";
    start_server();
    EXPECT_EQ(ask("/echo", 10s), std::nullopt);
    EXPECT_THAT(ask("/mute"), fails(Errc::timed_out, plain_timeout));
}

TEST_F(ExplainedAsks, PassOnAFailureOfTls) {
    const auto secured_by = [](char digit) {
        return TlsOptions{.mode = Tls::Require,
                          .credentials =
                              tls::Credentials::of_secrets("a " + std::string(63, '0') + digit).value()};
    };
    server_config.transport.tls = secured_by('1');
    client_config.transport.tls = secured_by('2');
    start();
    const auto cause = testing::ContainsRegex("the last handshake failed: .*TLS");
    EXPECT_THAT(ask("/echo"), fails(Errc::timed_out, cause));
    EXPECT_THAT(ask("/echo", 50s), fails(Errc::unreachable, cause));
}

std::string diagnosis_of(const AskDiagnosis& diagnosis, const Address& peer) {
    Error why{Errc::timed_out, {}, {}};
    diagnosis.explain(peer, why);
    return why.advice;
}

Address diagnosed_node(std::size_t number) {
    return Address::remote("akka.tcp", "test", "h" + std::to_string(number), 1);
}

TEST(AskDiagnosis, ForgetsTheOldestFindingAtItsLimit) {
    AskDiagnosis diagnosis{diagnosed_node(0)};
    for (std::size_t i = 1; i <= AskDiagnosis::addresses_max; ++i)
        diagnosis.on_handshake_failed(diagnosed_node(i), "no");
    diagnosis.on_handshake_failed(diagnosed_node(1), "again");
    diagnosis.on_handshake_failed(diagnosed_node(AskDiagnosis::addresses_max + 1), "no");
    EXPECT_THAT(diagnosis_of(diagnosis, diagnosed_node(1)), testing::EndsWith("again"));
    EXPECT_EQ(diagnosis_of(diagnosis, diagnosed_node(2)), "");
    EXPECT_THAT(diagnosis_of(diagnosis, diagnosed_node(3)), testing::EndsWith("no"));
}

TEST(AskDiagnosis, KeepsADenialAcrossHandshakesUntilThePeersProcessEnds) {
    for (const LinkEvent end :
         {LinkEvent::GoodbyeStopping, LinkEvent::OtherIncarnation, LinkEvent::ProcessEnded}) {
        AskDiagnosis diagnosis{diagnosed_node(0)};
        diagnosis.on_handshake_failed(diagnosed_node(1), "address-taken: by h2");
        diagnosis.on_link(diagnosed_node(1), LinkEvent::EndedWithoutGoodbye);
        diagnosis.on_link(diagnosed_node(1), LinkEvent::Established);
        EXPECT_EQ(diagnosis_of(diagnosis, diagnosed_node(1)),
                  "; that node denied this node's address: address-taken: by h2");
        diagnosis.on_link(diagnosed_node(1), end);
        EXPECT_EQ(diagnosis_of(diagnosis, diagnosed_node(1)), "");
    }
}

TEST(AskDiagnosis, KeepsTheDenialOfAMemberWhenTheMembershipChanges) {
    AskDiagnosis diagnosis{diagnosed_node(0)};
    diagnosis.set_has_other_members(true);
    diagnosis.on_handshake_failed(diagnosed_node(1), "address-taken: by h2");
    diagnosis.set_has_other_members(true);
    EXPECT_THAT(diagnosis_of(diagnosis, diagnosed_node(1)), testing::EndsWith("by h2"));
}

TEST(AskDiagnosis, CutsThePeersWordsAndKeepsThemOnOneLine) {
    AskDiagnosis diagnosis{diagnosed_node(0)};
    diagnosis.on_handshake_failed(diagnosed_node(1), "a\n" + std::string(10'000, 'x'));
    EXPECT_THAT(diagnosis_of(diagnosis, diagnosed_node(1)),
                testing::EndsWith(": a?" + std::string(AskDiagnosis::cause_bytes_max - 2, 'x')));
}

} // namespace
} // namespace muster::test
