// SPDX-License-Identifier: Apache-2.0
#include "../sbr_support.hpp"
#include "base/failover_role.hpp"
#include "cluster/failure/heartbeat_monitor.hpp"
#include <functional>
#include <gtest/gtest.h>

namespace {

using namespace muster;
using std::chrono::milliseconds;
using test::at;
using test::hosts;
using test::node;

/// A monitor of node a in data center "default", fed with diffs of gossips like a core
/// feeds it.
class Monitored {
public:
    explicit Monitored(ClusterSettings s = {}) : settings(std::move(s)), monitor(node("a"), settings) {}

    void publish(const std::vector<Member>& members, std::int64_t ms = 0, const Reachability& rows = {}) {
        auto gossip = Gossip::from_parts(members, {}, rows, VectorClock(), {});
        ASSERT_TRUE(gossip.has_value());
        auto next = std::make_shared<const MembershipState>(
            node("a"), "default", std::make_shared<const Gossip>(*std::move(gossip)));
        monitor.on_published(*next, diff_events(state.get(), next.get()), at(ms));
        state = next;
    }
    std::string tick_cross_dc(std::int64_t ms) {
        effects.clear();
        monitor.tick_cross_dc(at(ms), effects);
        return sent();
    }
    std::string sent() const {
        std::string text;
        for (const Effect& effect : effects)
            if (const auto* send = std::get_if<effect::Send>(&effect)) {
                EXPECT_FALSE(send->to.uid.has_value()) << "a heartbeat knows only the address";
                text += *send->to.address.host;
            }
        return text;
    }
    void reply(const UniqueAddress& from, std::int64_t seq, std::int64_t sent_ms, std::int64_t ms) {
        monitor.on_reply(HeartbeatReply{from, seq, Duration(milliseconds{sent_ms}).count()}, at(ms), effects);
    }
    bool has_log(std::string_view code) const {
        for (const Effect& effect : effects)
            if (const auto* log = std::get_if<effect::Log>(&effect); log != nullptr && log->code == code)
                return true;
        return false;
    }
    std::vector<effect::SetTimer> timers() const {
        std::vector<effect::SetTimer> all;
        for (const Effect& effect : effects)
            if (const auto* timer = std::get_if<effect::SetTimer>(&effect)) all.push_back(*timer);
        return all;
    }

