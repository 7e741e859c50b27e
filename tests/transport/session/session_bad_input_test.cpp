// SPDX-License-Identifier: Apache-2.0
// Peers that break the rules of sessions.
#include "../harness.hpp"
#include "../raw_peer.hpp"
#include "transport/link/handshake.hpp"
#include "wire/pause_rules.hpp"
#include <array>
#include <random>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

class BadSessionPeer : public TransportTest {
protected:
    static constexpr wire::Lane lane = wire::Lane::Ordinary;
    static constexpr std::uint64_t credit = 64 * 1024;
    static constexpr wire::Token token{std::byte{1}};

    transport::Identity at_port(std::uint16_t number) const {
        return {"test", {Address::remote("akka.tcp", "test", "127.0.0.1", number), Uid{number}}, {}};
    }

    void dial_for_a_tell() {
        port = raw.listen();
        ASSERT_EQ(own->transport->tell(at_port(port).self.address(), Told{}.tell()), TellResult::Queued);
    }
    /// The node dials `raw` and sends it one tell.
    void receive_a_tell() {
        dial_for_a_tell();
        accept_session();
    }
    void await_resume() {
        ASSERT_TRUE(run_until([&] { return raw.first<wire::Hello>().has_value(); }));
        raw.send(transport::answer_hello(at_port(port), *raw.first<wire::Hello>(), false));
        ASSERT_TRUE(run_until([&] { return raw.session_frames().size() == 1; }));
    }
    void accept_session() {
        await_resume();
        wire::Resumed reply{true, credit, {}};
        reply.lanes.items.fill({.limit = credit});
        raw.send(reply);
        ASSERT_TRUE(
            run_until([&] { return std::holds_alternative<wire::Segment>(raw.session_frames().back()); }));
    }
    void resume(RawPeer& peer, std::uint16_t from, const wire::Resume& frame) {
        peer.dial(*own->address().port);
        peer.send(transport::make_hello(at_port(from), own->address()));
        peer.send(frame);
        run_for(10ms);
    }
    void send_segment(RawPeer& peer, const wire::ClusterFrame& frame = wire::RemoteTell{"/user/a"}) {
        peer.send(
            wire::Segment{lane, true, false, static_cast<std::uint32_t>(wire::encode_frame(frame)->size())});
        peer.send(frame);
        run_for(10ms);
    }
    void expect_goodbye(const RawPeer& peer, std::string_view code, std::string_view counter,
                        std::string_view detail) {
        ASSERT_TRUE(run_until([&] { return peer.first<wire::Goodbye>().has_value(); }, 1s));
        EXPECT_NE(peer.first<wire::Goodbye>()->detail.find(detail), std::string::npos);
        EXPECT_TRUE(logged_about(code, detail));
        EXPECT_EQ(metric(counter), 1);
    }
    void expect_violation(std::string_view detail) {
        expect_goodbye(raw, "transport.session.failed", "transport.sessions.violations", detail);
    }
    void expect_refusal(const RawPeer& peer, std::string_view detail) {
        expect_goodbye(peer, "transport.session.refused", "transport.sessions.refused", detail);
    }

    std::unique_ptr<Node> own = node();
    RawPeer raw{*runtime_};
    RawPeer second{*runtime_};
    std::uint16_t port = 0;
};
INSTANTIATE_TEST_SUITE_P(Simulated, BadSessionPeer, testing::ValuesIn(simulated_backend()), backend_name);

TEST_P(BadSessionPeer, ThatAcknowledgesMoreThanWasSentEndsTheSession) {
    receive_a_tell();
    raw.send(wire::Ack{lane, {5000, 5000, 1, credit}});
    expect_violation("more than was sent");
    EXPECT_EQ(metric("transport.tells.dropped.unconfirmed"), 1);
}

TEST_P(BadSessionPeer, ThatPausesARecipientBeforeResumedEndsTheSession) {
    dial_for_a_tell();
    await_resume();
    raw.send(wire::ApplyRules{});
    // The unsent tell makes the node dial again, so `raw` does not keep the Goodbye.
    ASSERT_TRUE(run_until([&] { return logged_about("transport.session.failed", "before Resumed"); }));
    EXPECT_EQ(metric("transport.sessions.violations"), 1);
}

TEST_P(BadSessionPeer, ThatPausesTooManyRecipientsEndsTheSessionAndItsPauses) {
    receive_a_tell();
    const auto tell = [&] { return own->transport->tell(at_port(port).self.address(), Told{}.tell()); };
    raw.send(wire::PauseRule{wire::PauseRule::Effect::Paused, true, "/"});
    raw.send(wire::ApplyRules{});
    run_for(10ms);
    EXPECT_EQ(tell(), TellResult::Full);

    for (int i = 0; i < 4096; ++i)
        raw.send(wire::PauseRule{wire::PauseRule::Effect::Paused, false, "/" + std::to_string(i)});
    expect_violation("too many recipients");
    EXPECT_EQ(tell(), TellResult::Queued);
}

