// SPDX-License-Identifier: Apache-2.0
/// Sessions and the priority lane, as an application sees them.
#include "node/messaging/session_observers.hpp"
#include "node_pair.hpp"
#include "transport/teller.hpp"
#include <boost/asio/deferred.hpp>
#include <stdexcept>

namespace muster::test {
namespace {

class NodeSessions : public NodePair {
public:
    Registration observe() {
        return node(0).on_session_ended([this](const SessionEnd& end) {
            EXPECT_FALSE(world[0].stopped);
            ends.push_back(end);
        });
    }
    void leave_five_tells_unconfirmed() {
        tell(0, 1, 3);
        world.network.run_for(1s);
        cut(0, 1);
        tell(0, 1, 5);
    }
    void expect_one_end(SessionEnd::Reason reason) {
        world.network.run_for(20s);
        ASSERT_EQ(ends.size(), 1U);
        EXPECT_EQ(ends[0].peer, node(1).unique_address());
        EXPECT_EQ(to_string(ends[0].reason), to_string(reason));
        EXPECT_EQ(ends[0].unconfirmed, 5U);
        EXPECT_EQ(metric(0, "transport.tells.dropped.unconfirmed"), 5);
    }
    /// Pauses the ordinary lane from node 0 to node 1, until `hold` is reset.
    void pause_lane() {
        const auto pause = [&](const Delivery& delivery) {
            ASSERT_NE(delivery.raw().gate, nullptr);
            hold = (*delivery.raw().gate)->hold();
        };
        const auto handler = node(1).receive(path, pause).value();
        tell(0, 1, 1);
        world.network.run_for(1s);
    }
    std::vector<SessionEnd> ends;
    std::shared_ptr<void> hold;
};

TEST_F(NodeSessions, ReportATimeoutToEveryRegisteredCallback) {
    start([](RemoteAdapterConfig& config) { config.transport.session_timeout = 5s; });
    const auto throws = node(0).on_session_ended([](const SessionEnd&) { throw std::runtime_error("no"); });
    const auto observer = observe();
    observe().end();
    leave_five_tells_unconfirmed();
    expect_one_end(SessionEnd::Reason::TimedOut);
    EXPECT_EQ(metric(0, "node.subscribers.threw"), 1);
}

TEST(SessionEndObservers, KeepTheirOrderWhileEndedOnesAreForgotten) {
    SessionObservers observers;
    std::vector<int> called;
    std::vector<Registration> kept;
    const auto capture = std::make_shared<int>();
    for (int number = 0; number < 3000; ++number) {
        Registration added =
            observers.add([&called, number, capture](const SessionEnd&) { called.push_back(number); });
        if (number % 1000 == 7) kept.push_back(std::move(added));
    }
    SessionEnd end;
    end.unconfirmed = 1;
    observers.notify(end);
    EXPECT_EQ(called, (std::vector{7, 1007, 2007}));
    EXPECT_LE(static_cast<std::size_t>(capture.use_count()), 1 + SweepThreshold::size_min);
}

TEST_F(NodeSessions, ReportTheRemovalOfThePeer) {
    start();
    const auto observer = observe();
    leave_five_tells_unconfirmed();
    node(0).down(world.address_of(1));
    expect_one_end(SessionEnd::Reason::Removed);
}

TEST_F(NodeSessions, ReportTheOwnShutdownBeforeTheNodeStops) {
    start();
    const auto observer = observe();
    leave_five_tells_unconfirmed();
    world[0].destroy_adapter();
    expect_one_end(SessionEnd::Reason::Shutdown);
}

TEST_F(NodeSessions, ThatThePeerHasForgottenFailNoAskThatIsQueuedOrStillToBeAnswered) {
    start([this](RemoteAdapterConfig& config) {
        if (config.transport.listen_host == world.config(1).transport.listen_host)
            config.transport.session_timeout = 2s;
    });
    const auto observer = observe();
    std::vector<Responder> responders;
    const auto keep_asks = [&](const Delivery& delivery) {
        if (delivery.is_question()) responders.push_back(delivery.responder());
    };
    const auto handler = node(1).receive(path, keep_asks).value();
    ask(0, 1);
    leave_five_tells_unconfirmed();
    world.network.run_for(100ms);
    world.network.reset_connections(world.hosts[0], world.hosts[1]);
    world.network.run_for(10s); // node 1 forgets the session after twice its timeout
    ask(0, 1);
    ASSERT_EQ(responders.size(), 1U);

    world.heal();
    expect_one_end(SessionEnd::Reason::Lost);
    EXPECT_EQ(asks.ended, 0U) << asks.last_error;
    for (Responder& responder : responders) responder.reply(text("done"));
    ASSERT_TRUE(wait_for(asks, 2));
    EXPECT_EQ(asks.succeeded, 2U) << asks.last_error;
}

TEST_F(NodeSessions, ALeaverDeliversItsTellsAfterItsRemoval) {
    start({}, 3);
    const auto observer = observe();
    pause_lane();
    const std::string body(4 * kib, 'x');
    for (int i = 0; i < 1000; ++i) ASSERT_EQ(node(0).tell(worker(1), text(body)), TellResult::Queued);
    node(0).leave();
    ASSERT_TRUE(world.run_until([&] { return node(1).snapshot().members().size() == 2; }));
    world.network.run_for(2s);
    EXPECT_FALSE(world[0].stopped);
    hold.reset();
    ASSERT_TRUE(world.run_until([&] { return world[0].stopped.has_value(); }));
    EXPECT_EQ(world[1].sink->count(), 1000U);
    EXPECT_TRUE(ends.empty());
}

TEST_F(NodeSessions, ATellThatIsTooLargeNamesTheSettingThatLimitsIt) {
    start([](RemoteAdapterConfig& config) {
        config.transport.tell_bytes_max = config.transport.frame_bytes_max = mib;
    });
    const std::string body(2 * mib, 'x');
    node(0).async_tell(world.address_of(1), {.target_path = path, .payload = payload_of(body)},
                       replies.token());
    ASSERT_TRUE(wait_for(replies, 1));
    EXPECT_NE(replies.last_error.find("raise tell-bytes-max"), std::string::npos) << replies.last_error;
}

TEST_F(NodeSessions, PrioritySurvivesEveryWayToTellAndAsk) {
    start();
    pause_lane();
    std::size_t sent = 0;
    const auto arrives = [&](const char* way) {
        world.network.run_for(100ms);
        EXPECT_EQ(world[1].sink->count(), ++sent) << way;
        sent = world[1].sink->count();
    };
    const Address to = world.address_of(1);
    const Tell urgent{.target_path = path, .manifest = "m", .priority = true};
    EXPECT_TRUE(typed(0).try_tell(worker(1), TextValue{"stays behind"}));
    node(0).tell(worker(1), urgent);
    arrives("tell");
    node(0).tell_members(path, urgent);
    arrives("tell_members");
    node(0).route(to).tell(urgent);
    arrives("route");
    node(0).route(to).tell_batch({&urgent, 1});
    arrives("tell_batch");
    teller_for(node(0).route(to))->tell(urgent);
    arrives("Teller");
    node(0).async_tell(to, urgent, boost::asio::deferred)(replies.token());
    arrives("async_tell");
    node(0).async_ask(to, urgent, 1h, boost::asio::deferred)(asks.token());
    arrives("async_ask");
    node(0).async_reply(worker(1), urgent, 1h, replies.token());
    arrives("async_reply");

    TypedNode system = typed(0).with_priority();
    EXPECT_TRUE(system.try_tell(worker(1), TextValue{}));
    arrives("typed tell");
    system.async_ask<TextValue>(worker(1), TextValue{}, 1h, asks.token());
    arrives("typed async_ask");
    system.async_reply(worker(1), TextValue{}, 1h, replies.token());
    arrives("typed async_reply");
    const auto echo = system.receive<TextValue>(path, [](const TextValue& value) { return value; }).value();
    EXPECT_TRUE(typed(1).try_tell(worker(0), TextValue{}, worker(1)));
    arrives("typed reply");
}

} // namespace
} // namespace muster::test
