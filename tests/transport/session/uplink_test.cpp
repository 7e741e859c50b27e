// SPDX-License-Identifier: Apache-2.0
// The sessions from one node to eleven peers, which share that node's uplink. `b` gets only heartbeats.
#include "cluster/failure/beat_detector.hpp"
#include "sessions.hpp"
#include <deque>
#include <muster/cluster/protocol/settings.hpp>

namespace muster::test {
namespace {

class SessionUplink : public Sessions {
protected:
    static constexpr std::size_t tell_bytes = 10'000;

    SessionUplink() : Sessions(false, 64 << 20) {
        for (int number = 4; number < 15; ++number) {
            Host& peer = peers.emplace_back();
            peer.ip = "10.0.0." + std::to_string(number);
            peer.id = network.add_host({});
            peer.runtime = network.make_runtime(peer.id, {.log_sink = log});
            peer.handler.acquainted.insert(a.address());
            peer.handler.members.insert(a.transport->self());
            start(peer);
        }
    }
    ~SessionUplink() override {
        for (Host& peer : peers) peer.transport.reset();
        network.run_for(10ms);
    }

    void set_uplink(Duration round_trip, std::uint64_t bytes_per_second) {
        links->set_usual({.delay = {.min = round_trip / 2}});
        links->set_bandwidth(a.id, bytes_per_second);
    }
    void send(Host& peer, std::size_t bytes) {
        for (std::size_t sent = 0; sent < bytes; sent += tell_bytes) {
            std::string text = std::to_string(told[peer.ip]++);
            text.resize(std::min(tell_bytes, bytes - sent), ' ');
            const Tell message{.target_path = "/x", .payload = std::as_bytes(std::span{text})};
            ASSERT_EQ(a.transport->tell(peer.address(), message), TellResult::Queued);
        }
    }
    void broadcast(std::size_t bytes) {
        for (Host& peer : peers) send(peer, bytes);
    }
    /// A pause follows.
    double delivery_ms() {
        const Instant began_at = network.now();
        const auto has_all = [&](Host& peer) { return peer.sink->next["/x"] == told[peer.ip]; };
        EXPECT_TRUE(within(30s, [&] { return std::ranges::all_of(peers, has_all); }));
        const Duration took = network.now() - began_at;
        network.run_for(2s);
        return std::chrono::duration<double, std::milli>{took}.count();
    }
    void send_in_turn(std::size_t bytes) {
        for (Host& peer : peers) {
            send(peer, bytes);
            delivery_ms();
        }
        longest_silence(1s); // opens the connection to `b`
    }

    /// The host's loop looks at its sockets only between steps of this length.
    static void keep_busy(sim::Runtime& loop, Duration step) {
        loop.schedule(loop.monotonic_now() + 100us, [&loop, step] {
            loop.spend(step);
            keep_busy(loop, step);
        });
    }
    /// The silence after which the default detector suspects a node whose heartbeats were punctual.
    static Duration suspicion_time() {
        const FailureDetectorSettings settings = ClusterSettings{}.failure_detector;
        BeatDetector detector{settings};
        detector.expect(Instant{}, settings.fast_heartbeat_interval);
        return detector.deadline() - Instant{};
    }
    /// As longest_silence(), which must also raise no suspicion.
    std::int64_t harmless_silence_ms(Duration time) {
        const Duration silence = longest_silence(time);
        EXPECT_LT(silence / 1ms, suspicion_time() / 1ms);
        return silence / 1ms;
    }