TEST_P(BadSessionPeer, ThatRepeatsAndReversesItsRulesPausesWhatTheyFinallySay) {
    using enum wire::PauseRule::Effect;
    const std::array<wire::PathPattern, 6> patterns{
        {{"/", true}, {"/a/", true}, {"/a/b/", true}, {"/a/b"}, {"/a/b/c"}, {"/d"}}};
    receive_a_tell();
    std::mt19937 random{1}; // NOLINT(bugprone-random-generator-seed)
    wire::PauseRules rules;
    for (int update = 0; update < 200; ++update) {
        for (auto left = random() % 4; left != 0; --left) {
            const wire::PathPattern& pattern = patterns.at(random() % patterns.size());
            const auto effect = std::array{None, Paused, Exception}.at(random() % 3);
            raw.send(wire::PauseRule{effect, pattern.is_prefix, pattern.path});
            if (effect == None)
                rules.erase(pattern);
            else
                rules[pattern] = effect == Paused;
        }
        raw.send(wire::ApplyRules{});
        run_for(10ms);
        for (const char* const target : {"/a/b", "/a/b/c", "/a/b/x", "/a/x", "/d", "/x"}) {
            const auto* const rule = wire::match_pattern(rules, target);
            ASSERT_EQ(own->transport->tell(at_port(port).self.address(), {.target_path = target}),
                      rule != nullptr && rule->second ? TellResult::Full : TellResult::Queued)
                << target << " after update " << update;
        }
    }
}

TEST_P(BadSessionPeer, ThatAcknowledgesBackwardsEndsTheSession) {
    receive_a_tell();
    raw.send(wire::Ack{lane, {5, 0, 0, credit}});
    raw.send(wire::Ack{lane, {4, 0, 0, credit}});
    expect_violation("goes backwards");
    EXPECT_EQ(metric("transport.tells.dropped.unconfirmed"), 1);
}

TEST_P(BadSessionPeer, ThatResumesButNeverAcknowledgesLosesTheSessionAtItsTimeout) {
    receive_a_tell();
    ASSERT_TRUE(run_until([&] { return raw.accepted() == 2; }, 31s));
    EXPECT_EQ(metric("transport.links.stalled"), 1);
    accept_session();
    run_for(32s);
    EXPECT_TRUE(logged_about("transport.session.ended", "timed out"));
    EXPECT_EQ(metric("transport.tells.dropped.unconfirmed"), 1);
}

TEST_P(BadSessionPeer, CannotResumeTheSessionOfAnotherIncarnation) {
    resume(raw, 1, {token, 1, 1});
    resume(second, 2, {token, 1, 2});
    expect_refusal(second, "another incarnation");
    send_segment(raw);
    EXPECT_EQ(own->sink->count(), 1U);
}

TEST_P(BadSessionPeer, WithoutTheTokenNeitherResumesNorDisplacesASession) {
    resume(raw, 1, {token, 1, 1});
    send_segment(raw);
    for (unsigned char guess = 2; guess < 20; ++guess) {
        RawPeer impostor{*runtime_};
        resume(impostor, 1, {{std::byte{guess}}, 1, 2});
        EXPECT_FALSE(std::get<wire::Resumed>(impostor.session_frames().at(0)).known);
        impostor.send(wire::Resume{{std::byte{guess}}, 3, 3});
        run_for(10ms);
    }
    resume(second, 1, {token, 1, 2});
    EXPECT_EQ(std::get<wire::Resumed>(second.session_frames().at(0)).lanes[lane].tells, 1U);
}

TEST_P(BadSessionPeer, ThatResumesTwiceAtOnceGetsOneConnection) {
    resume(raw, 1, {token, 1, 1});
    resume(second, 1, {token, 1, 3});
    send_segment(raw);
    send_segment(second);
    RawPeer late{*runtime_};
    resume(late, 1, {token, 1, 2});
    send_segment(late);
    expect_refusal(late, "a newer connection has resumed");
    EXPECT_EQ(own->sink->count(), 1U);
}

TEST_P(BadSessionPeer, ThatSendsASegmentWithoutASessionIsRefused) {
    resume(raw, 1, {token, 1, 2});
    send_segment(raw);
    expect_refusal(raw, "before opening a session");
}

TEST_P(BadSessionPeer, ThatExceedsItsCreditEndsTheSession) {
    resume(raw, 1, {token, 1, 1});
    raw.send(wire::Segment{.bytes = credit + 1});
    expect_violation("credit");
}

TEST_P(BadSessionPeer, ThatPutsAnotherFrameIntoALaneEndsTheSession) {
    resume(raw, 1, {token, 1, 1});
    send_segment(raw, wire::Goodbye{});
    expect_violation("not a tell");
}

TEST_P(BadSessionPeer, ThatIsNoMemberAndNeverFinishesAFrameEndsTheSession) {
    resume(raw, 1, {token, 1, 1});
    raw.send(wire::Segment{.bytes = 4});
    raw.send(std::string{"\0\x10\0\0", 4});
    run_for(33s);
    expect_goodbye(raw, "transport.session.failed", "transport.frames.timed_out", "frame_timeout");
}

} // namespace
} // namespace muster::test
