// SPDX-License-Identifier: Apache-2.0
/// Early suspicion (protocol.md §12.13), and heartbeats beside neighbours of release 0.15.0.
#include "../core_support.hpp"
#include "cluster/failure/heartbeat_monitor.hpp"
#include "cluster/failure/mutual_heartbeats.hpp"
#include "cluster/failure/suspicions.hpp"
#include <functional>
#include <gtest/gtest.h>
#include <map>
#include <set>

namespace muster::testing::suspicions_test {
namespace {

using namespace std::chrono_literals;

Instant instant(Duration elapsed) { return at(elapsed).monotonic; }

struct Suspicion : ::testing::Test {
    /// Fires the timer punctually until the peer is suspected, and returns how overdue its Beat is by then.
    Duration suspected_after(Duration due) {
        suspicions.expect(peer, instant(due));
        Instant now{};
        while (suspicions.suspected().empty()) suspicions.on_timer(now = suspicions.next(), {}, out);
        suspicions.forget(peer);
        return now - instant(due);
    }
    void hear(Duration due, Duration delay) {
        suspicions.expect(peer, instant(due));
        suspicions.on_heard(peer, instant(due + delay));
    }

    const UniqueAddress peer = node("b");
    Suspicions suspicions{FailureDetectorSettings::lan()};
    Effects out;
};

TEST_F(Suspicion, WaitsForTwiceTheLongestRecentDelay) {
    EXPECT_EQ(suspected_after(1s), 15ms);
    hear(2s, 40ms);
    EXPECT_EQ(suspected_after(2500ms), 80ms);
    for (Duration due = 4s; due <= 8s; due += 1s) hear(due, {});
    EXPECT_NEAR(suspicions.grace() / 1.0ms, 40, 2);
    for (Duration due = 9s; due <= 20s; due += 1s) hear(due, {});
    EXPECT_EQ(suspected_after(21s), 15ms);
}

TEST_F(Suspicion, LearnsNothingFromAnOutage) {
    hear(1s, 2s);
    EXPECT_EQ(suspected_after(4s), 15ms);
}

TEST_F(Suspicion, LeavesTimeToReadWhatCameDuringAnOwnPause) {
    suspicions.expect(peer, instant(1s));
    suspicions.on_timer(instant(3s), 2s, out);
    EXPECT_TRUE(suspicions.suspected().empty());
    EXPECT_GT(suspicions.next(), instant(3s));
}

TEST_F(Suspicion, IsCountedOnceAndAsksForAPingEachIntervalUntilABeatEndsIt) {
    suspicions.expect(peer, instant(1s));
    int pings = 0;
    while (suspicions.next() < instant(4500ms))
        pings += static_cast<int>(suspicions.on_timer(suspicions.next(), {}, out).size());
    EXPECT_EQ(pings, 3);
    EXPECT_EQ(out.size(), 1U);
    suspicions.expect_only({});
    EXPECT_EQ(suspicions.suspected(), std::vector{peer});
    suspicions.on_heard(peer, instant(4500ms));
    EXPECT_TRUE(suspicions.suspected().empty());
    EXPECT_EQ(suspicions.next(), Instant::max());
}

TEST_F(Suspicion, EndsWhenTheNodeStops) {
    ClusterCore core = core_with(a, gossip_of({up(a, 1), up(peer, 2)}, {a, peer}));
    tell(core, Beat{peer, 1, 0, 200, false});
    for (Duration now{}; now < 250ms; now += 1ms) core.on_timer({CoreTimer::Beat, 0}, at(now), out);
    ASSERT_EQ(core.heartbeats().mutual().suspected(), std::vector{peer});
    core.on_quarantined_by(peer, at(250ms), out);
    ASSERT_TRUE(core.is_stopped());
    EXPECT_TRUE(core.heartbeats().mutual().suspected().empty());
}

/// The heartbeats of release 0.15.0 with the preset lan, towards one neighbour.
struct OldNeighbour {
    void on_timer(Instant now) {
        if (now >= next_beat) send_beat(now);
    }
    void on_beat(const Beat& beat, Instant now) {
        const bool is_fresh = numbers.take(beat.number, beat.heard);
        if (beat.asks) sent.push_back({self, numbers.next(), beat.number, 0, false});
        unproven += is_fresh ? 0 : 1;
        if (!is_fresh) return;
        if (beat.next_ms != 0) promise = std::chrono::milliseconds{beat.next_ms};
        detector.heard(now, beat.next_ms != 0 ? promise : std::max(promise, interval));
        if (beat.next_ms != 0 && follows && next_beat - wait() <= now + std::min(promise, interval) * 3 / 4)
            send_beat(now);
    }
    void send_beat(Instant now) {
        const auto next_ms = static_cast<std::uint32_t>(interval / 1ms);
        sent.push_back({self, numbers.next(), numbers.heard(), next_ms, beats++ % 50 == 0});
        next_beat = now + interval + wait();
    }
    Duration wait() const { return follows ? std::min<Duration>(interval, 350ms) / 20 : Duration{}; }

