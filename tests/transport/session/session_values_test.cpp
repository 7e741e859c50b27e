// SPDX-License-Identifier: Apache-2.0
// Both ends of a session as values, and their frames.
#include "transport/session/forgotten_sessions.hpp"
#include "transport/session/session_receiver.hpp"
#include "transport/session/session_sender.hpp"
#include <deque>
#include <gtest/gtest.h>
#include <random>

namespace muster::transport {
namespace {

using namespace std::chrono_literals;
using wire::Lane;

std::vector<std::byte> session_body(const wire::SessionFrame& frame) {
    std::array<std::byte, wire::session_frame_bytes_max> bytes{};
    std::byte* const end = wire::write_session_frame(bytes.data(), frame);
    EXPECT_EQ(wire::get_frame_length(bytes.data()), end - bytes.data() - 4);
    return {bytes.data() + 4, end};
}

TEST(SessionFrames, HaveFixedBytes) {
    const auto numbers = [](const wire::SessionFrame& frame) {
        std::vector<int> all;
        for (const std::byte byte : session_body(frame)) all.push_back(std::to_integer<int>(byte));
        return all;
    };
    EXPECT_EQ(numbers(wire::Resume{{std::byte{9}}, 1, 2}),
              (std::vector{64, 16, 9, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 2}));
    wire::Resumed reply{true, 7, {}};
    reply.lanes[Lane::Reply] = {4, 3, 2, 5};
    EXPECT_EQ(numbers(reply), (std::vector{65, 1, 7, 0, 0, 0, 0, 4, 3, 2, 5, 0, 0, 0, 0}));
    EXPECT_EQ(numbers(wire::Segment{Lane::Ordinary, true, false, 300}),
              (std::vector{66, 2, 1, 0, 251, 44, 1}));
    EXPECT_EQ(numbers(wire::Ack{Lane::Priority, {4, 3, 2, 5}}), (std::vector{67, 0, 4, 3, 2, 5}));
    EXPECT_EQ(numbers(wire::LaneClosed{Lane::Ordinary}), (std::vector{68, 2}));
    EXPECT_EQ(numbers(wire::SessionTicket{3, {4}}), (std::vector{70, 3, 4}));
    const wire::SessionFrame repeated = wire::Resume{{}, 1, 2, 3};
    EXPECT_EQ(numbers(repeated),
              (std::vector{64, 16, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 2, 3}));
    EXPECT_TRUE(wire::parse_session_frame(session_body(repeated)) == repeated);
    const wire::SessionFrame with_credit = wire::Ack{Lane::Priority, {4, 3, 2, 5}, 9};
    EXPECT_EQ(numbers(with_credit), (std::vector{67, 0, 4, 3, 2, 5, 9}));
    EXPECT_TRUE(wire::parse_session_frame(session_body(with_credit)) == with_credit);
    const wire::SessionFrame with_time = wire::Ack{Lane::Priority, {4, 3, 2, 5}, 0, 7};
    EXPECT_EQ(numbers(with_time), (std::vector{67, 0, 4, 3, 2, 5, 0, 7}));
    EXPECT_TRUE(wire::parse_session_frame(session_body(with_time)) == with_time);
    EXPECT_FALSE(
        wire::parse_session_frame(session_body(wire::Ack{.microseconds = wire::ack_microseconds_max + 1})));
}

TEST(SessionFrames, RoundTripAndAreRefusedWhenTruncatedOrExtended) {
    std::mt19937_64 random{1};
    const auto number = [&] {
        const auto shift = random() % 64;
        return random() >> shift;
    };
    const auto position = [&] { return wire::LanePosition{number(), number(), number(), number()}; };
    for (int round = 0; round < 200; ++round) {
        const Lane lane = wire::all_lanes[random() % 3];
        const std::array<wire::SessionFrame, 6> frames{
            wire::Resume{{}, number(), number()},
            wire::Resumed{true, number(), {{position(), position(), position()}}},
            wire::Segment{lane, false, true, static_cast<std::uint32_t>(number() % wire::segment_bytes_max)},
            wire::Ack{lane, position()},
            wire::LaneClosed{lane},
            wire::SessionTicket{number() | 1U, {number()}}};
        for (const wire::SessionFrame& frame : frames) {
            std::vector<std::byte> body = session_body(frame);
            ASSERT_TRUE(wire::parse_session_frame(body) == frame);
            ASSERT_FALSE(wire::parse_session_frame(std::span{body}.first(random() % body.size())));
            body.emplace_back();
            ASSERT_FALSE(wire::parse_session_frame(body));
        }
    }
    EXPECT_FALSE(wire::parse_session_frame(session_body(wire::Ack{Lane{3}, {}})));
    EXPECT_FALSE(
        wire::parse_session_frame(session_body(wire::Segment{.bytes = wire::segment_bytes_max + 1})));
}

/// A sender and a receiver with a connection that the test moves bytes through.
struct SessionEnds {
    SessionEnds() { reconnect(); }
    void reconnect() {
        sender.disconnect();
        network.clear();
        acks.clear();
        EXPECT_EQ(sender.resumed(receiver.accept(sender.connect({}, ++attempts, now), 0), now), std::nullopt);
    }
    void send(Lane lane, const std::string& text) {
        Slice frame = Slice::copy_of(text);
        sender.append(lane, {&frame, 1}, 0);
        told[lane] += text;
        std::vector<Slice> parts;
        network.emplace_back(sender.cut(lane, parts, now), "");
        for (const Slice& part : parts) network.back().second += part.text();
    }
    /// A connection that carries only a part of a segment breaks.
    void transmit(std::size_t bytes_max = wire::segment_bytes_max) {
        if (network.empty()) return;
        const auto [segment, bytes] = network.front();
        network.pop_front();
        UndeliveredBytes& undelivered = receiver.undelivered(segment.lane);
        EXPECT_TRUE(undelivered.admits(segment));
        undelivered.push(Slice::copy_of(bytes.substr(0, bytes_max)));
        if (bytes_max < bytes.size()) return reconnect();
        undelivered.complete(segment);
    }
    void consume(Lane lane) {
        UndeliveredBytes& undelivered = receiver.undelivered(lane);
        while (!undelivered.empty()) delivered[lane] += undelivered.pop().text();
        undelivered.consumed(0, 0);
        undelivered.grant(1 << 20);
        if (undelivered.ack_due() != AckDue::No) acks.push_back({lane, undelivered.acknowledge()});
    }
    void acknowledge() {
        for (const wire::Ack& ack : std::exchange(acks, {}))
            EXPECT_EQ(sender.acknowledged(ack, now), std::nullopt);
    }

