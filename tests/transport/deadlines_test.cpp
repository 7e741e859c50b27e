// SPDX-License-Identifier: Apache-2.0
/// The frames of deadlines, and the conversion between two clocks.
#include "harness.hpp"
#include "raw_peer.hpp"
#include "session/peer_clock.hpp"
#include "wire/deadline_frame.hpp"

namespace muster::test {
namespace {

using namespace std::chrono_literals;

constexpr detail::AskTime some_ask_time{Instant{0x0807'0605'0403'0201ns}, 258ms};

std::string deadline_frame() {
    std::array<std::byte, wire::deadline_frame_bytes> frame{};
    wire::write_deadline(frame.data(), some_ask_time);
    return std::string{Slice{frame}.text()};
}

TEST(DeadlineFrames, HaveFixedBytes) {
    using namespace std::string_view_literals;
    EXPECT_EQ(deadline_frame(), "\0\0\0\x0d\x33\1\2\3\4\5\6\7\x08\2\1\0\0"sv);

    std::array<std::byte, wire::session_frame_bytes_max> bytes{};
    const std::span sample{bytes.data(), wire::write_session_frame(bytes.data(), wire::ClockSample{300})};
    EXPECT_EQ(Slice{sample}.text(), "\0\0\0\4\x45\xfb\x2c\1"sv);
}

class PeerClocks : public testing::Test {
protected:
    /// Both clocks advance, and then a sample arrives without delay.
    void sample_after(Duration local, Duration remote) { peer.add_sample(there += remote, here += local); }
    /// Positive if a converted deadline is late.
    Duration error() const { return peer.to_local({there, 1s}).deadline - here; }

    transport::PeerClock peer;
    Instant here{5s};
    Instant there{1000h};
};

TEST_F(PeerClocks, GiveNoDeadlineWithoutASample) { EXPECT_FALSE(peer.to_local(some_ask_time)); }

TEST_F(PeerClocks, AreNotMisledBySamplesThatHaveWaited) {
    sample_after(0s, 0s);
    here += 3s;
    for (int i = 0; i < 10; ++i) sample_after(0s, 100ms);
    there += 2s;
    EXPECT_EQ(error(), 30ms);
}

TEST_F(PeerClocks, FollowADriftInEitherDirection) {
    sample_after(0s, 0s);
    for (const Duration drift : {30s, -30s}) {
        sample_after(1h, 1h + drift);
        EXPECT_EQ(error(), 0s);
    }
}

TEST_F(PeerClocks, RecoverASecondAfterTheSendersClockHasStoodStill) {
    sample_after(0s, 0s);
    sample_after(1min, 0s);
    for (int i = 0; i < 10; ++i) sample_after(100ms, 100ms);
    EXPECT_EQ(error(), 0s);
}

class DeadlinesOnTheWire : public TransportTest {
protected:
    void SetUp() override { node_ = node(options()); }
    void TearDown() override { stop(*node_, 100ms); }

    /// Sends one ask before the handshake, and one after it.
    void ask_twice(RawPeer& raw) {
        const Address there = Address::remote("akka.tcp", "test", "127.0.0.1", raw.listen());
        const auto ask = [&](std::string_view manifest) {
            node_->transport->tell(there, {.target_path = "/user/a",
                                           .manifest = manifest,
                                           .sender_path = "/temp/ask/7",
                                           .time = some_ask_time});
        };
        raw.accept_sessions();
        ask("the first");
        ASSERT_TRUE(run_until([&] { return raw.first<wire::Hello>().has_value(); }));
        wire::HelloReply reply;
        reply.cluster_name = "test";
        reply.from = UniqueAddress{there, Uid{7}};
        reply.answer = accepts_all;
        raw.send(reply);
        ASSERT_TRUE(run_until([&] { return raw.has_received("the first"); }));
        ask("the second");
        ASSERT_TRUE(run_until([&] { return raw.has_received("the second"); }));
    }
    static bool has_clock_sample(const RawPeer& raw) {
        return std::ranges::any_of(raw.session_frames(), [](const wire::SessionFrame& frame) {
            return std::holds_alternative<wire::ClockSample>(frame);
        });
    }
    void expect_violation(const std::string& lane) {
        RawPeer raw{*runtime_};
        wire::Hello hello;
        hello.features = wire::features_offered;
        hello.cluster_name = "test";
        hello.from = {Address::remote("akka.tcp", "test", "127.0.0.1", raw.listen()), Uid{42}};
        hello.to = node_->address();
        RawPeer sender{*runtime_};
        sender.dial(*node_->address().port);
        sender.send(hello);
        ASSERT_TRUE(run_until([&] { return sender.first<wire::HelloReply>().has_value(); }));
        sender.send(wire::Resume{{}, 1, 1});
        sender.send(
            wire::Segment{.lane = wire::Lane::Ordinary, .bytes = static_cast<std::uint32_t>(lane.size())});
        sender.send(lane);
        EXPECT_TRUE(run_until([&] { return metric("transport.sessions.violations") == 1; }));
    }

    std::unique_ptr<Node> node_;
};

TEST_P(DeadlinesOnTheWire, ReachThePeerWithAClockSample) {
    RawPeer raw{*runtime_};
    ask_twice(raw);
    EXPECT_TRUE(raw.has_received(deadline_frame()));
    EXPECT_TRUE(has_clock_sample(raw));
}

TEST_P(DeadlinesOnTheWire, AreMalformedTwiceInARow) { expect_violation(deadline_frame() + deadline_frame()); }

INSTANTIATE_TEST_SUITE_P(On, DeadlinesOnTheWire, testing::ValuesIn(backends()), backend_name);

} // namespace
} // namespace muster::test