    UniqueAddress self;
    bool follows = false;
    Duration interval{};
    Instant next_beat{};
    Duration promise{};
    BeatNumbers numbers{};
    BeatDetector detector{FailureDetectorSettings::lan()};
    int beats = 0;
    int unproven = 0;
    bool is_frozen = false;
    std::vector<Beat> sent{};
};

/// One node of this release among nine old ones, three of which are its fast neighbours.
struct MixedCluster {
    static UniqueAddress numbered(int number) { return node("n" + std::to_string(number)); }

    MixedCluster(int own_number, Duration one_way) : self(numbered(own_number)), delay(one_way) {
        std::vector<Member> members;
        for (int i = 0; i < 10; ++i) {
            members.push_back(up(numbered(i), i + 1));
            if (i == own_number) continue;
            const Duration interval = old.size() % 3 == 0 ? 200ms : 1s;
            old.push_back({numbered(i), i > own_number, interval, instant(i * 113ms)});
        }
        const MembershipState state{self, "default",
                                    std::make_shared<const Gossip>(gossip_of(members, {self}))};
        heartbeats.on_published(state, diff_events(nullptr, &state), instant({}));
        feed([this](Effects& out) { heartbeats.arm(at(elapsed), out); });
        run_for(15s);
        trouble = 0;
        for (OldNeighbour& one : old) one.unproven = 0;
    }

    void feed(const std::function<void(Effects&)>& input) {
        Effects out;
        input(out);
        for (const Effect& effect : out) {
            if (const auto* const set = std::get_if<effect::SetTimer>(&effect)) timer = elapsed + set->delay;
            if (const auto* const count = std::get_if<effect::Count>(&effect))
                trouble += count->id == "cluster.heartbeat.sent" || count->id == "cluster.heartbeat.received"
                               ? 0
                               : 1;
            const auto* const send = std::get_if<effect::Send>(&effect);
            const auto* const beat = send != nullptr ? std::get_if<Beat>(&send->message) : nullptr;
            for (OldNeighbour& one : old)
                if (beat != nullptr && one.self.address() == send->to.address) send_to(one, *beat);
        }
    }
    void send_to(OldNeighbour& one, const Beat& beat) {
        last_sent = beat;
        sent_at.insert(elapsed);
        in_flight.emplace(elapsed + delay, [this, &one, beat] {
            if (!one.is_frozen) one.on_beat(beat, instant(elapsed));
        });
    }
    void step() {
        elapsed += 1ms;
        while (!in_flight.empty() && in_flight.begin()->first <= elapsed)
            in_flight.extract(in_flight.begin()).mapped()();
        if (timer <= elapsed) feed([this](Effects& out) { heartbeats.on_timer(at(elapsed), out); });
        for (OldNeighbour& one : old) {
            if (!one.is_frozen) one.on_timer(instant(elapsed));
            for (const Beat& beat : std::exchange(one.sent, {}))
                in_flight.emplace(elapsed + delay, [this, beat] {
                    feed([&](Effects& out) { heartbeats.on_beat(beat, at(elapsed), out); });
                });
        }
    }
    void run_for(Duration length) {
        for (const Duration end = elapsed + length; elapsed < end;) step();
    }
    void await(const UniqueAddress& member) {
        feed([&](Effects& out) { heartbeats.on_awaited(member, at(elapsed), out); });
    }
    void strain() {
        Effects ignored;
        for (const Duration ago : {200ms, 0ms}) health->on_refuted(instant(elapsed - ago), ignored);
    }