    ClusterSettings settings;
    HeartbeatMonitor monitor;
    std::shared_ptr<const MembershipState> state;
    Effects effects;
};

Member up(const std::string& host, std::int64_t uid = 1, const std::string& dc = "default",
          std::int32_t number = 1) {
    return Member(node(host, uid), MemberStatus::Up, {"dc-" + dc}, number);
}

Member remote(const std::string& host, std::int64_t uid = 1) { return up(host, uid, "other"); }

TEST(HeartbeatMonitor, SendsNothingBeforeTheFirstStateIsPublished) {
    Monitored m;
    EXPECT_EQ(m.tick_cross_dc(0), "");
    m.publish({up("a"), remote("b")});
    EXPECT_EQ(m.tick_cross_dc(1000), "b");
}

TEST(HeartbeatMonitor, OneSequenceNumberPerTickForAllReceivers) {
    Monitored m;
    m.publish({up("a"), remote("b"), remote("c")});
    for (std::int64_t tick = 1; tick <= 3; ++tick) {
        EXPECT_EQ(m.tick_cross_dc(tick * 1000), "bc");
        for (const Effect& effect : m.effects) {
            const auto* send = std::get_if<effect::Send>(&effect);
            if (send == nullptr) continue;
            const auto& heartbeat = std::get<Heartbeat>(send->message);
            EXPECT_EQ(heartbeat.sequence_nr, tick);
            EXPECT_EQ(heartbeat.creation_time_ns, Duration(milliseconds{tick * 1000}).count());
            EXPECT_EQ(heartbeat.from, node("a").address());
        }
    }
}

TEST(HeartbeatMonitor, APeerThatNeverAnswersBecomesSuspected) {
    Monitored m;
    m.publish({up("a"), remote("b")});
    m.tick_cross_dc(0);
    const auto timers = m.timers();
    ASSERT_EQ(timers.size(), 1U);
    EXPECT_EQ(timers[0].key.timer, CoreTimer::ExpectFirstCrossDcHeartbeat);
    EXPECT_EQ(timers[0].delay, Duration(milliseconds{1000}));
    EXPECT_FALSE(m.monitor.is_monitoring(node("b")));
    m.monitor.on_timer(timers[0].key, at(1000));
    EXPECT_TRUE(m.monitor.is_monitoring(node("b")));
    EXPECT_TRUE(m.monitor.is_available(remote("b"), at(13'999).monotonic));
    EXPECT_FALSE(m.monitor.is_available(remote("b"), at(14'000).monotonic));
    EXPECT_EQ(m.monitor.unavailable(at(14'000).monotonic), std::vector{node("b")});
}

TEST(HeartbeatMonitor, TheMadeUpFirstHeartbeatIsOnlyForPeersStillUnmonitoredAndActive) {
    Monitored m;
    m.publish({up("a"), remote("b"), remote("c")});
    m.tick_cross_dc(0);
    const auto timers = m.timers();
    ASSERT_EQ(timers.size(), 2U);
    m.reply(node("b"), 1, 0, 10);
    const auto heard = m.monitor.cross_dc().detectors().find(node("b"))->last_heartbeat();
    m.publish({up("a"), remote("b")}, 20); // c is gone
    for (const auto& timer : timers) m.monitor.on_timer(timer.key, at(1000));
    EXPECT_EQ(m.monitor.cross_dc().detectors().find(node("b"))->last_heartbeat(), heard);
    EXPECT_FALSE(m.monitor.is_monitoring(node("c")));
}

TEST(HeartbeatMonitor, AnExpectationUnderWayIsNotSetAgain) {
    Monitored m;
    m.publish({up("a"), remote("b")});
    m.tick_cross_dc(0);
    EXPECT_EQ(m.timers().size(), 1U);
    m.tick_cross_dc(500);
    EXPECT_EQ(m.timers().size(), 0U);
}

TEST(HeartbeatMonitor, ResponsesGiveTheRoundTrip) {
    Monitored m;
    m.publish({up("a"), remote("b")});
    m.tick_cross_dc(1000);
    m.reply(node("b"), 1, 1000, 1007);
    ASSERT_EQ(m.monitor.peers(at(1010).monotonic).size(), 1U);
    const auto health = m.monitor.peers(at(1010).monotonic)[0];
    EXPECT_EQ(health.round_trip, Duration(milliseconds{7}));
    EXPECT_EQ(health.since_last, Duration(milliseconds{3}));
    EXPECT_TRUE(health.available);
}

TEST(HeartbeatMonitor, AReplyMeantForAnEarlierIncarnationProvesLifeButNotTime) {
    Monitored m;
    m.publish({up("a"), remote("b")});
    m.tick_cross_dc(1000);
    m.reply(node("b"), 77, 500, 1007);
    EXPECT_TRUE(m.monitor.is_monitoring(node("b")));
    EXPECT_FALSE(m.monitor.peers(at(1010).monotonic)[0].round_trip.has_value());
}

TEST(HeartbeatMonitor, RepliesOfStrangersAreCountedAndIgnored) {
    Monitored m;
    m.publish({up("a"), remote("b")});
    m.tick_cross_dc(1000);
    m.effects.clear();
    m.reply(node("b", 99), 1, 1000, 1007);
    ASSERT_EQ(m.effects.size(), 1U);
    EXPECT_EQ(std::get<effect::Count>(m.effects[0]).id, heartbeat_code::reply_ignored);
    EXPECT_FALSE(m.monitor.is_monitoring(node("b", 99)));
}

TEST(HeartbeatMonitor, GrowingIntervalsAreWarnedOf) {
    Monitored m;
    m.publish({up("a"), remote("b")});
    m.tick_cross_dc(0);
    m.reply(node("b"), 1, 0, 1);
    m.reply(node("b"), 1, 0, 7000);
    EXPECT_TRUE(m.has_log(heartbeat_code::interval_growing));
}

TEST(HeartbeatMonitor, EvidenceOfDeathCountsForMonitoredNodesOnly) {
    Monitored m;
    m.publish({up("a"), remote("b")});
    m.monitor.mark_dead(node("b"));
    m.monitor.mark_dead(node("c"));
    EXPECT_EQ(m.monitor.unavailable(at(0).monotonic), std::vector{node("b")});
    m.monitor.on_handshake(node("b"), at(10).monotonic);
    EXPECT_TRUE(m.monitor.unavailable(at(10).monotonic).empty());
}

TEST(HeartbeatMonitor, ARestoredDetectorJudgesFromThen) {
    Monitored m;
    m.publish({up("a"), remote("b")});
    m.monitor.restore(node("b"), true, at(0).monotonic, at(0).monotonic);
    EXPECT_FALSE(m.monitor.is_available(remote("b"), at(13'000).monotonic));
}

TEST(HeartbeatMonitor, ForgettingAnAddressForgetsEveryIncarnation) {
    Monitored m;
    m.publish({up("a"), remote("b", 1), remote("b", 2), remote("x")});
    m.tick_cross_dc(0);
    for (const UniqueAddress& peer : {node("b", 1), node("b", 2), node("x")}) m.reply(peer, 1, 0, 1);
    ASSERT_TRUE(m.monitor.is_monitoring(node("b", 2)));
    m.monitor.forget(node("b").address());
    EXPECT_FALSE(m.monitor.is_monitoring(node("b", 1)));
    EXPECT_FALSE(m.monitor.is_monitoring(node("b", 2)));
    EXPECT_TRUE(m.monitor.is_monitoring(node("x")));
}

TEST(HeartbeatMonitor, LeavesTheOwnDataCenterToMutualMonitoring) {
    Monitored m;
    m.publish({up("a"), up("b"), remote("x")});
    EXPECT_EQ(m.tick_cross_dc(0), "x");
    EXPECT_EQ(m.monitor.watched(), std::vector{node("b")});
    m.monitor.mark_dead(node("b"));
    m.reply(node("b"), 1, 0, 1);
    EXPECT_FALSE(m.monitor.is_available(up("b"), at(1).monotonic)) << "only a Beat is a sign of life";
    EXPECT_TRUE(m.monitor.is_available(remote("x"), at(1).monotonic));
}

TEST(MutualHeartbeats, WarnOfStarvationWhenTheirTimerIsFarTooLate) {
    Monitored m;
    m.publish({up("a"), up("b")});
    m.monitor.mutual().arm(at(0), m.effects);
    const std::int64_t due_ms = m.timers().back().delay / milliseconds{1};
    m.monitor.mutual().on_timer(at(due_ms), m.effects);
    EXPECT_FALSE(m.has_log(heartbeat_code::starved));
    m.monitor.mutual().on_timer(at(due_ms + 5000), m.effects);
    EXPECT_TRUE(m.has_log(heartbeat_code::starved));
}

/// c calls b unreachable, of whom nothing has come by 10 s.
void let_c_accuse_b(Monitored& m) {
    m.publish({up("a"), up("b"), up("c")});
    m.publish({up("a"), up("b"), up("c")}, 100, Reachability{}.unreachable(node("c"), node("b")));
    m.monitor.mutual().on_beat(Beat{node("c"), 1, 0, 0, false}, at(9'950), m.effects);
}

TEST(MutualHeartbeats, AskAnewAboutASilentMemberThatOthersHaveHeard) {
    Monitored m;
    MutualHeartbeats& heartbeats = m.monitor.mutual();
    let_c_accuse_b(m);
    heartbeats.on_timer(at(10'000), m.effects);
    heartbeats.on_timer(at(10'100), m.effects);
    EXPECT_FALSE(heartbeats.is_available(node("b"))) << "a row confirms it as well as a vote";
    m.publish({up("a"), up("b"), up("c")}, 10'110);
    EXPECT_TRUE(heartbeats.is_available(node("b")));
    m.effects.clear();
    heartbeats.on_timer(at(10'120), m.effects);
    EXPECT_TRUE(std::ranges::any_of(m.effects, [](const Effect& effect) {
        const auto* const send = std::get_if<effect::Send>(&effect);
        return send != nullptr && std::holds_alternative<SilenceCheck>(send->message);
    }));
}

/// The row may be a sick member's, which accuses everybody, while b is only late.
TEST(MutualHeartbeats, AskTheMemberEvenWhereAnotherHasAccusedIt) {
    Monitored m;
    MutualHeartbeats& heartbeats = m.monitor.mutual();
    let_c_accuse_b(m);
    m.effects.clear();
    heartbeats.on_timer(at(10'000), m.effects);
    const Beat* asked = nullptr;
    for (const Effect& effect : m.effects)
        if (const auto* send = std::get_if<effect::Send>(&effect);
            send && send->to.address == node("b").address())
            if (const auto* beat = std::get_if<Beat>(&send->message); beat && beat->asks) asked = beat;
    ASSERT_NE(asked, nullptr);
    heartbeats.on_beat(Beat{node("b"), 1, asked->number, 0, false}, at(10'001), m.effects);
    heartbeats.on_timer(at(10'050), m.effects);
    heartbeats.on_timer(at(10'100), m.effects);
    EXPECT_TRUE(heartbeats.is_available(node("b")));
}

struct Silence {
    std::vector<std::int64_t> dialled_ms; ///< besides the connection
    std::uint8_t last_beat = 0;           ///< that was sent
};
/// Of `b`, of whom nothing comes from `from_ms` to `to_ms`.
Silence silence_of_b(Monitored& m, std::int64_t from_ms, std::int64_t to_ms) {
    Silence silence;
    for (std::int64_t ms = from_ms; ms < to_ms; ms += 50) {
        m.effects.clear();
        m.monitor.mutual().on_timer(at(ms), m.effects);
        for (const Effect& effect : m.effects) {
            if (const auto* probe = std::get_if<effect::Probe>(&effect); probe && probe->node == node("b"))
                silence.dialled_ms.push_back(ms);
            if (const auto* send = std::get_if<effect::Send>(&effect);
                send && send->to.address == node("b").address())
                if (const auto* beat = std::get_if<Beat>(&send->message)) silence.last_beat = beat->number;
        }
    }
    return silence;
}

/// Once it is silent, the core's Prober takes over.
TEST(MutualHeartbeats, DialANeighbourBesidesItsConnectionEverySecondOfAnInquiry) {
    Monitored m;
    m.publish({up("a"), up("b"), up("c")});
    m.monitor.mutual().on_beat(Beat{node("b"), 1, 0, 200, false}, at(0), m.effects);
    const std::vector<std::int64_t> dialled = silence_of_b(m, 0, 50'000).dialled_ms;
    ASSERT_GE(dialled.size(), 2U);
    for (std::size_t i = 1; i < dialled.size(); ++i)
        EXPECT_NEAR(static_cast<double>(dialled[i] - dialled[i - 1]), 1000, 100) << "before probe " << i;
    EXPECT_LT(dialled.back(), 6000);
}

TEST(MutualHeartbeats, WithoutDialBudgetKeepBeatingAndAskOnlyLinkedWitnesses) {
    Monitored m;
    MutualHeartbeats& heartbeats = m.monitor.mutual();
    heartbeats.expect_links({}, [](const UniqueAddress& peer) { return peer == node("c"); });
    heartbeats.limit_dials([](Instant, Effects&) { return false; });
    m.publish({up("a"), up("b"), up("c"), up("d")});
    heartbeats.on_beat(Beat{node("b"), 1, 0, 200, false}, at(0), m.effects);
    std::vector<Address> witnesses;
    unsigned beats = 0;
    for (std::int64_t ms = 0; ms < 2900; ms += 50) {
        m.effects.clear();
        heartbeats.on_timer(at(ms), m.effects);
        for (const Effect& effect : m.effects) {
            EXPECT_FALSE(std::holds_alternative<effect::Probe>(effect)) << ms;
            const auto* const send = std::get_if<effect::Send>(&effect);
            if (send == nullptr) continue;
            const auto* const check = std::get_if<SilenceCheck>(&send->message);
            if (check != nullptr && check->subject == node("b")) witnesses.push_back(send->to.address);
            if (std::holds_alternative<Beat>(send->message) && send->to.address == node("b").address())
                ++beats;
        }
        if (!witnesses.empty())
            heartbeats.on_vote(SilenceVote{node("c"), node("b"), false}, at(ms), m.effects);
    }
    EXPECT_EQ(witnesses, std::vector{node("c").address()});
    EXPECT_GE(beats, 2U);
    EXPECT_TRUE(heartbeats.is_available(node("b"))) << "the witness that was left out might hear it";
}

/// A connection may get stuck again and again.
TEST(MutualHeartbeats, DialANeighbourThatFallsSilentAnewHoweverOften) {
    Monitored m;
    m.publish({up("a"), up("b"), up("c")});
    std::int64_t ms = 0;
    for (std::uint8_t times = 1; times <= 5; ++times, ms += 5000) {
        const Silence silence = silence_of_b(m, ms, ms + 5000);
        ASSERT_FALSE(silence.dialled_ms.empty()) << "silence " << int{times};
        m.monitor.mutual().on_beat(Beat{node("b"), times, silence.last_beat, 200, false}, at(ms + 5000),
                                   m.effects);
        ASSERT_TRUE(m.monitor.mutual().is_available(node("b")));
    }
}

/// When `who`, of whom nothing comes from `from_ms` on, is found silent.
std::int64_t silent_at(Monitored& m, const UniqueAddress& who, std::int64_t from_ms) {
    MutualHeartbeats& heartbeats = m.monitor.mutual();
    std::int64_t ms = from_ms;
    for (; heartbeats.is_available(who) && ms < from_ms + 60'000; ms += 50)
        heartbeats.on_timer(at(ms), m.effects);
    return ms;
}

/// A node whose only neighbour, b, echoes each heartbeat at once.
struct Echoed {
    Echoed() {
        m.publish({up("a"), up("b")});
        run_for(3000);
    }
    void timer_after(std::int64_t delay_ms) {
        ms += delay_ms;
        Effects effects;
        m.monitor.mutual().on_timer(at(ms), effects);
        for (const Effect& effect : effects) {
            const auto* const send = std::get_if<effect::Send>(&effect);
            if (send == nullptr) continue;
            const auto& beat = std::get<Beat>(send->message);
            promised_ms = beat.next_ms;
            m.monitor.mutual().on_beat(Beat{node("b"), beat.number, beat.number, beat.next_ms, false}, at(ms),
                                       m.effects);
        }
    }
    void run_for(std::int64_t length_ms) {
        for (const std::int64_t end = ms + length_ms; ms < end;) timer_after(50);
    }

    Monitored m;
    std::int64_t ms = 0;
    std::uint32_t promised_ms = 0; ///< by the last heartbeat to b
};

/// Node b, which follows its only neighbour, a. Its timer fires when it is due.
struct Follower {
    Follower() {
        const auto gossip = Gossip::from_parts({up("a"), up("b")}, {}, {}, VectorClock(), {});
        const MembershipState state{node("b"), "default", std::make_shared<const Gossip>(gossip.value())};
        heartbeats.on_published(state, diff_events(nullptr, &state), at(0).monotonic);
        feed([&](Effects& out) { heartbeats.arm(at(0), out); });
        lead(10, 200);
        sent_ms.clear();
        wake_ups = 0;
    }
    void feed(const std::function<void(Effects&)>& input) {
        Effects effects;
        input(effects);
        for (const Effect& effect : effects) {
            if (const auto* timer = std::get_if<effect::SetTimer>(&effect))
                timer_ms = ms + std::chrono::ceil<milliseconds>(timer->delay).count();
            const auto* const send = std::get_if<effect::Send>(&effect);
            const auto* const beat = send != nullptr ? std::get_if<Beat>(&send->message) : nullptr;
            if (beat == nullptr) continue;
            heard = beat->number;
            sent_ms.push_back(ms);
        }
    }
    void fire_timer() {
        ++wake_ups;
        feed([&](Effects& out) { heartbeats.on_timer(at(ms), out); });
    }
    void wait(std::int64_t length_ms) {
        const std::int64_t end = ms + length_ms;
        while (timer_ms <= end) {
            ms = timer_ms;
            fire_timer();
        }
        ms = end;
    }
    void hear_leader(std::uint32_t next_ms = 200) {
        feed([&](Effects& out) {
            heartbeats.on_beat(Beat{node("a"), ++number, heard, next_ms, false}, at(ms), out);
        });
    }
    void lead(int beats, std::uint32_t interval_ms) {
        for (int i = 0; i < beats; ++i) {
            wait(interval_ms);
            hear_leader(interval_ms);
        }
    }

    MutualHeartbeats heartbeats{node("b"), ClusterSettings{}};
    std::int64_t ms = 0;
    std::int64_t timer_ms = 0;
    std::uint8_t number = 0;
    std::uint8_t heard = 0;
    std::vector<std::int64_t> sent_ms;
    int wake_ups = 0; ///< by the timer
};

TEST(MutualHeartbeats, FollowTheirLeaderAtOnceAndNeedNoTimerForIt) {
    Follower b;
    b.lead(3, 200);
    EXPECT_EQ(b.sent_ms, (std::vector<std::int64_t>{2200, 2400, 2600}));
    EXPECT_EQ(b.wake_ups, 0);
}

TEST(MutualHeartbeats, GoOnWithoutALeaderThatIsLateAndFollowItAgain) {
    Follower b;
    b.wait(500);
    b.hear_leader();
    b.lead(1, 200);
    EXPECT_EQ(b.sent_ms, (std::vector<std::int64_t>{2208, 2416, 2500, 2700}));
}

TEST(MutualHeartbeats, FollowOnlyOneOfABurstOfHeartbeats) {
    Follower b;
    b.wait(200);
    for (int i = 0; i < 4; ++i) b.hear_leader();
    EXPECT_EQ(b.sent_ms, std::vector<std::int64_t>{2200});
}

TEST(MutualHeartbeats, KeepTheirPaceBesideAFasterLeader) {
    Follower b;
    b.lead(8, 50);
    EXPECT_EQ(b.sent_ms, (std::vector<std::int64_t>{2200, 2400}));
}

TEST(MutualHeartbeats, NoticeTheirOwnStallAlthoughTheyHearTheLeaderFirst) {
    Follower b;
    b.ms += 1000;
    b.hear_leader();
    ASSERT_EQ(b.timer_ms, 2208) << "the overdue timer stays";
    b.fire_timer();
    EXPECT_EQ(b.heartbeats.lateness(), Duration{std::chrono::microseconds{792'500}});
}

TEST(MutualHeartbeats, SlowDownWhileTheirTimerIsLateAgainAndAgain) {
    Echoed a;
    a.timer_after(400);
    EXPECT_EQ(a.promised_ms, 200U) << "a single stop changes nothing";
    a.run_for(6000);
    a.timer_after(400);
    EXPECT_EQ(a.promised_ms, 200U) << "nor does a stop now and then";
    a.timer_after(400);
    EXPECT_EQ(a.promised_ms, 400U);
    for (int i = 0; i < 8; ++i) a.timer_after(1200);
    EXPECT_EQ(a.promised_ms, 1000U) << "at most heartbeat-interval";
    a.run_for(4900);
    EXPECT_EQ(a.promised_ms, 1000U);
    a.run_for(13'000);
    EXPECT_EQ(a.promised_ms, 200U);
}

TEST(MutualHeartbeats, WithTheWorstHealthAskAboutNobodyBeforeAloneAfter) {
    Echoed a;
    for (int i = 0; i < 8; ++i) a.timer_after(1200);
    EXPECT_TRUE(silence_of_b(a.m, a.ms, a.ms + 3000).dialled_ms.empty());
    EXPECT_TRUE(a.m.monitor.mutual().is_available(node("b")));
    EXPECT_LE(silent_at(a.m, node("b"), a.ms + 3000) - 50,
              a.ms + a.m.settings.failure_detector.detection_max().count())
        << "the dead are still found";
}

/// Node a beside b and c. Local health has `score` at time 0, when both were last heard; c stays audible.
struct Lossy {
    explicit Lossy(unsigned score) {
        const auto gossip = Gossip::from_parts({up("a"), up("b"), up("c")}, {}, {}, VectorClock(), {});
        const MembershipState state(node("a"), "default", std::make_shared<const Gossip>(*gossip));
        const MembershipState empty(node("a"), "default", std::make_shared<const Gossip>());
        heartbeats.on_published(state, diff_events(&empty, &state), at(0).monotonic);
        for (unsigned i = score; i > 0; --i) health->on_refuted(at(0).monotonic - milliseconds{200} * i, out);
        for (const char* host : {"b", "c"})
            heartbeats.on_beat(Beat{node(host), 1, 0, 200, false}, at(0), out);
    }
    /// Until b is silent or `end_ms`. `c_hears` is how c votes, if it does.
    void run_until(std::int64_t end_ms, std::optional<bool> c_hears = std::nullopt) {
        while (ms < end_ms && heartbeats.is_available(node("b"))) {
            Effects effects;
            heartbeats.on_timer(at(ms += 10), effects);
            for (const Effect& effect : effects)
                if (const auto* send = std::get_if<effect::Send>(&effect)) react(*send, c_hears);
        }
    }
    void react(const effect::Send& send, std::optional<bool> c_hears) {
        const auto* const beat = std::get_if<Beat>(&send.message);
        if (beat != nullptr && send.to.address == node("c").address())
            heartbeats.on_beat(Beat{node("c"), beat->number, beat->number, 1000, false}, at(ms), out);
        if (std::holds_alternative<SilenceCheck>(send.message) && c_hears)
            heartbeats.on_vote(SilenceVote{node("c"), node("b"), *c_hears}, at(ms), out);
        if (std::holds_alternative<SilenceVote>(send.message)) voted_ms = ms;
    }

    const ClusterSettings settings;
    const std::shared_ptr<LocalHealth> health = std::make_shared<LocalHealth>(settings.failure_detector);
    MutualHeartbeats heartbeats{node("a"), settings, health};
    std::int64_t ms = 0;
    std::int64_t voted_ms = 0;
    Effects out;
};

TEST(MutualHeartbeats, AsAWitnessWaitLongerThanARetransmissionWhenHealthIsPoor) {
    const auto vote_takes = [](unsigned score) {
        Lossy a(score);
        a.run_until(300);
        a.heartbeats.on_check(SilenceCheck{node("c"), node("b")}, at(300), a.out);
        a.run_until(700);
        return a.voted_ms - 300;
    };
    EXPECT_EQ(vote_takes(0), 50);
    EXPECT_EQ(vote_takes(2), 300);
}

TEST(MutualHeartbeats, AsAWitnessVouchAtOnceForAMemberJustHeard) {
    Lossy a(0);
    a.out.clear();
    a.heartbeats.on_check(SilenceCheck{node("c"), node("b")}, at(100), a.out);
    ASSERT_EQ(a.out.size(), 1U);
    EXPECT_TRUE(std::get<SilenceVote>(std::get<effect::Send>(a.out[0]).message).heard);
}

TEST(MutualHeartbeats, WithPoorHealthWaitLongOnlyWhileAWitnessHearsTheMember) {
    const auto silent_after = [](unsigned score, std::optional<bool> c_hears) {
        Lossy a(score);
        a.run_until(60'000, c_hears);
        return a.ms;
    };
    EXPECT_LT(silent_after(0, false), 800);
    EXPECT_GT(silent_after(2, false), 1300) << "a vote does not end the member's time to reply";
    EXPECT_EQ(silent_after(0, true), 3000);
    EXPECT_EQ(silent_after(8, true), 12'000);
    EXPECT_EQ(silent_after(8, std::nullopt), 5000) << "a node that is cut off finds out within detection_max";
}

TEST(MutualHeartbeats, LearnFromOverdueHeartbeatsUnlessAllAreOfOnePeer) {
    Lossy a(0);
    for (const std::int64_t ms : {600, 1200, 1800})
        a.heartbeats.on_beat(Beat{node("b"), 1, 0, 200, false}, at(ms), a.out);
    EXPECT_EQ(a.health->score(), 1U);
    a.heartbeats.on_beat(Beat{node("c"), 1, 0, 200, false}, at(2000), a.out);
    EXPECT_EQ(a.health->score(), 2U);
}

TEST(MutualHeartbeats, LearnFromASingleRetransmissionOnlyOnceHealthHasSuffered) {
    for (const unsigned score : {0U, 2U}) {
        Lossy a(score);
        a.heartbeats.on_beat(Beat{node("b"), 1, 0, 200, false}, at(410), a.out);
        EXPECT_EQ(a.health->score(), score == 0 ? 0U : 3U);
    }
}

/// The neighbour takes the reply to its first heartbeat for the promise of a next one.
TEST(MutualHeartbeats, EndTheirInitialDelayWhenANeighbourBegins) {
    Monitored m;
    m.publish({up("a"), up("b")});
    m.monitor.mutual().on_beat(Beat{node("b"), 1, 0, 200, true}, at(200), m.effects);
    EXPECT_NE(silence_of_b(m, 250, 450).last_beat, 0);
}

TEST(MutualHeartbeats, WithoutAWitnessGiveTheMemberTimeToReply) {
    Monitored m;
    m.publish({up("a"), up("b")});
    m.monitor.mutual().on_beat(Beat{node("b"), 1, 0, 200, false}, at(0), m.effects);
    ASSERT_EQ(silence_of_b(m, 0, 850).dialled_ms, std::vector<std::int64_t>{750});
    EXPECT_TRUE(m.monitor.mutual().is_available(node("b")));
    m.monitor.mutual().on_timer(at(850), m.effects);
    EXPECT_FALSE(m.monitor.mutual().is_available(node("b")));
}

constexpr auto not_linked = [](const UniqueAddress&) { return false; };

/// `members` come with 120 others, which go again.
void publish_in_a_mass_join(Monitored& m, const std::vector<Member>& members) {
    std::vector<Member> all = members;
    for (int i = 0; i < 120; ++i) all.push_back(up("x" + std::to_string(i)));
    m.publish(all);
    m.publish(members);
}

TEST(MutualHeartbeats, GiveASingleJoinerNoMoreTimeThanAnyMember) {
    for (const bool is_linked : {false, true}) {
        Monitored m;
        m.monitor.mutual().expect_links(std::chrono::seconds{10}, [=](const auto&) { return is_linked; });
        m.publish({up("a")});
        m.publish({up("a"), up("b")}, 5'000);
        EXPECT_LT(silent_at(m, node("b"), 5'000), 5'900) << is_linked;
    }
}

TEST(MutualHeartbeats, GiveASingleJoinerTheResponseTimeThatWasRaised) {
    ClusterSettings settings;
    settings.failure_detector.expected_response_after = std::chrono::seconds{5};
    Monitored m{settings};
    m.monitor.mutual().expect_links(std::chrono::seconds{10}, not_linked);
    m.publish({up("a"), up("b")});
    EXPECT_GT(silent_at(m, node("b"), 0), 5'000);
}

TEST(MutualHeartbeats, GiveTheFirstOfManyJoinersTheirTimeToo) {
    ClusterSettings settings;
    settings.failure_detector.monitored_by_nr_of_members = 200; // b stays a neighbour
    Monitored m{settings};
    m.monitor.mutual().expect_links(std::chrono::seconds{10}, not_linked);
    m.publish({up("a"), up("b")});
    publish_in_a_mass_join(m, {up("a"), up("b")});
    EXPECT_GT(silent_at(m, node("b"), 0), 10'000);
}

TEST(MutualHeartbeats, GiveALinkThatHasToBeMadeItsTimeWhileManyJoin) {
    Monitored m;
    m.monitor.mutual().expect_links(std::chrono::seconds{10}, not_linked);
    publish_in_a_mass_join(m, {up("a"), up("b")});
    const std::int64_t silent = silent_at(m, node("b"), 0);
    EXPECT_GT(silent, 10'000);
    EXPECT_LT(silent, 14'000) << "but not for ever";

    Monitored linked;
    linked.monitor.mutual().expect_links(std::chrono::seconds{10}, [](const UniqueAddress&) { return true; });
    publish_in_a_mass_join(linked, {up("a"), up("b")});
    EXPECT_LT(silent_at(linked, node("b"), 0), 4'000);
}

/// Node a has no link with b, which has failover-after. Node c is a member too.
struct AwaitedLink {
    explicit AwaitedLink(ClusterSettings settings = {}) : m(std::move(settings)) {
        m.monitor.mutual().expect_links(std::chrono::seconds{10}, not_linked);
        publish_in_a_mass_join(m, members);
    }
    void accuse(std::int64_t ms) { m.publish(members, ms, Reachability{}.unreachable(node("c"), node("b"))); }

    Monitored m;
    std::vector<Member> members{
        up("a"), Member(node("b"), MemberStatus::Up, {"dc-default", std::string{detail::failover_role}}, 1),
        up("c")};
};

TEST(MutualHeartbeats, GiveALinkNoTimeWhileAnEarlyVerdictNeedsASecondAccuser) {
    AwaitedLink a;
    a.accuse(500);
    const std::int64_t silent = silent_at(a.m, node("b"), 500);
    EXPECT_GT(silent, 1'000) << "it has the acceptable pause to answer";
    EXPECT_LT(silent, 1'500);
}

TEST(MutualHeartbeats, GiveALinkItsTimeUnlessAnEarlyVerdictNeedsASecondAccuser) {
    AwaitedLink unaccused;
    EXPECT_GT(silent_at(unaccused.m, node("b"), 0), 10'000);

    AwaitedLink withdrawn;
    withdrawn.accuse(500);
    withdrawn.m.publish(withdrawn.members, 900);
    EXPECT_GT(silent_at(withdrawn.m, node("b"), 900), 10'000);

    ClusterSettings few_monitors;
    few_monitors.failure_detector.monitored_by_nr_of_members = 1;
    AwaitedLink large{few_monitors};
    large.accuse(500);
    ASSERT_TRUE(large.m.monitor.mutual().is_active(node("b")));
    EXPECT_GT(silent_at(large.m, node("b"), 500), 10'000);

    Monitored plain;
    plain.monitor.mutual().expect_links(std::chrono::seconds{10}, not_linked);
    publish_in_a_mass_join(plain, {up("a"), up("b"), up("c")});
    plain.publish({up("a"), up("b"), up("c")}, 0, Reachability{}.unreachable(node("c"), node("b")));
    EXPECT_GT(silent_at(plain, node("b"), 0), 10'000) << "without failover-after";
}

TEST(MutualHeartbeats, CountFromTheHandshakeOn) {
    Monitored m;
    m.monitor.mutual().expect_links(std::chrono::seconds{10}, not_linked);
    m.publish({up("a"), up("b")});
    m.monitor.on_handshake(node("b"), at(3'000).monotonic);
    const std::int64_t silent = silent_at(m, node("b"), 3'000);
    EXPECT_GT(silent, 4'000);
    EXPECT_LT(silent, 6'000);
}

/// Both are members for a while when two members each let one in (protocol.md §1.1).
TEST(MutualHeartbeats, GoOnWithANeighbourWhenAnotherIncarnationComesToItsAddress) {
    ClusterSettings settings;
    settings.failure_detector.monitored_by_nr_of_members = 1;
    int apart = 0;
    for (std::int64_t uid = 2; uid < 12; ++uid) {
        Monitored m{settings};
        MutualHeartbeats& heartbeats = m.monitor.mutual();
        std::vector<Member> members{up("a")};
        for (const char* host : {"b", "c", "d", "e", "f", "g"}) members.push_back(up(host));
        m.publish(members);
        const UniqueAddress neighbour = heartbeats.active().front();
        const std::string host = *neighbour.address().host;
        m.monitor.forget(neighbour.address());
        members.push_back(up(host, uid));
        m.publish(members, 1'000);
        if (heartbeats.is_active(node(host, uid))) continue; // it may have come between the two
        ++apart;
        EXPECT_TRUE(heartbeats.is_active(neighbour)) << uid;
    }
    EXPECT_GT(apart, 0);
}

TEST(MutualHeartbeats, GiveLinksNoTimeWhenNobodyJoins) {
    ClusterSettings settings;
    settings.failure_detector.monitored_by_nr_of_members = 1;
    Monitored m{settings};
    MutualHeartbeats& heartbeats = m.monitor.mutual();
    heartbeats.expect_links(std::chrono::seconds{10}, not_linked);
    std::vector<Member> members{up("a")};
    for (const char* host : {"b", "c", "d", "e", "f", "g"}) members.push_back(up(host));
    m.publish(members);
    const std::vector<UniqueAddress> first = heartbeats.active();
    ASSERT_LT(first.size(), members.size() - 1);
    Reachability rows;
    for (const UniqueAddress& node : first)
        rows = rows.unreachable(test::node(node == test::node("g") ? "f" : "g"), node);
    m.publish(members, 20'000, rows);
    std::vector<UniqueAddress> fresh = heartbeats.active();
    std::erase_if(fresh, [&](const UniqueAddress& n) { return std::ranges::find(first, n) != first.end(); });
    ASSERT_FALSE(fresh.empty()) << "who was hidden behind the unreachable ones is a neighbour now";
    EXPECT_LT(silent_at(m, fresh.front(), 20'000), 25'000);
}

} // namespace