    std::deque<Host> peers;
};

TEST_F(SessionUplink, SessionsThatWakeTogetherDivideOneWindow) {
    set_uplink(100ms, 1'250'000);
    send_in_turn(1'000'000);
    broadcast(500'000);
    EXPECT_LT(harmless_silence_ms(4s), 500);
    EXPECT_LT(delivery_ms(), 2300) << "the broadcast gets 70 % of the uplink";
}

TEST_F(SessionUplink, SmallBroadcastsDoNotVouchForALargeOne) {
    set_uplink(100ms, 1'250'000);
    send_in_turn(1'000'000);
    for (int round = 0; round < 3; ++round) {
        broadcast(10'000);
        delivery_ms();
    }
    broadcast(500'000);
    EXPECT_LT(harmless_silence_ms(4s), 600);
}

TEST_F(SessionUplink, AnUplinkThatSlowsDownInAPauseGetsOnlyWhatFilledIt) {
    set_uplink(2ms, 12'500'000);
    send_in_turn(2'000'000);
    broadcast(1'000'000);
    delivery_ms();
    set_uplink(2ms, 250'000);
    broadcast(500'000);
    EXPECT_LT(harmless_silence_ms(5s), 600);
}

TEST_F(SessionUplink, ARepeatedBroadcastThatWasCarriedEasilyWaitsForNoAcknowledgement) {
    set_uplink(30ms, 125'000'000);
    for (int round = 0; round < 6; ++round) {
        broadcast(200'000);
        const double took = delivery_ms();
        EXPECT_TRUE(round < 2 || took < 15 + 18 + 1) << took << " ms in round " << round;
    }
}

TEST_F(SessionUplink, AnAnnouncementJustBeforeABroadcastLeavesTheWindowDivided) {
    set_uplink(30ms, 1'250'000);
    send_in_turn(1'000'000);
    broadcast(6000);
    network.run_for(200ms);
    broadcast(100); // finds no full window
    network.run_for(10ms);
    broadcast(300'000);
    EXPECT_LT(harmless_silence_ms(3s), 300);
}

TEST_F(SessionUplink, ABurstBesideABystanderDoesNotCountAsABroadcast) {
    set_uplink(2ms, 12'500'000);
    longest_silence(1s);
    for (int round = 0; round < 4; ++round) {
        send(peers.back(), 260'000);
        for (int i = 0; i < 20; ++i) {
            network.run_for(1ms);
            send(peers.front(), 3000);
        }
        delivery_ms();
    }
    set_uplink(2ms, 250'000);
    send(peers.front(), 3000);
    network.run_for(1ms);
    send(peers.back(), 1'000'000);
    EXPECT_LT(harmless_silence_ms(4s), 650);
}

TEST_F(SessionUplink, ACarriedBroadcastGivesNothingToASessionThatWakesAlone) {
    set_uplink(2ms, 12'500'000);
    longest_silence(1s);
    for (int round = 0; round < 4; ++round) {
        send(peers.front(), 150'000);
        send(peers.back(), 150'000);
        delivery_ms();
    }
    set_uplink(2ms, 250'000);
    send(peers.back(), 1'000'000);
    EXPECT_LT(harmless_silence_ms(4s), 600);
}

TEST_F(SessionUplink, ARepeatedBroadcastWithAShortQueueKeepsTheUplinkBusy) {
    set_uplink(30ms, 125'000'000);
    for (int round = 0; round < 5; ++round) {
        broadcast(1'050'000);
        const double took = delivery_ms();
        EXPECT_TRUE(round < 2 || took < 15 + 93 + 20) << took << " ms in round " << round;
    }
}

TEST_F(SessionUplink, ASessionThatWakesAloneGetsItsWindowBackAfterABroadcast) {
    set_uplink(30ms, 12'500'000);
    send_in_turn(1'000'000);
    broadcast(20'000);
    delivery_ms();
    send(peers.back(), 200'000);
    EXPECT_LT(delivery_ms(), 15 + 16 + 1);
}

TEST_F(SessionUplink, SessionsToSilentPeersTakeNoPartOfTheWindow) {
    set_uplink(30ms, 12'500'000);
    send_in_turn(1'000'000);
    for (Host& peer : peers) {
        if (&peer == &peers.back()) continue;
        links->cut({&a.id, 1}, {&peer.id, 1});
        send(peer, 1'000'000);
        told[peer.ip] = peer.sink->next["/x"];
    }
    network.run_for(1500ms);
    send(peers.back(), 200'000);
    EXPECT_LT(delivery_ms(), 15 + 16 + 1);
}

TEST_F(SessionUplink, ABurstAfterAPauseWaitsForOneIterationOfABusyPeer) {
    set_uplink(500us, 1'250'000'000);
    send(peers.back(), 100);
    delivery_ms();
    keep_busy(*peers.back().runtime, 5ms);
    for (int round = 0; round < 20; ++round) {
        send(peers.back(), 200'000);
        const double took = delivery_ms();
        EXPECT_TRUE(round < 10 || took < 6) << took << " ms in round " << round;
    }
}

TEST_F(SessionUplink, WindowsOfBusyPeersStaySmallEnoughForAnUplinkThatSlowsDown) {
    set_uplink(2ms, 12'500'000);
    broadcast(100);
    delivery_ms();
    for (Host& peer : peers) keep_busy(*peer.runtime, 5ms);
    send_in_turn(2'000'000);
    broadcast(1'000'000);
    delivery_ms();
    set_uplink(2ms, 250'000);
    broadcast(500'000);
    EXPECT_LT(harmless_silence_ms(5s), 600);
}

} // namespace
} // namespace muster::test
