// SPDX-License-Identifier: Apache-2.0
/// The asks of a node that advertises loopback, to which only its own machine can reply.
#include "node/messaging/asks/loopback_asks.hpp"

#include "world.hpp"
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <gmock/gmock.h>

namespace muster::test {
namespace {

/// The asker runs on machine 1. The server runs on machine 0, or beside the asker.
struct AsksFromLoopback : testing::TestWithParam<bool> {
    static constexpr std::uint16_t server_port = 2552;

    AsksFromLoopback() {
        for (int i = 0; i < 2; ++i) world.add_host();
        RemoteAdapterConfig config = world.config(1);
        config.transport.listen_host = "127.0.0.1";
        config.daemon.cluster.seed_nodes.clear();
        asker = &world.start(1, config);
    }
    /// The parameter says whether the server advertises a name.
    void start_server(std::size_t machine) {
        RemoteAdapterConfig config = world.config(machine);
        config.transport.listen_port = server_port;
        config.daemon.cluster.seed_nodes.clear();
        if (GetParam()) config.transport.advertised_host = "server.test";
        world.network.set_name("server.test", {world.network.address(world.hosts[machine], 0)});
        server_runtime = world.network.make_runtime(world.hosts[machine]);
        server.emplace(Node::start(*server_runtime, config).value());
        handler = server
                      ->receive("/echo",
                                [this](const Delivery& request) {
                                    handled.emplace_back(Slice{request.payload()}.text());
                                    request.reply(text("done"));
                                })
                      .value();
    }
    void ask(const std::string& payload) {
        asker->daemon().async_ask(server->actor("/echo"), text(payload), 1min,
                                  [this](const result<Answer>& reply) {
                                      outcomes.push_back(reply ? "replied" : reply.error().message());
                                      if (!reply) codes.push_back(reply.error().code);
                                  });
    }

    std::vector<std::string> handled;
    std::vector<std::string> outcomes;
    std::vector<Errc> codes;
    World world;
    SimNode* asker = nullptr;
    std::unique_ptr<sim::Runtime> server_runtime;
    std::optional<Node> server;
    Registration handler;
};

INSTANTIATE_TEST_SUITE_P(ByName, AsksFromLoopback, testing::Bool());

TEST_P(AsksFromLoopback, FailUnsentIfTheNodeIsOnAnotherMachine) {
    start_server(0);
    // The second ask finds the place known, and the third finds it out of date.
    for (const Duration pause : {1s, 30s, 1s}) {
        ask("pay");
        world.network.run_for(pause);
    }
    EXPECT_THAT(codes, testing::ElementsAre(Errc::unreachable, Errc::unreachable, Errc::unreachable));
    EXPECT_THAT(outcomes,
                testing::Each(testing::HasSubstr("127.0.0.1:2551, so the ask has not run; set listen")));
    EXPECT_THAT(handled, testing::IsEmpty());
}

TEST_P(AsksFromLoopback, DoNotStopTellsToThatNode) {
    start_server(0);
    ask("pay");
    EXPECT_EQ(asker->daemon().tell(server->actor("/echo"), text("note")), TellResult::Queued);
    world.network.run_for(5s);
    EXPECT_THAT(handled, testing::ElementsAre("note"));
}

TEST_P(AsksFromLoopback, AreAnsweredInOrderAtAnotherAddressOfTheSameMachine) {
    start_server(1);
    for (const char* const payload : {"1", "2", "3"}) ask(payload);
    world.network.run_for(5s);
    ask("4");
    world.network.run_for(5s);
    EXPECT_THAT(handled, testing::ElementsAre("1", "2", "3", "4"));
    EXPECT_THAT(outcomes, testing::ElementsAre("replied", "replied", "replied", "replied"));
}

TEST_P(AsksFromLoopback, AreNotSentIfCancelledDuringTheLookup) {
    start_server(1);
    boost::asio::cancellation_signal signal;
    const auto note = [this](const result<Answer>& reply) {
        if (!reply) codes.push_back(reply.error().code);
    };
    asker->daemon().async_ask(server->actor("/echo"), text("cancelled"), 1min,
                              boost::asio::bind_cancellation_slot(signal.slot(), note));
    signal.emit(boost::asio::cancellation_type::terminal);
    ask("kept");
    world.network.run_for(5s);
    EXPECT_THAT(codes, testing::ElementsAre(Errc::cancelled));
    // An ask to an IP address needs no lookup, and is queued at once.
    using Payloads = std::vector<std::string>;
    EXPECT_EQ(handled, (GetParam() ? Payloads{"kept"} : Payloads{"cancelled", "kept"}));
}

TEST_P(AsksFromLoopback, WaitForALookupInBoundedMemory) {
    start_server(0);
    const std::string large(LoopbackAsks::waiting_bytes_max / 2, 'x');
    for (int i = 0; i < 2; ++i) ask(large);
    world.network.run_for(1s);
    EXPECT_THAT(codes, testing::UnorderedElementsAre(Errc::unreachable,
                                                     GetParam() ? Errc::limit_reached : Errc::unreachable));
}

} // namespace
} // namespace muster::test
