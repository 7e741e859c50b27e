// SPDX-License-Identifier: Apache-2.0
/// A change of the gossip on the wire (wire.md, A gossip): small, and only for who can read it.
#include "samples.hpp"

#include <gtest/gtest.h>

namespace muster::wire {
namespace {

/// `gossip` as one of its members has changed it.
Gossip with_one_leaving(const Gossip& gossip) {
    const Member leaving = gossip.members().front().copy_with_status(MemberStatus::Leaving).value();
    return gossip.update(std::span{&leaving, 1})
        .increment(leaving.unique_address())
        .only_seen(leaving.unique_address());
}

GossipEnvelope envelope(const Gossip& base, const Gossip& to) {
    return {samples::node(0), samples::node(1), std::make_shared<const Gossip>(to), samples::delta(base, to)};
}

ClusterMessage decoded(const EncodedMessage& encoded) {
    std::vector<std::byte> frame(encoded.head.bytes().begin(), encoded.head.bytes().end());
    frame.insert(frame.end(), encoded.body.bytes().begin(), encoded.body.bytes().end());
    auto message = decode_frame(Slice{std::span{frame}.subspan(frame_header_bytes)}, {});
    EXPECT_TRUE(message) << message.error().message();
    return std::get<ClusterMessage>(*message);
}

TEST(Delta, GoesInPlaceOfTheGossip) {
    const Gossip base = samples::cluster(20);
    const ClusterMessage message = envelope(base, with_one_leaving(base));
    EnvelopeEncoder bodies;
    const ClusterMessage change = decoded(encode_message(message, bodies).value());
    const auto& got = std::get<DeltaEnvelope>(change);
    const auto made = apply(*got.delta, base, got.seen);
    ASSERT_TRUE(made) << made.error().message();
    EXPECT_EQ(made->version_id(), std::get<GossipEnvelope>(message).gossip->version_id());
    EXPECT_EQ(made->seen_digest(), std::get<GossipEnvelope>(message).gossip->seen_digest());
}

TEST(Delta, OfOneChangeIsAsSmallInALargeCluster) {
    for (const std::size_t members : {100U, 1000U, 10000U}) {
        const Gossip base = samples::cluster(members);
        EnvelopeEncoder bodies;
        const auto encoded = encode_message(envelope(base, with_one_leaving(base)), bodies);
        ASSERT_TRUE(encoded);
        EXPECT_LT(encoded->bytes(), 220U) << "of " << members;
    }
}

TEST(Delta, ASeenSetIsTheSameInEachForm) {
    const Gossip base = samples::cluster(40);
    const auto with_seen = [&](auto&& sees) {
        SeenSet seen{40};
        for (std::size_t i = 0; i < 40; ++i)
            if (sees(i)) seen.set(i);
        return seen;
    };
    for (const SeenSet& seen :
         {with_seen([](std::size_t) { return false; }), with_seen([](std::size_t) { return true; }),
          with_seen([](std::size_t i) { return i == 0 || i == 39; }),
          with_seen([](std::size_t i) { return i != 0 && i != 39; }),
          with_seen([](std::size_t i) { return i % 2 == 0; })}) {
        EnvelopeEncoder bodies;
        const DeltaEnvelope message{samples::node(0), samples::node(1), seen, samples::delta(base, base)};
        const auto encoded = encode_message(message, bodies);
        ASSERT_TRUE(encoded);
        const ClusterMessage back = decoded(*encoded);
        EXPECT_EQ(std::get<DeltaEnvelope>(back).seen, seen);
    }
}

} // namespace
} // namespace muster::wire