    Instant now{1h};
    std::uint64_t attempts = 0;
    SessionSender sender{1 << 20, 1 << 20};
    SessionReceiver receiver{{}, 1};
    std::deque<std::pair<wire::Segment, std::string>> network;
    std::vector<wire::Ack> acks;
    wire::PerLane<std::string> told;
    wire::PerLane<std::string> delivered;
};

TEST(SessionValues, CarryEveryByteOnceAndInOrderWhereverConnectionsBreak) {
    for (unsigned seed = 0; seed < 100; ++seed) {
        std::mt19937 random{seed};
        SessionEnds ends;
        for (int step = 0; step < 400; ++step) {
            const Lane lane = wire::all_lanes[random() % 3];
            ends.now += 1ms;
            switch (random() % 6) {
            case 0: ends.send(lane, std::string(random() % 9000, static_cast<char>(step))); break;
            case 1: ends.transmit(random() % 9000); break;
            case 2: ends.consume(lane); break;
            case 3: ends.acknowledge(); break;
            default: ends.transmit();
            }
        }
        for (std::size_t round = 0; round < 3000 && !ends.sender.is_settled(); ++round) {
            ends.send(wire::all_lanes[round % 3], "");
            while (!ends.network.empty()) ends.transmit();
            ends.consume(wire::all_lanes[round % 3]);
            ends.acknowledge();
        }
        ASSERT_TRUE(ends.sender.is_settled() && ends.delivered == ends.told) << "seed " << seed;
    }
}

TEST(SessionValues, RefuseEachPositionThatIsTooHighOrGoesBackwards) {
    SessionEnds ends;
    Slice frames = Slice::copy_of("ten bytes.");
    ends.sender.append(Lane::Reply, {&frames, 1}, 2);
    ends.send(Lane::Reply, "");
    constexpr std::uint64_t limit = UndeliveredBytes::window_initial;
    ASSERT_FALSE(ends.sender.acknowledged({Lane::Reply, {8, 5, 1, limit}}, ends.now));
    for (const wire::LanePosition wrong : {wire::LanePosition{11, 5, 1, limit},
                                           {8, 9, 1, limit},
                                           {8, 5, 3, limit},
                                           {7, 5, 1, limit},
                                           {8, 4, 1, limit},
                                           {8, 5, 0, limit},
                                           {8, 5, 1, limit - 1}})
        EXPECT_TRUE(ends.sender.acknowledged({Lane::Reply, wrong}, ends.now));
    EXPECT_EQ(ends.sender.tells(Lane::Reply) - ends.sender.confirmed(Lane::Reply), 1U);
    ends.sender.disconnect();
    ends.sender.connect({}, 2, ends.now);
    EXPECT_TRUE(ends.sender.resumed({true, 0, {}}, ends.now)) << "a resume goes backwards";
}

TEST(SessionInbox, GrowsItsWindowOnlyWhenCreditIsTheBottleneck) {
    UndeliveredBytes undelivered;
    const auto pass = [&](bool blocked, std::size_t unread) {
        undelivered.push(Slice::copy_of("tells"));
        undelivered.complete({.blocked = blocked});
        undelivered.pop();
        undelivered.consumed(unread, 0);
        undelivered.grant(3 * UndeliveredBytes::window_initial);
        return undelivered.window() / UndeliveredBytes::window_initial;
    };
    EXPECT_EQ(pass(true, 1), 1U) << "the handlers are behind";
    EXPECT_EQ(pass(false, 0), 1U) << "the sender has credit";
    EXPECT_EQ(pass(true, 0), 2U);
    EXPECT_EQ(pass(true, 0), 3U);
}

TEST(SessionInbox, CopiesSlicesThatWouldPinFarLargerBuffers) {
    UndeliveredBytes undelivered;
    for (int i = 0; i < 50; ++i) undelivered.push(Slice::copy_of(std::string(256 * 1024, 'x')).sub(0, 1000));
    EXPECT_LE(undelivered.pinned(), UndeliveredBytes::pinned_bytes_free + 2 * undelivered.backlog());
    std::string all;
    while (!undelivered.empty()) all += undelivered.pop().text();
    EXPECT_EQ(all, std::string(50'000, 'x'));
    EXPECT_EQ(undelivered.pinned(), 0U);
}

TEST(ForgottenSessions, ContainASessionAndItsPredecessorsButNotItsSuccessor) {
    ForgottenSessions forgotten;
    const wire::Token token{std::byte{1}};
    const std::uint64_t ticket = forgotten.ticket();
    EXPECT_FALSE(forgotten.may_contain({token, 5, 6, ticket}));
    forgotten.add(token, 5);
    EXPECT_TRUE(forgotten.may_contain({token, 5, 6, ticket}));
    EXPECT_TRUE(forgotten.may_contain({token, 3, 3}));
    EXPECT_FALSE(forgotten.may_contain({token, 7, 8, ticket}));
    EXPECT_FALSE(forgotten.may_contain({{}, 5, 6, ticket}));
}

TEST(ForgottenSessions, DistrustATicketWhoseEntriesAreGone) {
    ForgottenSessions forgotten;
    const wire::Resume repeated{{std::byte{1}}, 1, 2, forgotten.ticket()};
    for (std::size_t session = 0; session < ForgottenSessions::entries_max; ++session)
        forgotten.add({}, session);
    EXPECT_FALSE(forgotten.may_contain(repeated));
    forgotten.add({}, 0);
    EXPECT_TRUE(forgotten.may_contain(repeated));
    EXPECT_FALSE(forgotten.may_contain({repeated.token, 1, 1})) << "a first opening needs no ticket";
    EXPECT_TRUE(forgotten.may_contain({repeated.token, 1, 2, forgotten.ticket() + 1})) << "never issued";
}

} // namespace
} // namespace muster::transport