    UniqueAddress self;
    Duration delay;
    std::shared_ptr<LocalHealth> health = std::make_shared<LocalHealth>(FailureDetectorSettings::lan());
    MutualHeartbeats heartbeats{self, ClusterSettings{}, health};
    std::vector<OldNeighbour> old;
    std::multimap<Duration, std::function<void()>> in_flight;
    Duration elapsed{};
    Duration timer{};
    Beat last_sent;
    std::set<Duration> sent_at;
    int trouble = 0; ///< suspicions, inquiries and unproven heartbeats
};

TEST(BesideOldNeighbours, NobodyIsSuspectedOrMissedAndADeathWouldBeNoticedAsSoon) {
    constexpr Duration patience = 533ms; // the acceptable pause, and phi
    for (const int own_number : {0, 4, 9})
        for (const Duration delay : {1ms, 450ms}) {
            SCOPED_TRACE(::testing::Message() << "node " << own_number << ", " << delay / 1ms << " ms");
            MixedCluster cluster{own_number, delay};
            Duration waits{};
            constexpr int samples = 3000;
            for (int i = 0; i < samples; ++i) {
                cluster.run_for(10ms);
                Instant first = Instant::max();
                for (const OldNeighbour& one : cluster.old) first = std::min(first, one.detector.deadline());
                ASSERT_GT(first - instant(cluster.elapsed), patience - 50ms);
                waits += first - instant(cluster.elapsed);
            }
            EXPECT_LT(waits / samples, patience + 150ms);
            EXPECT_EQ(cluster.trouble, 0);
            for (const OldNeighbour& one : cluster.old) EXPECT_EQ(one.unproven, 0);
        }
}

TEST(BesideOldNeighbours, AFrozenOneIsSuspectedUntilItIsHeard) {
    for (const int own_number : {0, 9}) {
        MixedCluster cluster{own_number, 1ms};
        OldNeighbour& fast = cluster.old[0];
        fast.is_frozen = true;
        cluster.run_for(250ms);
        EXPECT_EQ(cluster.heartbeats.suspected(), std::vector{fast.self});
        EXPECT_TRUE(cluster.heartbeats.is_available(fast.self));
        fast.is_frozen = false;
        cluster.run_for(5ms);
        EXPECT_TRUE(cluster.heartbeats.suspected().empty());
    }
}

TEST(AwaitedMember, GetsPingsThatUseUpNoNumbers) {
    MixedCluster cluster{0, 1ms};
    OldNeighbour& slow = cluster.old[1];
    std::set<std::uint8_t> numbers;
    for (int i = 0; i < 20; ++i) {
        cluster.last_sent = {};
        cluster.await(slow.self);
        if (cluster.last_sent.asks) numbers.insert(cluster.last_sent.number);
        cluster.run_for(20ms);
    }
    EXPECT_FALSE(numbers.empty());
    EXPECT_LE(numbers.size(), 2U);
    EXPECT_EQ(cluster.trouble, 0);
}

TEST(AwaitedMember, KeepsTheToleranceThatItsJitterHasEarned) {
    MixedCluster cluster{0, 1ms};
    OldNeighbour& slow = cluster.old[1];
    slow.next_beat += 300ms;
    for (const int beats = slow.beats; slow.beats == beats;) cluster.step();
    cluster.run_for(5ms);

    const Instant overdue = instant(cluster.elapsed + 1600ms);
    const PeerHealth before = cluster.heartbeats.peers(overdue).at(1);
    cluster.await(slow.self);
    cluster.run_for(5ms);
    const PeerHealth after = cluster.heartbeats.peers(overdue).at(1);
    ASSERT_EQ(after.node, slow.self);
    EXPECT_LT(after.since_last, before.since_last) << "the answer has come";
    EXPECT_NEAR(after.phi, before.phi, 1e-6);
}

TEST(MonitorOfNonVotingMembers, SendsHundredsOfHeartbeatsInSmallBursts) {
    std::vector<Member> members{up(a, 1)};
    for (int i = 0; i < 200; ++i)
        members.emplace_back(node("g" + std::to_string(100 + i)), MemberStatus::Up,
                             std::vector{std::string{NON_VOTING_ROLE}}, i + 2);
    const MembershipState state{a, "default", std::make_shared<const Gossip>(gossip_of(members, {a}))};
    MutualHeartbeats heartbeats{a, ClusterSettings{}};
    heartbeats.on_published(state, diff_events(nullptr, &state), instant({}));

    std::size_t largest = 0;
    for (Duration now = 10ms; now < 8s; now += 10ms) {
        Effects out;
        heartbeats.on_timer(at(now), out);
        std::size_t beats = 0;
        for (const Effect& effect : out) {
            const auto* const send = std::get_if<effect::Send>(&effect);
            const auto* const beat = send != nullptr ? std::get_if<Beat>(&send->message) : nullptr;
            if (beat == nullptr) continue;
            ++beats;
            Effects ignored;
            heartbeats.on_beat({{send->to.address, Uid{1}}, 1, beat->number, 0, false}, at(now), ignored);
        }
        if (now > 6s) largest = std::max(largest, beats);
    }
    EXPECT_GT(largest, 10U);
    EXPECT_LE(largest, 50U);
}

TEST(StrainedNode, SuspectsNobody) {
    MixedCluster cluster{0, 1ms};
    cluster.strain();
    cluster.old[0].is_frozen = true;
    cluster.await(cluster.old[0].self);
    cluster.run_for(500ms);
    EXPECT_TRUE(cluster.heartbeats.suspected().empty());
}

TEST(StrainedNode, SendsItsHeartbeatsTogether) {
    MixedCluster cluster{0, 1ms};
    const auto times_of_sending_in = [&](Duration length) {
        cluster.sent_at.clear();
        cluster.run_for(length);
        return cluster.sent_at.size();
    };
    EXPECT_GE(times_of_sending_in(900ms), 18U);
    for (int i = 0; i < 3; ++i) {
        cluster.strain();
        cluster.run_for(2s);
    }
    EXPECT_LE(times_of_sending_in(900ms), 5U) << "once, and the answers to the fast neighbours";
}

} // namespace
} // namespace muster::testing::suspicions_test
