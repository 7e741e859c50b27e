// SPDX-License-Identifier: Apache-2.0
#include <muster/wire/gossip_packet.hpp>

#include "samples.hpp"
#include <gtest/gtest.h>
#include <set>
#include <string>
#include <string_view>

namespace muster::wire {
namespace {

using namespace std::string_literals;

result<GossipPacket> decode_packet_text(std::string_view text) {
    return decode_gossip_packet(std::as_bytes(std::span{text}));
}

/// To a://s@h:1, without a uid and a sender. `versions` is the lowest wire version and the highest.
std::string packet_by_hand(const std::string& versions, const std::string& body,
                           std::uint64_t features = features_known) {
    std::string packet = "MSGP" + versions + "\xfd"; // the marker of eight bytes
    for (unsigned shift = 0; shift < 64; shift += 8) packet += static_cast<char>(features >> shift);
    return packet + "\1a\1s\1\1h\1\1\0\0"s + body;
}

/// An InitJoinNack from a://s@h:2.
constexpr const char* nack_body = "\7\1a\1s\1\1h\1\2";

TEST(GossipPackets, EveryKindOfMessageComesBackWithItsReceiver) {
    std::set<std::size_t> kinds;
    for (const ClusterMessage& message : samples::messages()) {
        kinds.insert(message.index());
        for (const Destination& to :
             {Destination{samples::node(2)}, Destination{samples::node(2).address()}}) {
            const GossipPacket packet =
                decode_gossip_packet(encode_gossip_packet(to, message)->bytes()).value();
            EXPECT_TRUE(packet.to == to);
            EXPECT_EQ(encode_frame(packet.message)->text(), encode_frame(message)->text())
                << name_of(message);
        }
    }
    EXPECT_EQ(kinds.size(), std::variant_size_v<ClusterMessage>);
}

TEST(GossipPackets, ABeatKeepsItsSender) {
    const Slice bytes = encode_gossip_packet(samples::node(2), Beat{samples::node(1), 1, 2, 200}).value();
    EXPECT_TRUE(std::get<Beat>(decode_gossip_packet(bytes.bytes()).value().message).from == samples::node(1));
}

TEST(GossipPackets, TheLayoutOfTheFirstVersionIsRead) {
    const GossipPacket packet = decode_packet_text(packet_by_hand("\1\1", nack_body)).value();
    EXPECT_EQ(packet.to.address.to_string(), "a://s@h:1");
    EXPECT_EQ(std::get<InitJoinNack>(packet.message).from.to_string(), "a://s@h:2");
}

TEST(GossipPackets, OfAReleaseThatIsTooOldAreRefused) {
    const std::uint64_t features = features_known & (feature_release_0_15 - 1);
    const Error refusal = decode_packet_text(packet_by_hand("\1\1", nack_body, features)).error();
    EXPECT_EQ(refusal.code, Errc::mismatch);
    EXPECT_NE(refusal.advice.find("to 0.15.0 first"), std::string::npos);
}

TEST(GossipPackets, OnlyALaterReleaseMayAppendFieldsAndMessages) {
    const std::string first = "\1\1";
    const std::string later = "\1\x70";
    EXPECT_TRUE(decode_packet_text(packet_by_hand(later, nack_body + "more"s)));
    EXPECT_EQ(decode_packet_text(packet_by_hand(first, nack_body + "more"s)).error().code, Errc::malformed);
    EXPECT_EQ(decode_packet_text(packet_by_hand(later, "\xf0")).error().code, Errc::not_supported);
    EXPECT_EQ(decode_packet_text(packet_by_hand(first, "\xf0")).error().code, Errc::malformed);
    EXPECT_EQ(decode_packet_text(packet_by_hand("\x70\x70", nack_body)).error().code, Errc::mismatch);
}

TEST(GossipPackets, OtherFramesAndABeatWithoutItsSenderAreMalformed) {
    for (const ClusterFrame& frame : {ClusterFrame{Goodbye{}}, ClusterFrame{ClusterMessage{Beat{}}}}) {
        const std::string body{encode_frame(frame)->text().substr(frame_header_bytes)};
        EXPECT_EQ(decode_packet_text(packet_by_hand("\1\1", body)).error().code, Errc::malformed);
        EXPECT_EQ(decode_packet_text(body).error().code, Errc::malformed);
    }
    EXPECT_EQ(decode_gossip_packet({}).error().code, Errc::malformed);
}

TEST(GossipPackets, AnAddressWithoutAWireFormIsAnError) {
    const Address to = Address::remote("akka", std::string(name_bytes_max + 1, 's'), "host", 1);
    EXPECT_FALSE(encode_gossip_packet(to, InitJoinNack{samples::node(1).address()}));
}

// porting.md gives this rule.
TEST(GossipPackets, GossipTakesAtMost500BytesAnd100ForEachMember) {
    for (const std::size_t members : {3U, 9U, 100U, 600U}) {
        const GossipEnvelope envelope{samples::node(1), samples::node(2),
                                      std::make_shared<const Gossip>(samples::cluster(members))};
        EXPECT_LE(encode_gossip_packet(envelope.to, envelope)->size(), 500 + 100 * members);
    }
}

} // namespace
} // namespace muster::wire
