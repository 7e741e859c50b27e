// SPDX-License-Identifier: Apache-2.0
// How connections get to the I/O loops, and on which thread the application is called.
#include "fixture.hpp"

namespace muster::test {
namespace {

class IoLoopConnections : public IoLoopTest {};
INSTANTIATE_TEST_SUITE_P(On, IoLoopConnections, testing::ValuesIn(socket_backends()), backend_name);
class IoLoopConnectionsInVirtualTime : public IoLoopTest {};
INSTANTIATE_TEST_SUITE_P(On, IoLoopConnectionsInVirtualTime, testing::ValuesIn(simulated_backend()),
                         backend_name);
class IoLoopSockets : public IoLoopTest {};
INSTANTIATE_TEST_SUITE_P(On, IoLoopSockets, testing::ValuesIn(real_backends()), backend_name);

TEST_P(IoLoopConnections, AreDividedEvenlyAndAreOneForEachPeerWhoeverDials) {
    start_centre(SinkOn::IoLoops);
    for (std::size_t i = 0; i < 2 * loop_count; ++i) {
        NumberingNode& peer = add_member();
        if (i % 2 == 0) {
            ASSERT_TRUE(delivers(centre, peer));
        }
        ASSERT_TRUE(delivers(peer, centre) && delivers(centre, peer) && delivers(peer, centre));
        EXPECT_THAT(centre.sink->loops_of(peer.address), testing::ElementsAre(i % loop_count));
    }
    EXPECT_TRUE(has_connections(6));
    EXPECT_EQ(total("transport.links.broken") + total("transport.handshakes.failed"), 0);
}

TEST_P(IoLoopConnections, ThatBothSidesDialAtOnceBecomeOne) {
    start_centre(SinkOn::IoLoops);
    for (std::size_t loops = 0; loops <= loop_count; ++loops) {
        NumberingNode& peer = add_member(with_loops(loops));
        peer.tell_many(centre, 100);
        centre.tell_many(peer, 100);
    }
    ASSERT_TRUE(arrive(centre, 400));
    for (const NumberingNode& peer : peers) EXPECT_TRUE(arrive(peer, 100));
    EXPECT_TRUE(has_connections(4));
    EXPECT_EQ(centre.handler.count(LinkEvent::EndedWithoutGoodbye), 0U);
}

TEST_P(IoLoopSockets, OnOneHostMoveToAUnixSocketOfThePeersLoop) {
    TcpTransportOptions with = with_loops();
    with.same_host = SameHost::Auto;
    start_centre(SinkOn::IoLoops, with);
    for (std::size_t i = 0; i < 2 * loop_count; ++i) {
        NumberingNode& peer = add_member(with);
        if (i % 2 == 0) {
            ASSERT_TRUE(delivers(centre, peer));
        }
        ASSERT_TRUE(delivers(peer, centre) && delivers(centre, peer));
        EXPECT_THAT(centre.sink->loops_of(peer.address), testing::ElementsAre(i % loop_count));
    }
    EXPECT_TRUE(run_until([&] { return metric("transport.links.same_host") == 6; }));
    EXPECT_EQ(metric("transport.same_host.failed") + metric("transport.same_host.refused"), 0);
}

TEST_P(IoLoopConnections, LoseNoByteBehindTheHelloWhereverItIsCut) {
    start_centre(SinkOn::NodeLoop);
    RawPeer nobody{*runtime_};
    const UniqueAddress sender{Address::remote("akka.tcp", "test", "127.0.0.1", nobody.listen()), Uid{7}};
    std::string bytes{wire::encode_frame(hello_from(sender)).value().text()};
    for (const std::int64_t number : {1, 2})
        bytes += wire::encode_frame(Heartbeat{sender.address(), number, 0}).value().text();

    for (std::size_t cut = 1; cut <= bytes.size(); cut += GetParam().simulated ? 1 : 13) {
        centre.handler.messages.clear();
        RawPeer raw{*runtime_};
        raw.dial(*centre.address.port);
        raw.send(bytes.substr(0, cut));
        ASSERT_TRUE(run_until([&] { return raw.connected(); }));
        run_for(2ms);
        raw.send(bytes.substr(cut));
        ASSERT_TRUE(run_until([&] { return centre.handler.messages.size() == 2; })) << cut;
        EXPECT_EQ(std::get<Heartbeat>(centre.handler.messages.back().message).sequence_nr, 2);
    }
}

TEST_P(IoLoopConnectionsInVirtualTime, OfOtherClustersAndHealthChecksNeedNoIoLoop) {
    start_centre(SinkOn::NodeLoop);
    for (std::size_t i = 0; i < loop_count; ++i) stall(i);
    RawPeer foreign{*runtime_};
    RawPeer browser{*runtime_};
    RawPeer health_check{*runtime_};
    RawPeer peer{*runtime_};
    for (RawPeer* const raw : {&foreign, &browser, &health_check, &peer}) raw->dial(*centre.address.port);
    foreign.send(hello_from({Address::remote("akka.tcp", "other", "127.0.0.1", 1), Uid{7}}));
    browser.send(std::string{"GET / HTTP/1.1\r\n\r\n"});
    peer.send(hello_from(absent_node(0)));
    run_for(10ms);
    health_check.close(net::Close::Graceful);
    run_for(1s);

    EXPECT_TRUE(foreign.first<wire::HelloReply>().has_value() && !is_accepted(foreign));
    EXPECT_TRUE(browser.end().has_value());
    EXPECT_EQ(metric("transport.handshakes.empty"), 1);
    EXPECT_TRUE(peer.received().empty());
    process().resume();
    EXPECT_TRUE(run_until([&] { return is_accepted(peer); }));
}

TEST_P(IoLoopConnectionsInVirtualTime, AreNotAnsweredNorReportedWhileAnotherLoopIsStalled) {
    start_centre(SinkOn::NodeLoop);
    connect_members();
    stall(2);
    const Instant sent = runtime_->monotonic_now();
    peers[0].transport->send(centre.address, Heartbeat{peers[0].address, 1, 0});
    NumberingNode& newcomer = add_member(); // for loop 0
    newcomer.tell(centre);
    run_for(500ms);
    EXPECT_TRUE(centre.handler.messages.empty());
    EXPECT_EQ(newcomer.handler.count(LinkEvent::Established), 0U);

    io_loop(2).resume();
    EXPECT_TRUE(run_until([&] { return centre.handler.messages.size() == 1; }));
    EXPECT_TRUE(arrive(centre, loop_count + 1));
    EXPECT_LT(runtime_->monotonic_now() - sent, 600ms);
}

TEST_P(IoLoopConnectionsInVirtualTime, DeliverOnlyRepliesOnceAnotherLoopHasBeenStalledForThreeSeconds) {
    start_centre(SinkOn::IoLoops);
    connect_members();
    stall(2);
    run_for(2s);
    EXPECT_TRUE(delivers(peers[0], centre));

    run_for(1500ms);
    peers[0].tell_many(centre, 5);
    run_for(5s);
    EXPECT_EQ(centre.sink->count(), loop_count + 1);
    ASSERT_EQ(peers[1].tell(centre, 16, true), TellResult::Queued);
    EXPECT_TRUE(arrive(centre, loop_count + 2)) << "a reply is delivered all the same";

    io_loop(2).resume();
    run_for(10ms); // less than the time until the next probe
    EXPECT_EQ(centre.sink->count(), loop_count + 7);
}

TEST_P(IoLoopConnections, AllEndWithARenewalOfTheUid) {
    start_centre(SinkOn::NodeLoop);
    connect_members();
    centre.transport->renew_incarnation(Uid{99});
    for (NumberingNode& peer : peers) {
        centre.transport->send(peer.address, Heartbeat{centre.address, 1, 0});
        ASSERT_TRUE(run_until([&] { return !peer.handler.messages.empty(); }));
        EXPECT_EQ(peer.handler.messages.back().peer.uid(), Uid{99});
        EXPECT_TRUE(delivers(peer, centre));
    }
}

TEST_P(IoLoopConnections, ShowTheirTrafficOnTheNodesThread) {
    start_centre(SinkOn::IoLoops);
    connect_members();
    for (std::size_t i = 0; i < loop_count; ++i) {
        const std::size_t bytes = 100'000 * (i + 1);
        centre.tell(peers[i], bytes);
        peers[i].tell(centre, 2 * bytes);
        PeerTraffic traffic;
        ASSERT_TRUE(run_until([&] {
            traffic = centre.transport->traffic(peers[i].address);
            return traffic.sent_bytes > bytes && traffic.received_bytes > 2 * bytes &&
                   traffic.waiting_bytes == 0;
        }));
        EXPECT_LT(traffic.sent_bytes + traffic.received_bytes, 3 * bytes + 10'000);
    }
    EXPECT_EQ(centre.transport->traffic(absent_node(0).address()).sent_bytes, 0U);
}

/// Records the names of the calls, each of which must be on the Runtime's thread.
struct ThreadCheckingHandler final : TransportHandler {
    explicit ThreadCheckingHandler(net::Runtime& of_node) : runtime(of_node) {}
    void note(const std::string& name) const {
        EXPECT_TRUE(runtime.in_runtime_thread()) << name;
        calls.insert(name);
    }
    bool answer(const std::string& name) const {
        calls.insert(name); // also inside the test's own calls, which are outside every loop
        for (std::size_t i = 0; i < loop_count; ++i)
            EXPECT_FALSE(net::io_loop_of(runtime, i).value()->in_runtime_thread()) << name;
        return true;
    }
    void on_message(const UniqueAddress&, ClusterMessage, Instant) override { note("message"); }
    void on_link(const UniqueAddress&, LinkEvent) override { note("link"); }
    void on_connect_refused(const Address&) override { note("connect_refused"); }
    void on_quarantined_by(const UniqueAddress&) override { note("quarantined_by"); }
    void on_session_ended(const SessionEnd&) override { note("session_ended"); }
    bool is_acquainted(const Address&) const override { return answer("is_acquainted"); }
    bool is_member(const UniqueAddress&) const override { return answer("is_member"); }
    bool keeps_link(const UniqueAddress&) const override { return answer("keeps_link"); }

    net::Runtime& runtime;
    mutable std::set<std::string> calls;
};

TEST_P(IoLoopConnections, CallTheHandlerAndAllCallbacksOnTheRuntimesThread) {
    ThreadCheckingHandler handler{*runtime_};
    const auto await = [&](const std::string& name) {
        EXPECT_TRUE(run_until([&] { return handler.calls.contains(name); })) << name;
    };
    TcpTransportOptions with = with_loops();
    with.association_bytes_max = 64 * 1024;
    const auto transport = TcpClusterTransport::listen(*runtime_, with).value();
    transport->start(handler, nullptr);
    NumberingNode& peer = add_stranger();
    std::shared_ptr<void> hold;
    const Told told{.text = "0" + std::string(1000, ' ')};
    const auto recording = node(with_loops(0));

    const TellRoute route = transport->route(recording->address());
    while (route.tell(told.tell()) == TellResult::Queued) {
    }
    ASSERT_TRUE(route.when_room(told.tell(), [&] { handler.note("room"); }));
    transport->tell_when_room(recording->address(), told.tell(), [&](TellResult) { handler.note("waited"); });
    for (const char* const name : {"link", "room", "waited"}) await(name);
    ASSERT_TRUE(run_until([&] { return transport->traffic(recording->address()).waiting_bytes == 0; }));
    ASSERT_TRUE(route.when_room(told.tell(), [&] { handler.note("had_room"); }));
    transport->send(Address::remote("akka.tcp", "test", "127.0.0.1", unused_port(*runtime_)),
                    Heartbeat{transport->self().address(), 1, 0});
    recording->transport->send(transport->self(), Heartbeat{recording->address(), 1, 0});
    for (const char* const name : {"had_room", "connect_refused", "message", "is_member", "keeps_link"})
        await(name);

    peer.sink->also = [&hold](const ReceivedTell& tell) { hold = (*tell.gate)->hold(); };
    for (int i = 0; i < 2; ++i) transport->tell(peer.address, told.tell());
    ASSERT_TRUE(arrive(peer, 1));
    peer.transport->quarantine(transport->self(), false);
    await("quarantined_by");
    transport->shutdown(runtime_->monotonic_now() + 1s, [&] { handler.note("shutdown"); });
    await("shutdown");
    EXPECT_TRUE(handler.calls.contains("session_ended"));
}

} // namespace
} // namespace muster::test
